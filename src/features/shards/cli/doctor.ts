// Checks for `holdfast doctor` whether the application could be sharded or, in a shard, whether the others answer.
import { keysIn } from '../../../cli/live-server.ts';

const NAMES_SHOWN = 8;

interface Finding {
  readonly check: 'shards';
  readonly level: 'ok' | 'note' | 'problem';
  readonly text: string;
}

export interface ShardFacts {
  /** '' without shards. */
  readonly name: string;
  readonly known: number;
  /** Names of the other shards that do not answer, between commas. */
  readonly silent: string;
  /** Names of the shards that need no login while others do, between commas. */
  readonly withoutLogin?: string;
  /** Why slots are closed, or the cluster does not serve as its shard. */
  readonly waiting?: string;
  readonly crossSlot: ReadonlyArray<readonly [name: string, calls: number]>;
  /** Databases other than 0 that have keys. */
  readonly databases: readonly number[];
}

/** Reads the fields of INFO. */
export function shardFactsOf(info: ReadonlyMap<string, string>): ShardFacts {
  const named = (pattern: RegExp): [string, string][] =>
    [...info].flatMap(([field, value]) => (pattern.test(field) ? [[field.replace(pattern, ''), value]] : []));
  return {
    name: info.get('shard_name') ?? '',
    known: Number(info.get('shards_known') ?? 1),
    silent: info.get('shards_silent') ?? '',
    withoutLogin: info.get('shards_without_login') ?? '',
    waiting: info.get('shard_waiting_reason') ?? '',
    crossSlot: named(/^crossslot_/).map(([name, value]) => [name, Number(value.replace('calls=', ''))]),
    databases: [...keysIn(info).keys()].filter((number) => number > 0),
  };
}

/** `own`: the running node's facts. `others`: those of the members that answer. */
export function shardFindings(own: ShardFacts, others: readonly ShardFacts[]): Finding[] {
  const calls = new Map<string, number>();
  for (const [name, count] of [own, ...others].flatMap(({ crossSlot }) => crossSlot))
    calls.set(name, (calls.get(name) ?? 0) + count);
  const crossing = [...calls]
    .sort((a, b) => b[1] - a[1])
    .map(([name, count], i) => (i < NAMES_SHOWN ? `${name.toUpperCase()} ${count}` : 'and more'))
    .slice(0, NAMES_SHOWN + 1)
    .join(', ');
  const finding = (level: Finding['level'], text: string): Finding[] => [{ check: 'shards', level, text }];
  if (own.name === '') {
    const obstacles = [
      ...(crossing === '' ? [] : [`commands used keys of several slots (${crossing})`]),
      ...(own.databases.length === 0 ? [] : [`databases other than 0 have keys (${own.databases.join(', ')})`]),
    ];
    return finding(
      'ok',
      obstacles.length === 0
        ? 'none; no command has used keys of several slots since the members started'
        : `none; the application could not use shards as it is: ${obstacles.join(', and ')}`,
    );
  }
  const otherName = others.find(({ name }) => name !== own.name)?.name;
  const found = [
    ...(otherName === undefined
      ? []
      : finding('problem', `this node has shard ${own.name}, but a member has '${otherName}'; set the same on all`)),
    ...(own.silent === '' ? [] : finding('problem', `no leader answers in shard ${own.silent}; see holdfast shards`)),
    ...(own.withoutLogin
      ? finding(
          'problem',
          `shard ${own.withoutLogin} needs no login, so anybody can change the users of all; set requirepass there`,
        )
      : []),
    ...(own.waiting ? finding('problem', `this node does not serve all its slots: ${own.waiting}`) : []),
    ...(own.known > 1 ? [] : finding('note', `shard ${own.name} knows no other; check shard-seeds and cluster-secret`)),
    ...(crossing === ''
      ? []
      : finding('note', `commands over several slots were refused (${crossing}); give their keys one hash tag`)),
  ];
  return found.length > 0 ? found : finding('ok', `this is shard ${own.name} of ${own.known}, and all answer`);
}
