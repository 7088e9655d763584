---
# This runs twice, each time before publish_members.yml, which lets the daemon read the file. First
# it only takes rights away. New ones come at the end, when no board can fall back to its old release.
- name: Determine which rights the board gets now
  ansible.builtin.set_fact:
    raftpi_granted_rights: "{{ hostvars | raftpi_rights_plan(raftpi_run) }}"

- name: Write or delete the keys with rights
  raftpi_file:
    dest: "{{ item.dest }}"
    content: "{{ item.content | default(omit) }}"
    absent: "{{ item.absent }}"
  loop: "{{ raftpi_granted_rights.rights_files }}"
  loop_control:
    label: "{{ item.dest }}"
  register: raftpi_written_rights

# The gateway notices a new file by itself.
- name: Copy the tokens for the gateway
  ansible.builtin.copy:
    content: "{{ raftpi_granted_rights.token_files[0].content }}"
    dest: "{{ raftpi_web_tokens_path }}"
    owner: root
    group: raftpi
    mode: "0640"
  when: raftpi_granted_rights.token_files != []
