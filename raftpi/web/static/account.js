// The buttons of a user who has logged in.
import { fetchFile, html, PageElement, state } from './gateway.js';
import { logOut, token } from './login.js';

customElements.define('raft-logout', class extends PageElement {
  view() {
    return token ? html`<button @click=${logOut}>Log out</button>` : '';
  }
});

// A link would not send the token.
customElements.define('raft-backup', class extends PageElement {
  isBusy = false;
  errorText = '';

  async download() {
    Object.assign(this, { isBusy: true, errorText: '' }).draw();
    try {
      URL.revokeObjectURL(this.url);
      this.url = URL.createObjectURL(await fetchFile('/v1/backup'));
      const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
      Object.assign(document.createElement('a'), { href: this.url, download: `raftpi-${time}.jsonl` }).click();
    } catch ({ detail }) {
      this.errorText = `No backup: ${detail}`;
    }
    this.isBusy = false;
    this.draw();
  }

  view() {
    if (!token || !state.cluster?.can.write) return '';
    return html`<button ?disabled=${this.isBusy || state.isDisconnected} @click=${this.download}>Download a backup</button>
      <p class="notice" role="alert">${this.errorText}</p>`;
  }
});
