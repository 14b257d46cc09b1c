// Writes the text format of Prometheus (version 0.0.4): families of samples, each with help and type.
//
// What must hold: a family's samples stand together, and label values are escaped.

export type MetricType = 'counter' | 'gauge' | 'histogram' | 'summary';
export type Labels = Readonly<Record<string, string>>;
/** `suffix`: `_bucket`, `_sum` or `_count`, for histograms and summaries. */
export interface Sample {
  readonly labels: Labels;
  readonly value: number;
  readonly suffix?: string;
}

const escapeHelp = (text: string): string => text.replace(/\\/g, '\\\\').replace(/\n/g, '\\n');
const escapeLabel = (text: string): string => (/[\\\n"]/.test(text) ? escapeHelp(text).replace(/"/g, '\\"') : text);

function labelsText(...all: readonly Labels[]): string {
  let text = '';
  for (const labels of all)
    for (const label in labels) text += `${text === '' ? '{' : ','}${label}="${escapeLabel(labels[label]!)}"`;
  return text === '' ? '' : `${text}}`;
}

function valueText(value: number): string {
  return Number.isFinite(value) ? String(value) : Number.isNaN(value) ? 'NaN' : value > 0 ? '+Inf' : '-Inf';
}

export class MetricsText {
  #text = '';
  readonly #common: Labels;

  /** `common`: labels of every sample. */
  constructor(common: Labels = {}) {
    this.#common = common;
  }

  /** Leaves out a family without samples. */
  family(name: string, type: MetricType, help: string, samples: Iterable<Sample>): void {
    let text = '';
    for (const { labels, value, suffix = '' } of samples)
      text += `${name}${suffix}${labelsText(this.#common, labels)} ${valueText(value)}\n`;
    if (text !== '') this.#text += `# HELP ${name} ${escapeHelp(help)}\n# TYPE ${name} ${type}\n${text}`;
  }

  /** Leaves out an undefined value. */
  one(name: string, type: 'counter' | 'gauge', help: string, value: number | undefined): void {
    if (value !== undefined) this.family(name, type, help, [{ labels: {}, value }]);
  }

  toString(): string {
    return this.#text;
  }
}

/** `buckets`: upper bounds in ascending order, with the number of values up to each. */
export function* histogramSamples(
  labels: Labels,
  buckets: ReadonlyArray<readonly [upTo: number, count: number]>,
  sum: number,
  count: number,
): Iterable<Sample> {
  for (const [upTo, values] of buckets)
    yield { labels: { ...labels, le: String(upTo) }, value: values, suffix: '_bucket' };
  yield { labels: { ...labels, le: '+Inf' }, value: count, suffix: '_bucket' };
  yield { labels, value: sum, suffix: '_sum' };
  yield { labels, value: count, suffix: '_count' };
}
