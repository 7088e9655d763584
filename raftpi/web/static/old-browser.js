// Says so if the browser is too old for the dashboard and the playground. docs/PLAYGROUND.md names the same versions.
// It is no module and has old syntax, so that it runs where the other scripts do not.
(function () {
  var isRecent = [].toReversed // Firefox 115
    && window.DecompressionStream // Safari 16.4
    && CSS.supports('color', 'color-mix(in srgb, red, blue)'); // Chrome 111
  if (isRecent) return;
  var notice = document.createElement('p');
  notice.className = 'old-browser';
  notice.setAttribute('role', 'alert');
  notice.textContent = 'This browser is too old for this page. It needs Firefox 115, Chrome or Edge 112, or Safari or iPadOS 16.4, or a later version.';
  document.body.insertBefore(notice, document.body.firstChild);
}());
