// Rows that come and go while the user aims at one of them.
// lit-html alone reuses elements by their place, so a press or the focus would go to another row.
import { sayIgnored } from './editor/answers.js';
import { PageElement } from './gateway.js';
import { render } from './vendor/lit-html.js';

// For so long after a row has moved, a finger is still on its way to what was there before.
const REACTION_MS = 400;
const TOLERANCE_PX = 8;

/** For each parent, the row of each key: `{ root, element }`. */
const drawn = new WeakMap();
/** For each row that has just moved, the timer that ends this. */
const moved = new Map();
/** The last press, if it began on the button of a row: `{ button, top, isEarly }`. */
let press = null;

const topOf = (element) => element.getBoundingClientRect().top;
const isElsewhere = (element, top) => !(Math.abs(topOf(element) - top) <= TOLERANCE_PX);

function drawRows(parent) {
  const before = drawn.get(parent) ?? new Map();
  const rows = new Map();
  for (const [key, { element }] of before) if (!parent.views.has(key)) element.remove();
  let next = parent.firstElementChild;
  for (const [key, view] of parent.views) {
    const row = before.get(key) ?? { root: new DocumentFragment() };
    render(view, row.root);
    row.element ??= row.root.firstElementChild;
    if (row.element === next) next = next.nextElementSibling;
    else parent.insertBefore(row.element, next);
    rows.set(key, row);
  }
  drawn.set(parent, rows);
}

/** Disable a row for a moment. Its buttons must not have `aria-disabled="false"`, which overrides this. */
function markAsMoved(row) {
  const end = () => {
    moved.delete(row);
    row.removeAttribute('aria-disabled');
  };
  clearTimeout(moved.get(row));
  moved.set(row, setTimeout(end, REACTION_MS));
  row.setAttribute('aria-disabled', 'true');
}

/**
 * An element whose view may contain `<ol data-rows .views=${map}></ol>`, or another empty parent.
 * Each value of the `Map` is the view of one row, which keeps its element while its key exists.
 */
export class RowsElement extends PageElement {
  draw() {
    // The rows of one element can push those of its neighbour.
    const buttons = () => (this.closest('section') ?? this).querySelectorAll('[data-rows] button');
    const tops = new Map([...buttons()].map((button) => [button, topOf(button)]));
    super.draw();
    for (const parent of this.querySelectorAll('[data-rows]')) if (parent.views) drawRows(parent);
    if (!tops.size) return;
    const displaced = [...buttons()].filter((button) => isElsewhere(button, tops.get(button)));
    for (const button of displaced) markAsMoved(button.closest('[data-rows] > *'));
  }
}

function notePress({ target }) {
  const button = target.closest('[data-rows] button');
  const isEarly = moved.has(button?.closest('[data-rows] > *'));
  press = button && { button, top: topOf(button), isEarly };
}

/** Give a click to the button on which its press began, unless that button had only just arrived. */
function directClick(event) {
  // Keys and screen readers do not aim, and their clicks have no `detail`.
  if (!press || !event.detail || event.defaultPrevented) return;
  const { button, top, isEarly } = press;
  press = null;
  const isLost = isEarly || !button.isConnected;
  if (!isLost && !isElsewhere(button, top)) return;
  event.preventDefault();
  event.stopPropagation();
  if (isLost) sayIgnored('The rows have just moved. Press again.');
  else button.click();
}

addEventListener('pointerdown', notePress, { capture: true });
addEventListener('click', directClick, { capture: true });
