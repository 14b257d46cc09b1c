// LATENCY: events on this node that took longer than latency-monitor-threshold, and durations of commands.
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { family, type CommandFlag } from '../spec.ts';
import { latencyGraph } from './latency-graph.ts';
import type { LatencyEvent } from './watching.ts';

const HELP = [
  'DOCTOR',
  '    What was slow, in words, and what may help.',
  'GRAPH <event>',
  '    The samples of an event, drawn.',
  'HISTOGRAM [<command> ...]',
  '    How many calls of each command took no longer than so many microseconds.',
  'HISTORY <event>',
  '    The samples of an event: time and milliseconds.',
  'LATEST',
  '    Each event with its last sample and the longest of all.',
  'RESET [<event> ...]',
  '    Forget the samples of these events, or of all.',
];

const OFF =
  "The latency monitor is off. 'CONFIG SET latency-monitor-threshold <milliseconds>' has it take note of whatever takes that long.\n";
const NOTHING = 'Nothing has taken longer than latency-monitor-threshold so far.\n';
const ADVICE: Readonly<Record<string, string>> = {
  command:
    'Some commands have much to do at once. SLOWLOG GET names them; ask for less at a time (SCAN, ranges, smaller keys).',
  'fast-command':
    'Commands that do little were held up: by the machine (other processes, swapping, a busy hypervisor), or by the runtime as it tidies up memory.',
  'aof-fsync-always':
    'Writing the log to disk takes long, and every write waits for it. INFO writelatency has the steps; give dir a disk of its own, or a faster one.',
};

function argumentsFrom({ args }: CommandContext, first: number): string[] | undefined {
  return args.count === first
    ? undefined
    : Array.from({ length: args.count - first }, (_, i) => args.latin1(first + i));
}

function eventNamed({ args, server }: CommandContext): LatencyEvent | undefined {
  const name = args.latin1(2);
  return server.watching.latency.events.find((event) => event.name === name);
}

function doctor({ reply, server }: CommandContext): void {
  const { events, isOn } = server.watching.latency;
  if (events.length === 0) return reply.verbatim(isOn ? NOTHING : OFF, 'txt');
  let text = '';
  for (const [i, { name, samples, highestMs }] of events.entries()) {
    const mean = samples.reduce((sum, { ms }) => sum + ms, 0) / samples.length;
    const deviation = samples.reduce((sum, { ms }) => sum + Math.abs(ms - mean), 0) / samples.length;
    const seconds = Math.max(1, Math.floor(server.wallMs() / 1000) - samples[0]!.atSeconds);
    text +=
      `${i + 1}. ${name}: ${samples.length} latency spikes (average ${Math.floor(mean)}ms, mean deviation ${Math.floor(deviation)}ms, ` +
      `period ${(seconds / samples.length).toFixed(2)} sec). Worst all time event ${highestMs}ms.\n`;
  }
  reply.verbatim(`${text}\n${events.map(({ name }) => `- ${ADVICE[name] ?? name}\n`).join('')}`, 'txt');
}

function graph(context: CommandContext): void {
  const { args, reply, server } = context;
  const event = eventNamed(context);
  if (event === undefined) reply.error(`ERR No samples available for event '${args.latin1(2)}'`);
  else reply.verbatim(latencyGraph(event, Math.floor(server.wallMs() / 1000)), 'txt');
}

function histogram(context: CommandContext): void {
  const { reply, server } = context;
  const histograms = server.watching.histograms(argumentsFrom(context, 2));
  reply.map(histograms.length);
  for (const { name, calls, buckets } of histograms) {
    reply.bulkText(name);
    reply.map(2);
    reply.bulkText('calls');
    reply.integer(calls);
    reply.bulkText('histogram_usec');
    reply.map(buckets.length);
    for (const [us, upTo] of buckets) {
      reply.integer(us);
      reply.integer(upTo);
    }
  }
}

function history(context: CommandContext): void {
  const { reply } = context;
  const samples = eventNamed(context)?.samples ?? [];
  reply.array(samples.length);
  for (const { atSeconds, ms } of samples) {
    reply.array(2);
    reply.integer(atSeconds);
    reply.integer(ms);
  }
}

function latest({ reply, server }: CommandContext): void {
  const { events } = server.watching.latency;
  reply.array(events.length);
  for (const { name, samples, highestMs } of events) {
    const { atSeconds, ms } = samples.at(-1)!;
    reply.array(4);
    reply.bulkText(name);
    reply.integer(atSeconds);
    reply.integer(ms);
    reply.integer(highestMs);
  }
}

const flags: readonly CommandFlag[] = ['admin', 'noscript', 'loading', 'stale'];

const command = family({ group: 'server', flags, since: '2.8.13' });

export const latencyCommand = command('latency', {
  arity: -2,
  flags: [],
  summary: 'Commands about what takes long',
  complexity: 'Depends on subcommand.',
  outsideLog: { concerns: 'connection', catchesUp: false },
  handler: replyUnknownSubcommand,
  subcommands: [
    command('doctor', {
      arity: 2,
      summary: 'What was slow, in words',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: doctor,
    }),
    command('graph', {
      usage: 'event',
      arity: 3,
      summary: 'The samples of an event, drawn',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: graph,
    }),
    command('help', {
      arity: 2,
      flags: ['loading', 'stale'],
      summary: 'The subcommands of LATENCY',
      outsideLog: { concerns: 'connection', catchesUp: false },
      handler: ({ reply }) => replyHelp(reply, 'latency', HELP),
    }),
    command('histogram', {
      usage: '[command...]',
      arity: -2,
      since: '7.0.0',
      summary: 'How long calls of commands took',
      complexity: 'O(N) where N is the number of commands with latency information being retrieved.',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: histogram,
    }),
    command('history', {
      usage: 'event',
      arity: 3,
      summary: 'The samples of an event',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: history,
    }),
    command('latest', {
      arity: 2,
      summary: 'Each event with its last sample',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: latest,
    }),
    command('reset', {
      usage: '[event...]',
      arity: -2,
      summary: 'Forgets the samples of events',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: (context) => context.reply.integer(context.server.watching.latency.reset(argumentsFrom(context, 2))),
    }),
  ],
});
