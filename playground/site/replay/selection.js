// Which node, link or message has its menu open, and where the menu and the focus are.

const GAP_PX = 8;

const clamp = (value, low, high) => Math.max(low, Math.min(value, high));
const menu = () => document.querySelector('.menu');

/** Put the menu beside the place that was clicked, inside the window. */
function place({ left, right, top, bottom }) {
  const { offsetWidth: width, offsetHeight: height, style } = menu();
  const { clientWidth, clientHeight } = document.documentElement;
  let [x, y] = [right + GAP_PX, (top + bottom - height) / 2];
  if (x + width > clientWidth) x = left - GAP_PX - width;
  if (x < 0) [x, y] = [(left + right - width) / 2, bottom + GAP_PX + height > clientHeight ? top - GAP_PX - height : bottom + GAP_PX];
  style.left = `${scrollX + clamp(x, GAP_PX, clientWidth - width - GAP_PX)}px`;
  style.top = `${scrollY + clamp(y, GAP_PX, clientHeight - height - GAP_PX)}px`;
}

export class Selection {
  /** `{node}`, `{link}`, `{message}` or null. */
  current = null;
  /** Whether a pointer is down on the cluster. A message must not move away before the click is complete. */
  isPressed = false;
  #button = null;
  #box = null;
  #onChange;

  /** `onChange()` must draw the page. */
  constructor(onChange) {
    this.#onChange = onChange;
    addEventListener('pointerdown', ({ target }) => {
      this.isPressed = Boolean(target.closest('.cluster'));
      if (!target.closest('.menu')) this.close();
      onChange();
    });
    for (const type of ['pointerup', 'pointercancel']) {
      addEventListener(type, () => {
        this.isPressed = false;
        onChange();
      });
    }
    addEventListener('click', (event) => this.#noteClick(event), { capture: true });
    addEventListener('focusin', ({ target }) => target.closest('.menu') || this.close());
  }

  #noteClick({ target, detail, clientX: x, clientY: y }) {
    if (!target.closest('.cluster')) return;
    this.#button = target.closest('button, [role=button]') ?? target;
    this.#box = { ...this.#button.getBoundingClientRect().toJSON(), pointer: detail ? { left: x, right: x, top: y, bottom: y } : null };
  }

  open(selected) {
    this.current = selected;
    this.#onChange();
    place((selected.link && this.#box.pointer) || this.#box);
    (menu().querySelector('button') ?? menu()).focus({ preventScroll: true });
  }

  close() {
    if (!this.current) return;
    const hasFocus = menu()?.contains(document.activeElement);
    this.current = null;
    this.#onChange();
    if (hasFocus) this.#button.focus({ preventScroll: true });
  }

  /** Handle a key while the menu is open. */
  onKey(event) {
    if (event.key === 'Escape') this.close();
    const direction = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (!direction) return;
    event.preventDefault();
    const buttons = [...menu().querySelectorAll('button')];
    buttons.at((buttons.indexOf(document.activeElement) + direction) % buttons.length)?.focus();
  }
}
