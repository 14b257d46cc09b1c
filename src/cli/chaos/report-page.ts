// Writes the report of a run: one page, without scripts or other files. Text from outside is escaped.
import { greatest, least } from '../../base/extremes.ts';
import type { CallLine, FaultLine, FindingLine } from './history-file.ts';
import { quantile, struckLeader, type RunSummary, type Span } from './run-summary.ts';

const ESCAPES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};
const escaped = (text: string): string => text.replace(/[&<>"']/g, (char) => ESCAPES[char]!);

const CALLS_MAX = 200;
const VALUE_CHARS_MAX = 200;
const BINS = 24;
const LATENCY_MS_MIN = 0.1;

const STYLE = `
:root { color-scheme: light dark; --text: #1c2024; --dim: #60646c; --back: #fff; --card: #f4f5f7; --line: #d5d8de; --main: #2563c9; --second: #c2410c; --band: #d9770633; --lead: #dc262640; --good: #15803d; --bad: #b91c1c; }
@media (prefers-color-scheme: dark) { :root { --text: #e6e8eb; --dim: #9ba1a9; --back: #131518; --card: #1d2024; --line: #363b42; --main: #6ea8fe; --second: #fb923c; --band: #f59e0b30; --lead: #ef444455; --good: #4ade80; --bad: #f87171; } }
* { box-sizing: border-box; }
body { margin: 0 auto; padding: 1.5rem clamp(.8rem, 3vw, 2rem) 3rem; max-width: 72rem; font: 15px/1.5 system-ui, sans-serif; color: var(--text); background: var(--back); }
h1 { font-size: 1.5rem; margin: 0; } h2 { font-size: 1.1rem; margin: 2rem 0 .5rem; }
.good { color: var(--good); } .bad { color: var(--bad); } .dim { color: var(--dim); }
.facts { display: flex; flex-wrap: wrap; gap: .6rem; margin: 1rem 0; padding: 0; list-style: none; }
.facts li { background: var(--card); border-radius: .5rem; padding: .5rem .9rem; min-width: 7rem; } .facts b { display: block; font-size: 1.25rem; }
.chart { position: relative; height: 11rem; margin: 0 0 0 3.6rem; border: solid var(--line); border-width: 0 0 1px 1px; }
.chart svg { position: absolute; inset: 0; width: 100%; height: 100%; }
.chart path { fill: none; stroke-width: 1.6; vector-effect: non-scaling-stroke; }
.mark { position: absolute; right: 100%; margin-right: .4rem; transform: translateY(50%); font-size: .75rem; color: var(--dim); white-space: nowrap; }
.axis { display: flex; justify-content: space-between; margin: .2rem 0 0 3.6rem; font-size: .75rem; color: var(--dim); }
.names { position: relative; height: 1.3rem; margin-left: 3.6rem; } .names span { position: absolute; overflow: hidden; white-space: nowrap; font-size: .7rem; color: var(--dim); border-left: 1px solid var(--line); padding-left: 2px; }
.band { fill: var(--band); } .lead { fill: var(--lead); } .bar { fill: var(--main); }
.one { stroke: var(--main); color: var(--main); } .two { stroke: var(--second); color: var(--second); }
.scroll { overflow-x: auto; } table { border-collapse: collapse; font-size: .85rem; } th, td { text-align: left; padding: .25rem .8rem .25rem 0; border-bottom: 1px solid var(--line); vertical-align: top; }
td.number, th.number { text-align: right; } code { font: .82rem/1.4 ui-monospace, monospace; overflow-wrap: anywhere; } td code { display: block; min-width: 10rem; }
.finding { background: var(--card); border-left: 4px solid var(--bad); border-radius: .3rem; padding: .7rem 1rem; margin: .8rem 0; }
.when { position: relative; min-width: 9rem; height: .8rem; margin-top: .35rem; } .when i { position: absolute; height: 100%; min-width: 3px; background: var(--main); border-radius: 2px; }
`;

const number = (value: number): string => Math.round(value).toLocaleString('en-US');

function duration(ms: number | undefined): string {
  if (ms === undefined) return '–';
  if (ms < 10) return `${ms.toFixed(1)} ms`;
  if (ms < 1000) return `${Math.round(ms)} ms`;
  return ms < 120_000 ? `${(ms / 1000).toFixed(ms < 10_000 ? 2 : 1)} s` : `${(ms / 60_000).toFixed(1)} min`;
}

const percent = (value: number): string => `${Math.round(value * 10_000) / 100}%`;

/** Draws values from 0 to 1 in a box of 1000 by 100, with gaps for missing ones. */
function line(values: ReadonlyArray<number | undefined>, name: string): string {
  const spacing = 1000 / values.length;
  let isDown = false;
  const points = values.map((value, i) => {
    if (value === undefined) {
      isDown = false;
      return '';
    }
    const y = (100 * (1 - value)).toFixed(1);
    const point = `${isDown ? 'L' : 'M'}${(i * spacing).toFixed(1)} ${y}H${((i + 1) * spacing).toFixed(1)}`;
    isDown = true;
    return point;
  });
  return `<path class="${name}" d="${points.join('')}"/>`;
}

const titleOf = (fault: FaultLine): string =>
  escaped(
    `${fault.fault} ${fault.nodes.join(', ')}${struckLeader(fault) ? ' (leader)' : ''}, ${duration(fault.from)} to ${duration(fault.to)}`,
  );

function bands({ faults, lastMs }: RunSummary): string {
  const place = (ms: number): number => (1000 * ms) / lastMs;
  return faults
    .map(
      (fault) =>
        `<rect class="${struckLeader(fault) ? 'lead' : 'band'}" x="${place(fault.from).toFixed(1)}" width="${Math.max(1.5, place(fault.to - fault.from)).toFixed(1)}" y="0" height="100"><title>${titleOf(fault)}</title></rect>`,
    )
    .join('');
}

interface AxisLabel {
  /** From 0 at the bottom to 1. */
  readonly at: number;
  readonly text: string;
}

function chart(summary: RunSummary, label: string, lines: string, axisLabels: readonly AxisLabel[]): string {
  return `<div class="chart" role="img" aria-label="${label}"><svg viewBox="0 0 1000 100" preserveAspectRatio="none">${bands(summary)}${lines}</svg>${axisLabels.map(({ at, text }) => `<span class="mark" style="bottom:${percent(at)}">${text}</span>`).join('')}</div>`;
}

function axis(lastMs: number): string {
  return `<div class="axis">${[0, 0.25, 0.5, 0.75, 1].map((part) => `<span>${part === 0 ? '0' : duration(part * lastMs)}</span>`).join('')}</div>`;
}

function names({ faults, lastMs }: RunSummary): string {
  return `<div class="names">${faults
    .map((fault, i) => {
      const end = faults[i + 1]?.from ?? lastMs;
      return `<span title="${titleOf(fault)}" style="left:${percent(fault.from / lastMs)};width:${percent(Math.max(0, end - fault.from) / lastMs)}">${escaped(fault.fault)}</span>`;
    })
    .join('')}</div>`;
}

function overTime(summary: RunSummary): string {
  const { spans, spanMs, lastMs } = summary;
  const perSecond = (span: Span): number => (span.answered * 1000) / spanMs;
  const most = greatest(spans.map(perSecond), 1);
  const slowest = greatest(
    spans.map(({ p99 }) => p99 ?? 0),
    10,
  );
  const decades = Math.ceil(Math.log10(slowest / LATENCY_MS_MIN));
  const height = (ms: number | undefined): number | undefined =>
    ms && Math.max(0, Math.log10(ms / LATENCY_MS_MIN) / decades);
  const axisLabels = Array.from({ length: decades + 1 }, (_, i) => ({
    at: i / decades,
    text: duration(LATENCY_MS_MIN * 10 ** i),
  }));
  return `<h2>Answers per second</h2>${names(summary)}
${chart(
  summary,
  'answers per second over time',
  line(
    spans.map((span) => perSecond(span) / most),
    'one',
  ),
  [
    { at: 0, text: '0' },
    { at: 1, text: number(most) },
  ],
)}${axis(lastMs)}
<p class="dim">Each band is a fault. Darker bands hit the leader. Hover over a band to see its name.</p>
<h2>Latency: <span class="one">p50</span>, <span class="two">p99</span></h2>
${chart(
  summary,
  'latency over time',
  line(
    spans.map(({ p50 }) => height(p50)),
    'one',
  ) +
    line(
      spans.map(({ p99 }) => height(p99)),
      'two',
    ),
  axisLabels,
)}${axis(lastMs)}`;
}

function failovers({ recoveries }: RunSummary): string {
  const kills = recoveries.filter(({ fault, wasLeader }) => wasLeader && (fault === 'kill' || fault === 'kill-leader'));
  const times = kills.flatMap(({ ms }) => ms ?? []).sort((a, b) => a - b);
  const head = '<h2>Time without an acknowledged write after <code>kill -9</code> of the leader</h2>';
  const longest = times.at(-1);
  if (longest === undefined)
    return `${head}<p class="dim">The leader was not killed in this run.</p>${byFault(recoveries)}`;
  const bins = Array.from({ length: BINS }, () => 0);
  for (const ms of times) bins[Math.min(BINS - 1, Math.floor((ms / longest) * BINS))]!++;
  const most = greatest(bins);
  const [p50, p99] = [quantile(times, 0.5)!, quantile(times, 0.99)!];
  const bars = bins
    .map(
      (count, i) =>
        `<rect class="bar" x="${((i + 0.08) * 1000) / BINS}" width="${840 / BINS}" y="${100 - (100 * count) / most}" height="${(100 * count) / most}"><title>${count}</title></rect>`,
    )
    .join('');
  const at = (ms: number): string => ((1000 * ms) / longest).toFixed(1);
  return `${head}<p>p50 <b id="p50">${duration(p50)}</b>, p99 <b id="p99">${duration(p99)}</b>, longest ${duration(longest)}, of ${kills.length} kill${kills.length === 1 ? '' : 's'}</p>
<div class="chart" role="img" aria-label="failover times"><svg viewBox="0 0 1000 100" preserveAspectRatio="none">${bars}<path class="two" d="M${at(p50)} 0V100M${at(p99)} 0V100"/></svg><span class="mark" style="bottom:100%">${most}</span><span class="mark" style="bottom:0">0</span></div>${axis(longest)}${byFault(recoveries)}`;
}

function byFault(recoveries: RunSummary['recoveries']): string {
  const kindOf = ({ fault, wasLeader }: RunSummary['recoveries'][number]): string =>
    `${fault}${wasLeader ? ' (leader)' : ''}`;
  const kinds = [...new Set(recoveries.map(kindOf))].sort();
  if (kinds.length === 0) return '';
  const rows = kinds.map((kind) => {
    const all = recoveries.filter((recovery) => kindOf(recovery) === kind);
    const times = all.flatMap(({ ms }) => ms ?? []).sort((a, b) => a - b);
    return `<tr><td>${escaped(kind)}</td><td class="number">${all.length}</td><td class="number">${duration(quantile(times, 0.5))}</td><td class="number">${duration(times.at(-1))}</td></tr>`;
  });
  return (
    '<h2>Faults</h2><div class="scroll"><table><tr><th>fault</th><th class="number">times</th><th ' +
    'class="number">time without an acknowledged write (p50)</th><th ' +
    `class="number">longest</th></tr>${rows.join('')}</table></div>`
  );
}

function serviceTable({ faults }: RunSummary): string {
  const rows = faults.flatMap((fault) => {
    if (fault.service === undefined) return [];
    const { verdict, breaches, gapMs, medianMs, usualMs, sickGapMs, said } = fault.service;
    const times = [gapMs, medianMs, usualMs, sickGapMs].map((ms) => `<td class="number">${duration(ms)}</td>`);
    const style = verdict === 'kept' ? 'good' : verdict === 'broken' ? 'bad' : 'dim';
    return `<tr><td>${titleOf(fault)}</td>${times.join('')}<td>${escaped(said ?? '–')}</td><td class="${style}">${escaped([verdict, ...breaches].join('; '))}</td></tr>`;
  });
  if (rows.length === 0) return '';
  const heads = ['longest gap', 'median write', 'usual', "sick node's gap"];
  return `<h2>Service during the fault</h2>
<p class="dim">Clients of the healthy nodes must be served within five seconds, and then with a median write within twice the usual one. A breach is undecided if delays of this machine explain it.</p>
<div class="scroll"><table id="service"><tr><th>fault</th>${heads.map((head) => `<th class="number">${head}</th>`).join('')}<th>sign of sickness</th><th>verdict</th></tr>${rows.join('')}</table></div>`;
}

const clipped = (text: string): string =>
  text.length > VALUE_CHARS_MAX ? `${text.slice(0, VALUE_CHARS_MAX)}… (${text.length} characters)` : text;
const valueText = (value: unknown): string =>
  clipped(typeof value === 'string' ? value : (JSON.stringify(value) ?? ''));

function finding({ workload, violated, calls = [] }: FindingLine): string {
  const shown = calls.slice(0, CALLS_MAX);
  const from = least(shown.map((call) => call.from ?? 0));
  const to = greatest(shown.map((call) => call.to ?? call.from ?? 0));
  const length = Math.max(1e-6, to - from);
  const row = (call: Partial<CallLine>): string => {
    const begin = ((call.from ?? from) - from) / length;
    const end = ((call.to ?? to) - from) / length;
    const answer =
      call.reply === undefined ? '<span class="dim">unknown</span>' : `<code>${escaped(valueText(call.reply))}</code>`;
    return `<tr><td>${escaped(String(call.client ?? ''))}</td><td>${escaped(call.node ?? '')}</td><td class="number">${call.from ?? ''}</td><td class="number">${call.to ?? '…'}</td><td><div class="when"><i style="left:${percent(begin)};width:${percent(Math.max(0, end - begin))}"></i></div></td><td><code>${escaped((call.command ?? []).map(valueText).join(' '))}</code></td><td>${answer}</td></tr>`;
  };
  const table =
    shown.length === 0
      ? ''
      : `<div class="scroll"><table><tr><th>client</th><th>node</th><th class="number">sent, ms</th><th class="number">answered</th><th></th><th>command</th><th>answer</th></tr>${shown.map(row).join('')}</table></div>`;
  const more =
    calls.length > shown.length
      ? `<p class="dim">${calls.length - shown.length} more commands are in the history.</p>`
      : '';
  return `<div class="finding"><b>${escaped(workload)}</b>: ${escaped(clipped(violated))}${table}${more}</div>`;
}

export function reportPage(summary: RunSummary): string {
  const { begin, end, findings, outcomes, faults, lastMs } = summary;
  const isWhole = end !== undefined;
  const verdict =
    findings.length > 0
      ? '<span class="bad">Broken: a guarantee was violated</span>'
      : isWhole
        ? '<span class="good">No guarantee was violated</span>'
        : '<span class="bad">The run did not finish</span>';
  const facts: ReadonlyArray<readonly [string, string]> = [
    [number(outcomes.answered), 'answered'],
    [number(outcomes.refused), 'refused'],
    [number(outcomes.unknown), 'unknown'],
    [number(faults.length), 'faults'],
    [number(findings.length), 'violations'],
    [duration(lastMs), 'long'],
    ...(end !== undefined && end.undecided > 0 ? [[number(end.undecided), 'undecided'] as const] : []),
  ];
  const about =
    begin === undefined
      ? ''
      : `Holdfast ${escaped(begin.release)}, ${begin.nodes} node${begin.nodes === 1 ? '' : 's'}, seed ` +
        `${begin.seed}, started ${escaped(begin.begun)}; workloads: ${escaped(begin.workloads.join(', '))}`;
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1"><title>Holdfast chaos report</title>
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'"><style>${STYLE}</style></head><body>
<h1 id="verdict">${verdict}</h1><p class="dim">${about}</p>
<ul class="facts">${facts.map(([value, name]) => `<li><b>${value}</b>${name}</li>`).join('')}</ul>
${findings.length === 0 ? '' : `<h2>Violations</h2>${findings.map(finding).join('')}`}
${lastMs === 0 ? '' : overTime(summary)}
${serviceTable(summary)}
${failovers(summary)}
</body></html>
`;
}
