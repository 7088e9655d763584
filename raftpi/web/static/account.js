// The buttons to log out and to download a backup, which the playground does not have.
import { fetchFile, html, PageElement, state, whyNotCurrent } from './gateway.js';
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
  hasOutage = false;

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
    if (!state.cluster?.can.backup) return '';
    if (this.hasOutage && !whyNotCurrent()) this.errorText = '';
    this.hasOutage = !!whyNotCurrent();
    return html`<button ?disabled=${this.isBusy || state.isDisconnected} @click=${this.download}>Download a backup</button>
      <p class="notice" role="alert">${this.errorText}</p>`;
  }
});
