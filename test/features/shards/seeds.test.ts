// Users and settings from the files of shards: those of a shard that joins never replace what the running ones have.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { begun } from '../../../src/base/job.ts';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { itemText } from '../../../src/features/shards/machine/common-items.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import { CommonItems } from '../../../src/features/shards/server/common-items.ts';
import type { ShardAnswer } from '../../../src/features/shards/server/other-shards.ts';
import { logUserLines } from '../../server/config/user-edits.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { NO_NETWORK, reloaded, replies } from '../slots/manual-shards.ts';

const user = (line: string): string[] => ['--user', ...line.split(' ')];

const NO_PASSWORD = user('default on nopass ~* &* +@all');
const RUNNING = ['--requirepass', 'secret', '--maxmemory', '2000000'];
const JOINING = [...NO_PASSWORD, ...user('eve on nopass'), '--requirepass', 'secret', '--maxmemory', '9000'];
const ITEMS = [
  ['user', 'default'],
  ['user', 'eve'],
  ['setting', 'maxmemory'],
] as const;
const AS_RUNNING = [undefined, undefined, '2000000'];

interface Shard {
  readonly node: ManualNode;
  readonly items: CommonItems;
  readonly topics: Map<string, ShardAnswer>;
}

interface Start {
  readonly slots?: string;
  /** Without seeds, a shard that knows no other takes itself to be alone. */
  readonly hasSeeds?: boolean;
  readonly version?: number;
  /** The shard began before logs kept its start and its origin. */
  readonly isOld?: boolean;
  readonly clockErrorMs?: number;
}

/** Shards that exchange their items, and nothing else. */
class Sharing {
  readonly #shards = new Map<string, Shard>();
  /** Shards that know no other, and that no other knows. */
  readonly apart = new Set<string>();
  /** Shard that answers for single items in any other's place, like a copy or a follower that is behind. */
  standIn: string | undefined;
  /** Lists mark their seeds, as those of release 0.17 may. */
  hidesSeeds = false;

