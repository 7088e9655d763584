// <keyed-list .items=${map}> draws each value of a Map, and keeps its elements as long as its key exists.
// lit-html alone reuses elements by their place in a list, so the focus or a click would move to another item.
import { render } from '../static/vendor/lit-html.js';

customElements.define('keyed-list', class extends HTMLElement {
  #children = new Map();

  set items(items) {
    for (const [key, child] of this.#children) {
      if (items.has(key)) continue;
      child.remove();
      this.#children.delete(key);
    }
    let previous = null;
    for (const [key, view] of items) {
      if (!this.#children.has(key)) {
        this.#children.set(key, this.insertBefore(document.createElement('div'), previous ? previous.nextSibling : this.firstChild));
      }
      previous = this.#children.get(key);
      render(view, previous);
    }
  }
});
