// Time series charts, drawn by uPlot. They follow the page's colour scheme.
import { h } from './dom.js';

/** A line's `pick` extracts its values from the samples of this node, or of the node that it names. */
/**
 * @typedef {{ label: string, colour: string, pick: (fields: Record<string, number[]>) => (number | null)[], fill?:
 * boolean, node?: string }} Line
 */
/**
 * @typedef {{ title: string, lines: Line[], text: (value: number) => string, log?: boolean, binary?: boolean, top?:
 * number }} ChartOptions
 */

// The name is in a variable so that it is resolved only at run time: the node serves the file from uPlot's package.
const LIBRARY = './uplot.js';
/** @type {typeof import('uplot') | undefined} */
const uPlot = (await import(LIBRARY).catch(() => undefined))?.default;

const HEIGHT = 190;
/** Axis steps for bytes: powers of two. */
const BINARY_STEPS = Array.from({ length: 50 }, (_, i) => 2 ** i);
/** @type {(plot: import('uplot'), axis: number, min: number, max: number) => number[]} */
const decades = (_plot, _axis, min, max) =>
  Array.from({ length: Math.round(Math.log10(max / min)) + 1 }, (_, i) => min * 10 ** i);
/** @param {string} name */
const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
const dark = matchMedia('(prefers-color-scheme: dark)');

export class Chart {
  /** @param {ChartOptions} options */
  constructor(options) {
    this.options = options;
    this.values = options.lines.map(() => h('b', '–'));
    this.place = h('div.plot', { role: 'img', 'aria-label': `${options.title} over time` });
    this.node = h(
      'section.card.chart',
      h(
        'header',
        h('h2', options.title),
        h(
          'div.legend',
          options.lines.map((line, i) => h('span', h(`i.${line.colour}`), line.label, ' ', this.values[i])),
        ),
      ),
      this.place,
    );
    /** @type {import('uplot').AlignedData} */
    this.data = [[], ...options.lines.map(() => [])];
    this.rangeSeconds = 0;
    /** @type {import('uplot') | undefined} */
    this.plot = undefined;
    this.sizes = new ResizeObserver(() => this.#fit());
    this.sizes.observe(this.place);
    this.recolour = () => this.#draw();
    dark.addEventListener('change', this.recolour);
  }

  close() {
    this.sizes.disconnect();
    dark.removeEventListener('change', this.recolour);
    this.plot?.destroy();
  }

  /**
   * @param {number[]} times @param {number} rangeSeconds the chosen time range
   * @param {(line: Line) => (number | null)[]} valuesOf
   */
  show(times, rangeSeconds, valuesOf) {
    this.rangeSeconds = rangeSeconds;
    this.data = [times, ...this.options.lines.map(valuesOf)];
    if (this.plot === undefined) this.#fit();
    else this.plot.setData(this.data);
    this.#name(null);
  }

  #fit() {
    const width = this.place.clientWidth;
    if (width === 0) return;
    if (this.plot === undefined) this.#draw();
    else if (this.plot.width !== width) this.plot.setSize({ width, height: HEIGHT });
  }

  /** Shows the values at this position in the legend, or the newest ones. @param {number | null | undefined} at */
  #name(at) {
    this.values.forEach((node, i) => {
      const column = this.data[i + 1] ?? [];
      const value = column[at ?? column.length - 1];
      node.textContent = value === null || value === undefined ? '–' : this.options.text(value);
    });
  }

  #draw() {
    this.plot?.destroy();
    if (uPlot === undefined) {
      this.place.textContent =
        'Charts need the package uplot, which this node cannot find: reinstall its dependencies.';
      return;
    }
    const { lines, text, log = false, binary = false, top } = this.options;
    const axis = {
      stroke: colour('dim'),
      font: '11px system-ui, sans-serif',
      ticks: { show: false },
      grid: { stroke: colour('line'), width: 1 },
    };
    this.plot = new uPlot(
      {
        width: this.place.clientWidth,
        height: HEIGHT,
        legend: { show: false },
        cursor: { y: false, points: { size: 7 } },
        // Leave room on the right for half a time label.
        padding: [8, 24, 0, 0],
        scales: {
          // uPlot would give a single sample an axis of 1,000 days.
          x: { range: (_, min, max) => (this.data[0].length === 1 ? [min - this.rangeSeconds, min] : [min, max]) },
          y: log
            ? {
                distr: 3,
                range: (_, min, max) =>
                  min > 0 ? [10 ** Math.floor(Math.log10(min)), 10 ** Math.ceil(Math.log10(max * 1.01))] : [1, 1000],
              }
            : { range: (_, __, max) => [0, top ?? Math.max(max * 1.08, binary ? 1024 : 4)] },
        },
        axes: [
          { ...axis, grid: { show: false }, size: 28, space: 70, values: (_, ticks) => ticks.map(timeText(ticks)) },
          {
            ...axis,
            size: 58,
            space: 34,
            ...(log ? { splits: decades } : {}),
            ...(binary ? { incrs: BINARY_STEPS } : {}),
            values: (_, ticks) => ticks.map((tick) => (tick === null ? '' : text(tick))),
          },
        ],
        series: [
          {},
          ...lines.map((line) => ({
            stroke: colour(line.colour),
            width: 1.7,
            points: { show: false },
            ...(line.fill === true ? { fill: `${colour(line.colour)}22` } : {}),
          })),
        ],
        hooks: { setCursor: [(/** @type {import('uplot')} */ plot) => this.#name(plot.cursor.idx)] },
      },
      this.data,
      this.place,
    );
  }
}

/** @param {number[]} ticks */
function timeText(ticks) {
  const seconds = (ticks.at(-1) ?? 0) - (ticks[0] ?? 0);
  /** @type {Intl.DateTimeFormatOptions} */
  const form =
    seconds > 2 * 86_400
      ? { weekday: 'short', day: 'numeric' }
      : { hour: '2-digit', minute: '2-digit', ...(seconds < 300 ? { second: '2-digit' } : {}), hourCycle: 'h23' };
  return (/** @type {number} */ time) => new Date(time * 1000).toLocaleString(undefined, form);
}
