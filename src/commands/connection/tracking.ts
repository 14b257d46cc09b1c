// Client-side caching: CLIENT TRACKING and its relatives. The table of tracked keys is in server/pubsub/tracking.ts.
import type { TrackingChoice } from '../api.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { family, type CommandFlag, type CommandSpec } from '../spec.ts';
import { integerOrReply } from './commands.ts';

type Choice = { -readonly [K in keyof TrackingChoice]: TrackingChoice[K] } & { prefixes: string[] };

/** Replies an error if it returns undefined. */
function parseChoice(context: CommandContext): Choice | undefined {
  const { args, reply, server } = context;
  const choice: Choice = {
    redirect: 0,
    isBroadcast: false,
    isOptIn: false,
    isOptOut: false,
    isNoLoop: false,
    prefixes: [],
  };
  for (let i = 3; i < args.count; i++) {
    const more = i + 1 < args.count;
    if (args.is(i, 'REDIRECT') && more) {
      if (choice.redirect !== 0) return void reply.error('ERR A client can only redirect to a single other client');
      const id = integerOrReply(context, ++i);
      if (id === undefined) return undefined;
      if (server.clients.byId(Number(id)) === undefined)
        return void reply.error('ERR The client ID you want redirect to does not exist');
      choice.redirect = Number(id);
    } else if (args.is(i, 'PREFIX') && more) choice.prefixes.push(args.latin1(++i));
    else if (args.is(i, 'BCAST')) choice.isBroadcast = true;
    else if (args.is(i, 'OPTIN')) choice.isOptIn = true;
    else if (args.is(i, 'OPTOUT')) choice.isOptOut = true;
    else if (args.is(i, 'NOLOOP')) choice.isNoLoop = true;
    else return void reply.error(Errors.syntax);
  }
  return choice;
}

/** Returns an error text for options that contradict each other or the current ones. */
function choiceError(choice: TrackingChoice, before: TrackingChoice | undefined): string | undefined {
  const { isBroadcast, isOptIn, isOptOut, prefixes } = choice;
  const switching = (what: string, how: string): string =>
    `ERR You can't switch ${what} before disabling tracking for this client, and then re-enabling it with ${how}`;
  if (!isBroadcast && prefixes.length > 0) return 'ERR PREFIX option requires BCAST mode to be enabled';
  if (before !== undefined && before.isBroadcast !== isBroadcast)
    return switching('BCAST mode on/off', 'a different mode.');
  if (isBroadcast && (isOptIn || isOptOut)) return 'ERR OPTIN and OPTOUT are not compatible with BCAST';
  if (isOptIn && isOptOut) return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  if ((isOptIn && before?.isOptOut === true) || (isOptOut && before?.isOptIn === true))
    return switching('OPTIN/OPTOUT mode', 'a different mode.');
  return isBroadcast ? prefixError(prefixes, before?.prefixes ?? []) : undefined;
}

/** Returns the prefixes that overlap: each that begins another one, and each that begins with another one. */
function overlapping(prefixes: readonly string[]): ReadonlySet<string> {
  const found = new Set<string>();
  let shortest: string | undefined;
  for (const prefix of [...prefixes].sort()) {
    if (shortest !== undefined && prefix.startsWith(shortest)) found.add(prefix).add(shortest);
    else shortest = prefix;
  }
  return found;
}

function prefixError(prefixes: readonly string[], before: readonly string[]): string | undefined {
  const overlap = (one: string, other: string): boolean => one.startsWith(other) || other.startsWith(one);
  const faulty = overlapping([...before, ...prefixes]);
  for (const [i, prefix] of prefixes.entries()) {
    if (!faulty.has(prefix)) continue;
    const existing = [...before].sort().find((other) => overlap(prefix, other));
    if (existing !== undefined)
      return `ERR Prefix '${prefix}' overlaps with an existing prefix '${existing}'. Prefixes for a single client must not overlap.`;
    const given = prefixes.slice(i + 1).find((other) => overlap(prefix, other));
    if (given !== undefined)
      return `ERR Prefix '${prefix}' overlaps with another provided prefix '${given}'. Prefixes for a single client must not overlap.`;
  }
  return undefined;
}

function tracking(context: CommandContext): void {
  const { args, reply, server, session } = context;
  const choice = parseChoice(context);
  if (choice === undefined) return;
  if (args.is(2, 'ON')) {
    const error = choiceError(choice, server.tracking.of(session));
    if (error !== undefined) return reply.error(error);
    server.tracking.start(session, choice);
  } else if (args.is(2, 'OFF')) server.tracking.stop(session);
  else return reply.error(Errors.syntax);
  reply.ok();
}

function caching({ args, reply, server, session }: CommandContext): void {
  const tracked = server.tracking.of(session);
  if (tracked === undefined)
    return reply.error(
      'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
    );
  if (args.is(2, 'YES')) {
    if (!tracked.isOptIn)
      return reply.error('ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.');
  } else if (args.is(2, 'NO')) {
    if (!tracked.isOptOut)
      return reply.error('ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.');
  } else return reply.error(Errors.syntax);
  server.tracking.choose(session, true);
  reply.ok();
}

function trackingInfo({ reply, server, session }: CommandContext): void {
  const tracked = server.tracking.of(session);
  const flags = [tracked === undefined ? 'off' : 'on'];
  if (tracked?.isBroadcast === true) flags.push('bcast');
  if (tracked?.isOptIn === true) flags.push('optin');
  if (tracked?.isOptOut === true) flags.push('optout');
  if (tracked?.caches === true) flags.push(tracked.isOptIn ? 'caching-yes' : 'caching-no');
  if (tracked?.isNoLoop === true) flags.push('noloop');
  if (tracked?.isBroken === true) flags.push('broken_redirect');
  reply.map(3);
  reply.bulkText('flags');
  reply.set(flags.length);
  for (const flag of flags) reply.bulkText(flag);
  reply.bulkText('redirect');
  reply.integer(tracked?.redirect ?? -1);
  reply.bulkText('prefixes');
  const prefixes = [...(tracked?.prefixes ?? [])].sort();
  reply.array(prefixes.length);
  for (const prefix of prefixes) {
    const bytes = Buffer.from(prefix, 'latin1');
    reply.bulk(bytes, 0, bytes.length);
  }
}

const flags: readonly CommandFlag[] = ['noscript', 'loading', 'stale'];

const command = family({ group: 'connection', categories: ['connection'], flags, since: '6.0.0' });

export const trackingCommands: readonly CommandSpec[] = [
  command('caching', {
    usage: '(YES|NO)',
    arity: 3,
    summary: 'Whether the next command is tracked, in the modes OPTIN and OPTOUT',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: caching,
  }),
  command('getredir', {
    arity: 2,
    summary: 'The connection that hears of changed keys in place of this one',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: ({ reply, server, session }) => reply.integer(server.tracking.of(session)?.redirect ?? -1),
  }),
  command('tracking', {
    usage: '(ON|OFF) [REDIRECT client-id:int] [PREFIX prefix]... [BCAST] [OPTIN] [OPTOUT] [NOLOOP]',
    arity: -3,
    summary: 'Has the connection told of changes of the keys that it has read',
    complexity: 'O(1). Some options may introduce additional complexity.',
    outsideLog: { concerns: 'connection', catchesUp: (args) => args.is(2, 'OFF'), listens: (args) => args.is(2, 'ON') },
    handler: tracking,
  }),
  command('trackinginfo', {
    arity: 2,
    since: '6.2.0',
    summary: 'The state of client-side caching',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: trackingInfo,
  }),
];
