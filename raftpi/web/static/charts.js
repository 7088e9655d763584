// Charts of latency and throughput, the wear of the SD cards, and the list of events.
/* global uPlot */
import { formatMeasurement, help, html, PageElement, state } from './gateway.js';

// ---------------------------------------------------------------------------------------------
// Charts

const milliseconds = (name) => (sample) => sample[name] && sample[name] / 1000;
const CHARTS = [
  { title: 'Commit', unit: 'ms', lines: [milliseconds('commit_p50_us'), milliseconds('commit_p99_us')] },
  { title: 'Disk sync', unit: 'ms', lines: [milliseconds('sync_p50_us')] },
  { title: 'Writes', unit: 'per second', lines: [(sample) => sample.puts_per_s] },
];
const HEIGHT = 130;

function createChart(place, { lines }) {
  // uPlot draws on a canvas. It reads the colours from the page's style at each drawing, for they change with the theme.
  const style = (property) => () => getComputedStyle(place)[property];
  const axis = { stroke: style('color'), font: `12px ${getComputedStyle(place).fontFamily}`, ticks: { show: false } };
  const chart = new uPlot({
    width: place.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    cursor: { show: false },
    scales: { x: { time: false, range: [-120, 0] }, y: { range: (_, low, high) => [0, high * 1.2 || 1] } },
    axes: [
      { ...axis, size: 22, grid: { show: false }, splits: [-120, -60, 0], values: ['', '1 min ago', ''] },
      { ...axis, size: 38, grid: { stroke: style('borderColor'), width: 1 }, space: 40 },
    ],
    series: [{}, ...lines.map((_, i) => ({ stroke: style('outlineColor'), width: i ? 1 : 2.5, points: { show: false } }))],
  }, [[], ...lines.map(() => [])], place);
  new ResizeObserver(() => chart.setSize({ width: place.clientWidth, height: HEIGHT })).observe(place);
  return chart;
}

customElements.define('raft-charts', class extends PageElement {
  view() {
    const last = state.samples.at(-1);
    return html`${CHARTS.map(({ title, unit, lines: [line] }) => html`<figure><figcaption><h3>${title}</h3>
      <b>${last && line(last) != null ? formatMeasurement(line(last)) : '–'}</b> <small>${unit}</small></figcaption><div class="chart"></div></figure>`)}
      ${help('charts', 'The last two minutes. Thick line: the median. Thin line: 99 % of all commits are faster.')}`;
  }

  /** Update the charts only when there is a new sample or another colour scheme. */
  afterDraw() {
    const { samples } = state;
    const version = `${samples.at(-1)?.at_ms} ${getComputedStyle(this).color}`;
    if (this.drawnVersion === version) return;
    this.drawnVersion = version;
    this.charts ??= [...this.querySelectorAll('.chart')].map((place, i) => createChart(place, CHARTS[i]));
    const seconds = samples.map((sample) => (sample.at_ms - samples.at(-1).at_ms) / 1000);
    this.charts.forEach((chart, i) => chart.setData([seconds, ...CHARTS[i].lines.map((line) => samples.map(line))]));
  }
});

// ---------------------------------------------------------------------------------------------
// SD cards and events

/** The same figures as in `raftpi status --wear`: docs/STORAGE.md, "Disk wear". */
const wearView = ({ bytes_per_day: bytes, life_years: years }) => (bytes == null ? html`<small>known after 1 hour</small>`
  : html`<b>${formatMeasurement(bytes / 1e6)} MB</b>/day
    <small>${years ? `a new card lasts ${years > 1000 ? 'more than 1000' : years.toFixed(1)} years` : ''}</small>`);

customElements.define('raft-disk-wear', class extends PageElement {
  view() {
    return html`<h3>SD card wear</h3><ul>${state.cluster?.nodes.map(({ name, wear }) => html`<li>${name} ${wearView(wear)}</li>`)}</ul>`;
  }
});

/** Convert a time of the gateway's clock to the local time of day. */
const timeOfDay = (atMs) => new Date(Date.now() - performance.now() + state.receivedAt - state.cluster?.at_ms + atMs).toLocaleTimeString('en-GB');

customElements.define('raft-events', class extends PageElement {
  view() {
    const events = [...state.happenings, ...state.services.events].sort((a, b) => a.at_ms - b.at_ms);
    return html`<ol class="events" tabindex="0" aria-label="The last 50 events">${
      events.slice(-50).toReversed().map((event) => html`<li><time>${timeOfDay(event.at_ms)}</time> ${event.text}</li>`)}</ol>`;
  }
});
