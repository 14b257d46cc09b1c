// Finds the rights that two versions of a user have in common.
//
// What must hold: the result allows nothing that either version forbids. It may allow less than both do, since rules
// cannot express the overlap of every two patterns.
import { namesAbsent } from '../../commands/acl/absent-names.ts';
import type { CommandNames } from '../../commands/acl/command-names.ts';
import { CommandRights } from '../../commands/acl/rights.ts';
import { type KeyPattern, Selector, selectorText } from '../../commands/acl/selector.ts';

/** Returns the selectors that allow what one of `a` and one of `b` do. The first of each list is the user's own. */
export function commonSelectors(a: readonly Selector[], b: readonly Selector[], names: CommandNames): Selector[] {
  const textsOfB = new Set(b.map((selector) => selectorText(selector)));
  const shared = new Map(a.map((each) => [selectorText(each), each] as const).filter(([text]) => textsOfB.has(text)));
  const changed = (all: readonly Selector[]): Selector[] => all.filter((each) => !shared.has(selectorText(each)));
  const changedOfB = changed(b);
  const overlaps = changed(a).flatMap((one) => changedOfB.map((other) => commonSelector(one, other, names)));
  const useful = overlaps.filter(({ commands }) => commands.some((rule) => rule.startsWith('+')));
  const all = [commonSelector(a[0]!, b[0]!, names), ...shared.values(), ...useful];
  return [...new Map(all.map((selector) => [selectorText(selector), selector])).values()];
}

function commonSelector(a: Selector, b: Selector, names: CommandNames): Selector {
  if (selectorText(a) === selectorText(b)) return a;
  const selector = new Selector();
  selector.hasAllKeys = a.hasAllKeys && b.hasAllKeys;
  // A command that reads and writes a key needs one pattern for both, so two halves must not be joined.
  const keys = new Map<string, KeyPattern>();
  for (const key of [...keysWithin(a, b), ...keysWithin(b, a)])
    if (keys.has(key.pattern) ? key.reads && key.writes : key.reads || key.writes) keys.set(key.pattern, key);
  selector.keys = [...keys.values()];
  selector.hasAllChannels = a.hasAllChannels && b.hasAllChannels;
  selector.channels = [...new Set([...channelsWithin(a, b), ...channelsWithin(b, a)])];
  selector.databases =
    a.databases && b.databases
      ? new Set([...a.databases].filter((db) => b.databases!.has(db)))
      : (a.databases ?? b.databases);
  // Rules that begin with +@all would allow the commands of later releases.
  const [one, other] = [commandsWithin(a, b, names), commandsWithin(b, a, names)];
  const takesOther = a.mayFuture === b.mayFuture ? other.length < one.length : a.mayFuture;
  for (const rule of takesOther ? other : one) selector.set(rule);
  return selector;
}

/** Returns true only if `wide` matches every name that `narrow` does. */
function covers(wide: string, narrow: string): boolean {
  const prefix = wide.slice(0, -1);
  return wide === narrow || (wide.endsWith('*') && !/[*?[\\]/.test(prefix) && narrow.startsWith(prefix));
}

function keysWithin({ keys }: Selector, limit: Selector): KeyPattern[] {
  return keys.flatMap((key) =>
    limit.hasAllKeys
      ? key
      : limit.keys
          .filter(({ pattern }) => covers(pattern, key.pattern))
          .map(({ reads, writes }) => ({ ...key, reads: reads && key.reads, writes: writes && key.writes })),
  );
}

const channelsWithin = ({ channels }: Selector, limit: Selector): string[] =>
  channels.filter((channel) => limit.hasAllChannels || limit.channels.some((wide) => covers(wide, channel)));

function rightsOf(rules: readonly string[], names: CommandNames): CommandRights {
  const rights = new CommandRights(names);
  for (const rule of rules) rights.take(rule);
  return rights;
}

/** Returns the rules of `base`, and behind them those that take away what `limit` forbids. */
function commandsWithin(base: Selector, limit: Selector, names: CommandNames): string[] {
  const [ofBase, ofLimit] = [rightsOf(base.commands, names), rightsOf(limit.commands, names)];
  const isFirstArgument = (rule: string): boolean =>
    /^\+.*\|/.test(rule) && !names.has(rule.slice(1)) && !namesAbsent(rule);
  const isBeyondLimit = (rule: string): boolean =>
    rule.startsWith('+') && namesAbsent(rule) && !limit.mayFuture && !limit.commands.includes(rule);
  const rules = base.commands.filter((rule) => !isFirstArgument(rule) && !isBeyondLimit(rule));
  const result = rightsOf(rules, names);
  const add = (rule: string): void => {
    rules.push(rule);
    result.take(rule);
  };
  // A container precedes its subcommands, which get back what its rule has taken.
  for (const name of names.all) {
    const isWanted = ofBase.has(name) && ofLimit.has(name);
    const lacksDenial = ofLimit.withheld.has(name) && !result.withheld.has(name);
    if (result.has(name) !== isWanted || lacksDenial) add(`${isWanted ? '+' : '-'}${name}`);
  }
  for (const rule of new Set([...base.commands, ...limit.commands].filter(isFirstArgument))) {
    const [command = '', argument = ''] = rule.slice(1).split('|');
    if (ofBase.allowsFirst(command, argument) && ofLimit.allowsFirst(command, argument)) add(rule);
  }
  return [...rules, ...limit.commands.filter((rule) => rule.startsWith('-') && namesAbsent(rule))];
}
