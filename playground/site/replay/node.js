// What the drawings say about a node's state.

export const isOff = ({ condition }) => condition === 'off';

/** Return the states of the nodes that are drawn: all but the spare boards. */
export const nodesAt = ({ recording, step }) => recording.statesAt(step).filter(({ condition }) => condition !== 'absent');

/** Return the leader with the highest term, if there is a leader. */
export const newestLeader = (nodes) => nodes.filter((node) => node.role === 'leader' && !isOff(node)).sort((a, b) => b.term - a.term)[0];

/** Return the colour and meaning of the node's LED. */
export function ledOf({ condition, role, leader }) {
  if (condition === 'off' || condition === 'suspended') return { color: 'red', meaning: 'offline' };
  if (role === 'leader') return { color: 'blue', meaning: 'leader' };
  if (!leader || /candidate/.test(role)) return { color: 'yellow', meaning: 'election' };
  return { color: 'green', meaning: role === 'learner' ? 'learner, or catching up' : 'follower' };
}

/** Return the role of a running node, or else its condition. */
export const roleOf = ({ condition, role }) => (condition === 'running' ? role.replace('_', '-') : condition);

/** Return a node's role, and what is unusual about it. A node may not know that it was removed, so the leader is asked first. */
export function labelsOf(node, leader) {
  const { voters, learners } = leader ?? node;
  const isRemoved = voters?.length && node.last_index && ![voters, learners].flat().includes(node.id);
  // A node that knows of its removal has the role of a learner.
  const role = !(isRemoved && roleOf(node) === 'learner') && roleOf(node);
  return [role, isRemoved && 'removed', node.is_unplugged && 'unplugged', node.is_armed && 'power cut armed'].filter(Boolean);
}