  start(name: string, directives: readonly string[], start: Start = {}): ManualNode {
    const { slots = '', hasSeeds = true, version = MACHINE_VERSION, clockErrorMs = 0 } = start;
    ManualNode.shard = { name, firstSlots: SlotSet.ofText(slots), network: NO_NETWORK };
    ManualNode.othersVersion = version;
    const node = ManualNode.leader(...directives); // at most 20: the lists above
    [ManualNode.shard, ManualNode.othersVersion] = [undefined, MACHINE_VERSION];
    node.clock.wallErrorMs = clockErrorMs;
    if (start.isOld === true) {
      node.clock.pass(200);
      node.commitAll();
      expect(ownershipOf(node.machine).sinceMs).toBeGreaterThan(0);
      ownershipOf(node.machine).sinceMs = 0;
    }
    const topics = new Map<string, ShardAnswer>();
    const known = (): [string, Shard][] =>
      [...this.#shards].filter(([other]) => other !== name && !this.apart.has(other) && !this.apart.has(name));
    const items = new CommonItems(node.server, {
      get reports() {
        return known().map(([other, shard]) => ({
          name: other,
          items: shard.items.digest,
          slots: ownershipOf(shard.node.machine).owned.ranges,
        }));
      },
      names: () => (hasSeeds && known().length === 0 ? undefined : known().map(([other]) => other)),
      isLed: () => true,
      announce: () => undefined,
      answerWith: (topic, answer) => void topics.set(topic, answer),
      ask: (other, [, , topic, ...args]) => {
        const asked = (topic === 'item' ? this.standIn : undefined) ?? (other as string);
        const answer = this.#shards.get(asked)!.topics.get(String(topic))!;
        const text = answer(
          args.map((arg) => Buffer.from(String(arg))),
          '',
        ) as string;
        const isHidden = this.hidesSeeds && topic === 'items';
        const sent = isHidden ? text.replace(/\["(user|setting)"(?=,"[^"]+",1,)/g, '["hidden $1"') : text;
        return begun((done) => done({ kind: 'bulk', bytes: Buffer.from(sent) }));
      },
    });
    this.#shards.set(name, { node, items, topics });
    return node;
  }

  stop(name: string): void {
    this.#shards.delete(name);
  }

  /** Runs long enough for several shards to take all items, one in each round. */
  settle(): void {
    for (let round = 0; round < 200; round++) {
      for (const { node, items } of this.#shards.values()) {
        node.clock.pass(20);
        items.cron(node.clock.nowMs);
        node.commitAll();
      }
    }
  }

  /** Starts the shard "a", which serves before any other. */
  static running(start: Start = {}): [Sharing, ManualNode] {
    const sharing = new Sharing();
    const a = sharing.start('a', RUNNING, { slots: '0-8191', hasSeeds: false, ...start });
    sharing.settle();
    return [sharing, a];
  }
}

const itemsOf = ({ machine }: ManualNode): unknown[] => ITEMS.map(([kind, name]) => itemText(machine, kind, name));

function run(node: ManualNode, command: string): void {
  const client = node.connect();
  client.send('AUTH secret', command);
  node.commitAll();
  expect(replies(client)).toEqual(['OK', 'OK']);
}

/** Returns the warnings from now on. All manual nodes have one logger. */
function warningsOf({ server }: ManualNode): unknown[] {
  const warnings: unknown[] = [];
  const warn = vi.spyOn(server.log, 'warn').mockImplementation((fields) => void warnings.push(fields));
  onTestFinished(() => warn.mockRestore());
  return warnings;
}

const NEWCOMERS: readonly Start[] = [{}, { slots: '8192-16383' }, { slots: '8192-16383', hasSeeds: false }];

test.each(
  NEWCOMERS.flatMap((start) => [MACHINE_VERSION_FLOOR, MACHINE_VERSION].map((version) => [start, version] as const)),
)('a newcomer with %j takes what a running shard of version %i has, set or unset', (start, version) => {
  const [sharing, a] = Sharing.running({ version });
  // Its clock starts anew, and makes it the older one.
  const b = sharing.start('b', JOINING, start);
  sharing.settle();
  expect([itemsOf(a), itemsOf(b), b.server.accounts.isOpen]).toEqual([AS_RUNNING, AS_RUNNING, false]);
  expect(reloaded(b.machine).digest()).toEqual(b.machine.digest());
});

test('a newcomer without the lines takes the retention and the encryption of the running shards', () => {
  const sharing = new Sharing();
  const backup = ['--snapshot-retention', '0', '--object-store-key-file', '/keys'];
  sharing.start('a', backup, { slots: '0-8191', hasSeeds: false });
  sharing.settle();
  const b = sharing.start('b', []);
  sharing.settle();
  expect(b.server.joint.backupPolicy).toMatchObject({ retentionSeconds: 0, encryption: 'yes' });
});

describe("the backup's settings", () => {
  const retention = (seconds: number): string[] => ['--snapshot-retention', String(seconds)];
  const policiesOf = (nodes: readonly ManualNode[]): unknown[] =>
    nodes.map(({ server: { joint } }) => [joint.backupPolicy.retentionSeconds, joint.backupPolicy.encryption]);

  function shards(version: number, ...files: ReadonlyArray<readonly string[]>): [Sharing, ManualNode[]] {
    const sharing = new Sharing();
    const nodes = files.map((file, i) => {
      const node = sharing.start(`s${i}`, [...RUNNING, ...file], { slots: `${i}`, hasSeeds: i > 0, version });
      sharing.settle();
      return node;
    });
    return [sharing, nodes];
  }

  test.each([
    [[5000, 90_000, 4000], 90_000],
    [[0, 90_000, 100_000], 0],
  ])('upgraded shards take the longest of the retentions %j, and the encryption of any', (seconds, longest) => {
    const files = seconds.map((one, i) => [...retention(one), ...(i === 2 ? ['--object-store-key-file', '/k'] : [])]);
    const [sharing, nodes] = shards(MACHINE_VERSION_FLOOR, files[0]!, files[1]!, files[2]!);
    const warnings = warningsOf(nodes[0]!);
    for (const node of nodes) {
      node.othersRun(MACHINE_VERSION);
      sharing.settle();
    }
    expect(policiesOf(nodes)).toEqual(Array(3).fill([longest, 'yes']));
    expect(warnings).not.toContainEqual(expect.objectContaining({ error: expect.anything() as unknown }));
    run(nodes[0]!, 'CONFIG SET snapshot-retention 6000 backup-encryption no');
    sharing.settle();
    expect(policiesOf(nodes)).toEqual(Array(3).fill([6000, 'no']));
  });

  test("a newcomer's longer retention reaches no running shard", () => {
    const [, nodes] = shards(MACHINE_VERSION, retention(5000), retention(0));
    expect(policiesOf(nodes)).toEqual(Array(2).fill([5000, 'auto']));
  });

  test.each([7000, 8000, 9000, 0])('restored shards take the retention %i that only one archive had', (seconds) => {
    const [sharing, nodes] = shards(MACHINE_VERSION, [], []);
    run(nodes[0]!, 'CONFIG SET snapshot-retention 6000');
    sharing.settle();
    const { settings, stamps } = nodes[1]!.machine;
    settings['snapshot-retention'] = seconds;
    stamps.changes++;
    sharing.settle();
    expect(policiesOf(nodes)).toEqual(Array(2).fill([seconds, 'auto']));
  });
});

describe('a link that moves between a list and its items, to a node that has other ones', () => {
  function settleWithStandIn(sharing: Sharing): void {
    sharing.apart.add('copy');
    sharing.start('copy', [...user('eve on >other'), '--maxmemory', '7000']);
    sharing.standIn = 'copy';
    sharing.settle();
    sharing.standIn = undefined;
    sharing.settle();
  }

  test('does not leave a newcomer with other seeds than the running shards', () => {
    const [sharing] = Sharing.running();
    const b = sharing.start('b', JOINING);
    settleWithStandIn(sharing);
    expect(itemsOf(b)).toEqual(AS_RUNNING);
  });

  test('does not lose a change', () => {
    const [sharing, a] = Sharing.running();
    const b = sharing.start('b', JOINING);
    sharing.settle();
    run(a, 'ACL SETUSER eve off');
    settleWithStandIn(sharing);
    expect(itemsOf(b)).toEqual(itemsOf(a));
  });
});

test('a shard that was started first, and has waited for the cluster to become a shard, is the newcomer', () => {
  const sharing = new Sharing();
  const b = sharing.start('b', JOINING);
  sharing.settle();
  const a = sharing.start('a', RUNNING, { slots: '0-16383', hasSeeds: false, clockErrorMs: 60_000 });
  sharing.settle();
  expect([itemsOf(a), itemsOf(b)]).toEqual([AS_RUNNING, AS_RUNNING]);
});

test('newcomers that have served among themselves give way to the shards that served before', () => {
  const [sharing, a] = Sharing.running();
  sharing.apart.add('a');
  const others = ['b', 'c'].map((name, i) =>
    sharing.start(name, JOINING, { slots: `${9000 + i}`, clockErrorMs: 60_000 }),
  );
  sharing.settle();
  expect(others.map(({ machine }) => machine.stamps.origin?.name)).toEqual(Array(2).fill(expect.stringMatching(/b|c/)));
  sharing.apart.clear();
  sharing.settle();
  expect([a, ...others].map(itemsOf)).toEqual(Array(3).fill(AS_RUNNING));
});

test.each([false, true])('the seeds of the first shard outlive it; hidden: %s', (hidesSeeds) => {
  const [sharing] = Sharing.running();
  sharing.hidesSeeds = hidesSeeds;
  const b = sharing.start('b', JOINING);
  sharing.settle();
  sharing.stop('a');
  const c = sharing.start('c', JOINING, { slots: '0-8191' });
  sharing.settle();
  expect([itemsOf(b), itemsOf(c)]).toEqual([AS_RUNNING, AS_RUNNING]);
});

test('shards that start together keep the users of their equal files, and agree where these differ', () => {
  const sharing = new Sharing();
  const nodes = [0, 1, 2].map((i) =>
    sharing.start(`s${i}`, [...JOINING, '--maxmemory', `${9000 + i}`], { slots: `${i}` }),
  );
  sharing.settle();
  const [first, ...others] = nodes.map(itemsOf);
  expect([first!.includes(undefined), ...others]).toEqual([false, first, first]);
});

test('commands count on every shard, also those on a newcomer before it has met the others', () => {
  const [sharing, a] = Sharing.running();
  sharing.apart.add('b');
  const b = sharing.start('b', RUNNING);
  sharing.settle();
  run(b, 'ACL SETUSER eve on');
  run(a, 'CONFIG SET maxmemory 3000000');
  sharing.apart.clear();
  sharing.settle();
  expect([a, b].map(itemsOf)).toEqual(Array(2).fill([undefined, expect.stringContaining('on'), '3000000']));
});

test('users that a later start finds in the files stay in that shard', () => {
  const [sharing, a] = Sharing.running();
  const b = sharing.start('b', RUNNING, { slots: '8192-16383' });
  sharing.settle();
  Object.defineProperty(b.server.options.config, 'users', { value: ['user default on nopass ~* &* +@all'] });
  sharing.settle();
  expect([itemsOf(a), b.machine.users.isSet]).toEqual([AS_RUNNING, true]);
});

test('beside upgraded shards without an origin, a newcomer without requirepass keeps its password to itself', () => {
  const sharing = new Sharing();
  const b = sharing.start('b', user('default on >other ~* &* +@all'), { slots: '9001' });
  const old = ['0-8191', '9000'].map((slots, i) => sharing.start(`old${i}`, RUNNING, { slots, isOld: true }));
  sharing.settle();
  expect([...old.map(itemsOf), b.server.accounts.isOpen]).toEqual([AS_RUNNING, AS_RUNNING, false]);
  expect(b.machine.stamps.origin).toMatchObject({ name: '', isTaken: true });
});

describe('reply-forms', () => {
  const NEW_FORMS = [...RUNNING, '--reply-forms', 'redis-8'];
  const formsOf = ({ server }: ManualNode): unknown => server.options.config.get(['reply-forms'])[0]?.[1];

  test('a newcomer takes the old forms, until a command', () => {
    const sharing = new Sharing();
    const a = sharing.start('a', [...RUNNING, '--reply-forms', 'redis-7'], { slots: '0-8191', hasSeeds: false });
    sharing.settle();
    const b = sharing.start('b', NEW_FORMS);
    const warnings = warningsOf(b);
    sharing.settle();
    expect(formsOf(b)).toBe('redis-7');
    expect(warnings).toContainEqual({ shard: 'a', kind: 'setting', name: 'reply-forms' });
    for (const forms of ['redis-8', 'redis-7']) {
      run(b, `CONFIG SET reply-forms ${forms}`);
      sharing.settle();
      expect([a, b].map(formsOf)).toEqual([forms, forms]);
    }
  });

  test('a newcomer with the defaults takes the old forms and scope without a warning, and changes neither', () => {
    const sharing = new Sharing();
    const old = [...RUNNING, '--reply-forms', 'redis-7', '--admin-scope', 'node'];
    const a = sharing.start('a', old, { slots: '0-8191', hasSeeds: false });
    sharing.settle();
    const before = { ...a.machine.settings };
    const b = sharing.start('b', RUNNING, { slots: '8192-16383' });
    const warnings = [a, b].map(warningsOf);
    sharing.settle();
    expect([a, b].map(({ machine }) => ({ ...machine.settings }))).toEqual([before, before]);
    expect([formsOf(b), warnings]).toEqual(['redis-7', [[], []]]);
  });

  test('a newcomer whose files name the old forms takes the new ones with a warning', () => {
    const sharing = new Sharing();
    sharing.start('a', NEW_FORMS, { slots: '0-8191', hasSeeds: false });
    sharing.settle();
    const b = sharing.start('b', [...RUNNING, '--reply-forms', 'redis-7']);
    const warnings = warningsOf(b);
    sharing.settle();
    expect(formsOf(b)).toBe('redis-8');
    expect(warnings).toContainEqual({ shard: 'a', kind: 'setting', name: 'reply-forms' });
  });
});

describe('reliable-pops', () => {
  const WITH_PATTERNS = [...RUNNING, '--reliable-pops', 'ä:*', '17'];
  const BYTES = '\xc3\xa4:* 17';
  const patternsOf = ({ machine }: ManualNode): string => machine.settings['reliable-pops'];

  test('a newcomer takes the patterns, and a command changes them', () => {
    const sharing = new Sharing();
    const a = sharing.start('a', WITH_PATTERNS, { slots: '0-8191', hasSeeds: false });
    sharing.settle();
    const b = sharing.start('b', RUNNING);
    sharing.settle();
    expect(patternsOf(b)).toBe(BYTES);
    run(b, 'CONFIG SET reliable-pops other');
    sharing.settle();
    expect([a, b].map(patternsOf)).toEqual(['other', 'other']);
  });

  test("a newcomer's patterns reach no running shard", () => {
    const [sharing, a] = Sharing.running();
    const b = sharing.start('b', WITH_PATTERNS);
    sharing.settle();
    expect([a, b].map(patternsOf)).toEqual(['', '']);
  });
});

test('CONFIG SET requirepass and the changed lines of users reach all shards', () => {
  const [sharing, a] = Sharing.running();
  const b = sharing.start('b', RUNNING);
  run(a, 'ACL SETUSER bob on nopass');
  sharing.settle();
  run(a, 'CONFIG SET requirepass new');
  logUserLines(b, { alice: 'on nopass', bob: undefined });
  sharing.settle();
  for (const { machine } of [a, b]) {
    expect(['secret', 'new'].map((password) => machine.users.default.accepts(password))).toEqual([false, true]);
    expect(machine.users.setNames).toEqual(['alice', 'default']);
  }
});
