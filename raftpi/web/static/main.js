// Defines the custom elements that page.html uses.
import './cluster.js';
import './services.js';
import './health.js';
import './chaos.js';
import './console.js';
import './keys.js';
import './editor/dialog.js';
import './charts.js';
