// A line that an operator changes takes effect at the node's next start, once, and never over a newer change.
import { expect, test } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { REPLICATED_SETTING_NAMES, type ReplicatedSettingName } from '../../../src/base/replicated-settings.ts';
import { makeBootstrapEntry } from '../../../src/engine/machine/bootstrap.ts';
import { Machine } from '../../../src/engine/machine/machine.ts';
import { RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { itemNames, itemText } from '../../../src/features/shards/machine/common-items.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { ChangedLines } from '../../../src/server/config/changed-lines.ts';
import { directive } from '../../../src/server/config/directives.ts';
import { SERVICES } from '../../lib/features.ts';
import { BOOT, ManualNode } from '../manual-node.ts';
import { MemoryFiles } from '../memory-files.ts';

const FILE = '/h.conf';
const NOTE = '/data/lines.json';
const STEP_MS = 100;
const ignore = (): void => undefined;

/** Three followers of one log, which commits what they forward when the test says so. */
class Members {
  readonly files = [1, 2, 3].map(() => new MemoryFiles());
  readonly warnings: string[] = [];
  clusterId = 'c';
  version: number;
  lacksSharedItems = false;
  isRestored = false;
  readonly #running = new Map<number, ManualNode>();
  readonly #log: Uint8Array[];
  #passedMs = 0;
  #counter = BOOT;

  constructor(lines: string, version = MACHINE_VERSION) {
    this.version = version;
    this.edit(1, lines);
    const { config } = this.#make(1).server.options;
    const settings = REPLICATED_SETTING_NAMES.map((name) => [name, config.seed()[name]] as const);
    this.#log = [makeBootstrapEntry({ databases: 16, hashKey: new Uint8Array(16), settings }, 1, version)];
    for (const id of [1, 2, 3]) this.restart(id, lines);
  }

  node = (id: number): ManualNode => this.#running.get(id)!;
  filesOf = (id: number): MemoryFiles => this.files[id - 1]!;

  get maxmemory(): number {
    return this.node(3).machine.settings.maxmemory;
  }

  get entries(): number {
    return this.#log.length;
  }

  get alerts(): string[] {
    const services = [...this.#running.values()].flatMap(({ server }) => server.services);
    const all = services.flatMap((service) => (service instanceof ChangedLines ? service.ownAlerts() : []));
    return all.map(({ text }) => text).sort();
  }

  edit(id: number, lines: string): void {
    this.filesOf(id).contents.set(FILE, `dir /data\nnode-id n${id}\n${lines}\n`);
  }

  #make(id: number, ...flags: string[]): ManualNode {
    const warn = (_: object, text: string): void => void this.warnings.push(text);
    Object.assign(ManualNode, { files: this.filesOf(id), file: FILE, boot: ++this.#counter });
    ManualNode.serverOptions = {
      nodeId: id,
      clusterId: this.clusterId,
      entropy: { uint32: () => ++this.#counter },
      logger: { debug: ignore, info: ignore, warn, error: warn },
      services: [
        ...SERVICES,
        () => ({ lacksSharedItems: () => this.lacksSharedItems }),
        (server) => new ChangedLines(server, this.isRestored),
      ],
    };
    const node = new ManualNode(...flags);
    Object.assign(ManualNode, { files: undefined, file: undefined, boot: BOOT, serverOptions: {} });
    node.clock.wallErrorMs = this.#passedMs;
    return node;
  }

  /** Replaces a member's process by one that has replayed the log, and has no leader yet. */
  start(id: number, lines?: string, ...flags: string[]): void {
    this.#running.delete(id);
    this.pass(STEP_MS);
    if (lines !== undefined) this.edit(id, lines);
    const node = this.#make(id, ...flags);
    node.state('follower', 0, 1);
    for (const entry of this.#log) node.commitOther(entry.slice());
    this.#running.set(id, node);
  }

  lead(id: number): void {
    this.node(id).state('follower', (id % 3) + 1, 1);
  }

  restart(id: number, lines?: string, ...flags: string[]): void {
    this.start(id, lines, ...flags);
    this.lead(id);
    this.commit(id);
  }

  pass(ms: number): void {
    this.#passedMs += ms;
    for (const node of this.#running.values()) node.clock.pass(ms);
  }

  /** Commits what a member has forwarded. With `crashes`, that member never learns of it. */
  commit(id: number, crashes = false): void {
    this.pass(STEP_MS);
    const node = this.node(id);
    if (crashes) this.#running.delete(id);
    for (const forward of node.forwards) {
      node.outbox.splice(node.outbox.indexOf(forward), 1);
      this.append(makeEntry(EntryKind.commands, this.version, forward.count, node.clock.wallMs(), forward.records));
    }
    this.pass(STEP_MS);
  }

  append(entry: Uint8Array): void {
    this.#log.push(entry);
    for (const node of this.#running.values()) node.commitOther(entry.slice());
  }

  set(name: string, value: string): void {
    this.node(3).server.config.set([[name, value]], (error) => expect(error).toBeUndefined());
    this.commit(3);
  }

  /** Logs a command of a node itself. */
  run(...args: readonly (string | number)[]): void {
    const bytes = commandFrame(args);
    this.node(3).engine.submitInternal(RecordKind.command, 0, (builder) => builder.put(bytes, 0, bytes.length), ignore);
    this.commit(3);
  }

  rewrite = (id: number): string | undefined => this.node(id).server.config.rewrite();
}

test('a rolling restart with the same edit changes the setting once, and so does the next', () => {
  const members = new Members('maxmemory 100');
  for (const value of [200, 300]) {
    for (const id of value === 200 ? [1, 2, 3] : [3, 2, 1]) {
      members.restart(id, `maxmemory ${value}`);
      expect([members.maxmemory, members.alerts]).toEqual([value, []]);
    }
  }
  members.set('maxmemory', '7');
  expect([members.alerts, members.warnings]).toEqual([[], []]);
});

/** Returns a line's value that differs from the setting's default. */
function otherValue(name: ReplicatedSettingName): string {
  if (name === 'memcached-database') return '3';
  const { defaultValue, format, parse, expected } = directive(name);
  const usual = format(defaultValue);
  const keywords = /^one of (.*)/.exec(expected)?.[1]!.split(', ') ?? [];
  const candidates = [...keywords, String(Number(usual) + 1), 'yes', 'no', 'KEA'];
  return candidates.find((text) => text !== usual && text !== 'NaN' && parse([text], undefined).ok)!;
}

test('an added line takes effect for every replicated setting', () => {
  const members = new Members('');
  members.restart(1, REPLICATED_SETTING_NAMES.map((name) => `${name} ${otherValue(name)}`).join('\n'));
  const { settings, stamps } = members.node(2).machine;
  expect(REPLICATED_SETTING_NAMES.filter((name) => stamps.find('setting', name) === undefined)).toEqual([]);
  expect(members.node(1).server.options.config.givenSettings).toEqual(
    REPLICATED_SETTING_NAMES.map((name) => [name, settings[name]]),
  );
});

test('variables and flags count as lines', () => {
  const members = new Members('maxmemory 100');
  members.filesOf(1).variables = { HOLDFAST_MAXMEMORY: '200' };
  members.restart(1);
  expect(members.maxmemory).toBe(200);
  members.restart(1, undefined, '--maxmemory', '300');
  expect(members.maxmemory).toBe(300);
});

test('an unchanged, respelled, moved or removed line logs nothing', () => {
  const members = new Members('maxmemory 1kb');
  members.set('maxmemory', '7');
  const { entries } = members;
  members.restart(1);
  members.restart(1, 'MAXMEMORY 1024');
  members.restart(1, '', '--maxmemory', '1kb');
  members.restart(1, '');
  expect([members.maxmemory, members.entries, members.alerts]).toEqual([7, entries, []]);
  members.restart(1, 'maxmemory 0');
  expect(members.maxmemory).toBe(0);
});

test.each<[string, (members: Members) => unknown]>([
  ['without a note', (members) => members.filesOf(1).contents.delete(NOTE)],
  ['with a damaged note', (members) => members.filesOf(1).contents.set(NOTE, '{"cluster":"c"}')],
  ['after a restore', (members) => (members.clusterId = 'restored')],
])('a start %s changes nothing, and the next edit does', (_, prepare) => {
  const members = new Members('maxmemory 100');
  prepare(members);
  members.restart(1, 'maxmemory 200');
  expect([members.maxmemory, members.alerts]).toEqual([100, []]);
  members.restart(1, 'maxmemory 300');
  expect(members.maxmemory).toBe(300);
});

test.each([
  ['snapshot-retention', '3600', '7200', '7200'],
  ['snapshot-retention', '3600', '0', '0'],
  ['snapshot-retention', '7200', '3600', '7200'],
  ['snapshot-retention', '0', '3600', '0'],
  ['backup-encryption', 'no', 'yes', 'yes'],
  ['backup-encryption', 'yes', 'no', 'yes'],
  ['maxmemory', '100', '200', '100'],
])('after a restore of %s %s, a line with %s leaves %s', (name, restored, line, inForce) => {
  const members = new Members(`${name} ${restored}`);
  const valueOf = (): string | undefined => members.node(3).server.config.get([name])[0]?.[1];
  members.clusterId = 'restored';
  members.restart(2, `${name} ${line}`);
  expect(valueOf()).toBe(restored);
  members.isRestored = true;
  members.restart(1, `${name} ${line}`);
  expect([valueOf(), members.alerts]).toEqual([inForce, []]);
  members.set(name, restored);
  members.restart(1);
  expect(valueOf()).toBe(restored);
});

test('a line of a setting that the note could not have is no edit', () => {
  const members = new Members('');
  const files = members.filesOf(1);
  files.contents.set(NOTE, JSON.stringify({ ...(JSON.parse(files.textOf(NOTE)) as object), version: 1 }));
  members.restart(1, 'maxmemory 200');
  expect(members.maxmemory).toBe(0);
});

test('nothing is noted or logged until the upgrade is finished', () => {
  const members = new Members('maxmemory 100', MACHINE_VERSION_FLOOR);
  members.restart(1, 'maxmemory 200');
  expect([members.entries, members.filesOf(1).contents.has(NOTE)]).toEqual([1, false]);
  members.version = MACHINE_VERSION;
  members.set('maxmemory-samples', '6');
  members.restart(1);
  expect(members.maxmemory).toBe(100);
  members.restart(2, 'maxmemory 300');
  expect(members.maxmemory).toBe(300);
});

test('a late node overrides no newer CONFIG SET, and alerts until the values agree', () => {
  const members = new Members('maxmemory 100\nmaxmemory-samples 5');
  members.restart(1, 'maxmemory 200');
  members.set('maxmemory', '7');
  members.restart(2, 'maxmemory 200\nmaxmemory-samples 9');
  const alerts = [expect.stringMatching(/line of n2 has no effect.*: maxmemory is 7, not 200$/)];
  expect([members.maxmemory, members.alerts]).toEqual([7, alerts]);
  expect(members.node(3).machine.settings['maxmemory-samples']).toBe(9);
  members.restart(2);
  expect([members.maxmemory, members.alerts]).toEqual([7, alerts]);
  members.set('maxmemory', '200');
  members.set('maxmemory', '8');
  expect(members.alerts).toEqual([]);
  members.restart(2, 'maxmemory 300');
  expect(members.maxmemory).toBe(300);
});

test("a line that only repeats the cluster's value makes the other nodes late too", () => {
  const members = new Members('maxmemory 100');
  members.set('maxmemory', '200');
  members.restart(1, 'maxmemory 200');
  members.set('maxmemory', '7');
  members.restart(2, 'maxmemory 200');
  expect(members.maxmemory).toBe(7);
});

test("a node that has started since the other member's edit is not late", () => {
  const members = new Members('maxmemory 100');
  members.restart(1, 'maxmemory 200');
  members.restart(2);
  members.restart(2, 'maxmemory 300');
  expect(members.maxmemory).toBe(300);
});

test('an edit that only repeats the last one is late, whenever its node has started', () => {
  const members = new Members('maxmemory 100');
  for (const id of [1, 2]) members.restart(id, 'maxmemory 200');
  members.restart(3);
  members.set('maxmemory', '7');
  members.restart(3, 'maxmemory 200');
  expect([members.maxmemory, members.alerts]).toEqual([7, [expect.stringMatching(/of n3 .* is 7, not 200$/)]]);
  for (const value of [300, 200]) {
    for (const id of [3, 2, 1]) members.restart(id, `maxmemory ${value}`);
    expect([members.maxmemory, members.alerts]).toEqual([value, []]);
  }
});

test.each<[string, (members: Members) => unknown]>([
  ['rewritten', (members) => members.rewrite(2)],
  ['removed', (members) => members.restart(2, '')],
])('a node that has had the last edit can make it again, after its line was %s', (_, leave) => {
  const members = new Members('maxmemory 100');
  for (const id of [1, 2, 3]) members.restart(id, 'maxmemory 200');
  members.set('maxmemory', '7');
  leave(members);
  members.restart(2, 'maxmemory 200');
  expect([members.maxmemory, members.alerts]).toEqual([200, []]);
});

test("after a restore, a longer retention counts although it repeats the line's last edit", () => {
  const members = new Members('');
  members.restart(2, 'snapshot-retention 0');
  members.set('snapshot-retention', '7200');
  Object.assign(members, { clusterId: 'restored', isRestored: true });
  members.restart(1, 'snapshot-retention 0');
  expect(members.node(3).machine.settings['snapshot-retention']).toBe(0);
});

test('after all have started together with an edit, any one can make the next', () => {
  const members = new Members('maxmemory 100');
  for (const id of [1, 2, 3]) members.start(id, 'maxmemory 200');
  for (const id of [1, 2, 3]) members.lead(id);
  for (const id of [1, 2, 3]) members.commit(id);
  expect([members.maxmemory, members.alerts]).toEqual([200, []]);
  members.restart(2, 'maxmemory 300');
  expect(members.maxmemory).toBe(300);
});

test('a CONFIG SET after the start wins, although the line is logged later', () => {
  const members = new Members('maxmemory 100');
  members.start(1, 'maxmemory 200');
  members.set('maxmemory', '7');
  members.lead(1);
  members.commit(1);
  members.restart(2, 'maxmemory 200');
  expect([members.maxmemory, members.alerts.length]).toEqual([7, 2]);
});

const CRASHES: Readonly<Record<string, (members: Members) => void>> = {
  'before it has a leader': ignore,
  'before its record is in the log': (members) => members.lead(1),
  'before it learns that its record is applied': (members) => {
    members.lead(1);
    members.commit(1, true);
  },
};

test.each(Object.entries(CRASHES))('no edit is lost if the node crashes %s', (_, crash) => {
  for (const next of [200, 300, 100]) {
    const members = new Members('maxmemory 100');
    members.start(1, 'maxmemory 200');
    crash(members);
    members.restart(1, `maxmemory ${next}`);
    expect([members.maxmemory, members.alerts]).toEqual([next, []]);
  }
});

test.each<[string, (members: Members) => void]>([
  ['crashes before it notes that', CRASHES['before it learns that its record is applied']!],
  [
    'has a full disk',
    (members) => {
      members.filesOf(1).failReplace = 'ENOSPC';
      members.lead(1);
      members.commit(1);
    },
  ],
])('an edit that was applied does not count again if the node %s', (_, fault) => {
  const members = new Members('maxmemory 100');
  members.start(1, 'maxmemory 200');
  fault(members);
  expect(members.maxmemory).toBe(200);
  members.set('maxmemory', '7');
  members.restart(1, 'maxmemory 200\nmaxmemory-samples 9');
  expect(members.node(3).machine.settings).toMatchObject({ maxmemory: 7, 'maxmemory-samples': 9 });
});

test('a note that could not be saved is saved later', () => {
  const members = new Members('maxmemory 100');
  const files = members.filesOf(1);
  files.failReplace = 'ENOSPC';
  members.restart(1, 'maxmemory 200');
  files.failReplace = undefined;
  members.pass(5000);
  expect(members.warnings).toEqual([expect.stringContaining('cannot be saved')]);
  members.restart(1, 'maxmemory 100');
  expect(members.maxmemory).toBe(100);
});

test('a record that gets no answer is sent again, and counts once', () => {
  const members = new Members('maxmemory 100');
  members.start(1, 'maxmemory 200');
  members.lead(1);
  const { lineKeeper } = members.node(1).server.options.config;
  expect([lineKeeper?.isLogging, members.rewrite(1)]).toEqual([true, expect.stringContaining('not in the log yet')]);
  members.node(1).engine.giveUpWrites('CLUSTERDOWN');
  members.commit(1);
  expect([members.maxmemory, lineKeeper?.isLogging]).toEqual([200, false]);
  members.set('maxmemory', '7');
  const { entries } = members;
  members.pass(2000);
  members.commit(1);
  expect([members.maxmemory, members.entries]).toEqual([7, entries + 1]);
});

test.each([
  ['a pause', ['CUTOVER BEGIN one 60000']],
  ['a cut-over', ['CUTOVER BEGIN one 60000', 'CUTOVER FINISH one new:6379']],
])('an edit takes effect in spite of %s', (_, orders) => {
  const members = new Members('maxmemory 100');
  for (const order of orders) members.run('HOLDFAST', ...order.split(' '));
  const { pause, role } = members.node(3).machine;
  expect(pause.present ?? role.writeRefusal).toBeDefined();
  members.restart(1, 'maxmemory 200');
  expect([members.maxmemory, members.alerts, members.warnings]).toEqual([200, [], []]);
});

test.each([false, true])('an edit that is refused takes effect later; with a restart in between: %s', (restarts) => {
  const members = new Members('maxmemory 100');
  members.start(1, 'maxmemory 200');
  members.lead(1);
  const node = members.node(1);
  for (let left = 3; left > 0; left--) {
    node.engine.giveUpWrites('CLUSTERDOWN');
    node.outbox.length = 0;
    members.pass(2100);
  }
  expect([members.maxmemory, members.warnings[0]]).toEqual([100, expect.stringContaining('will retry')]);
  if (restarts) members.restart(1);
  else members.commit(1);
  expect([members.maxmemory, members.alerts]).toEqual([200, []]);
});

test.each([0, 1, 2, 3])('CONFIG REWRITE is no edit, with a crash after %i of its writes', (writes) => {
  const members = new Members('maxmemory 100');
  members.set('maxmemory', '200');
  members.set('maxmemory-samples', '9');
  const files = members.filesOf(1);
  const replace = files.replace.bind(files);
  let left = writes;
  files.replace = (path, bytes) => void (left-- > 0 && replace(path, bytes));
  members.rewrite(1);
  files.replace = replace;
  expect(files.textOf(FILE).includes('maxmemory 200')).toBe(writes >= 2);
  members.set('maxmemory', '7');
  const { entries } = members;
  members.restart(1);
  expect([members.maxmemory, members.entries]).toEqual([7, entries]);
});

test('after CONFIG REWRITE the former line is an edit, and a flag is none', () => {
  const members = new Members('maxmemory 100');
  members.restart(1, undefined, '--maxmemory-samples', '6');
  members.set('maxmemory', '200');
  members.set('maxmemory-samples', '9');
  expect(members.rewrite(1)).toBeUndefined();
  members.restart(1, 'maxmemory 100', '--maxmemory-samples', '6');
  expect(members.node(3).machine.settings).toMatchObject({ maxmemory: 100, 'maxmemory-samples': 9 });
});

test('a CONFIG REWRITE that cannot write the file leaves the note as it was', () => {
  const members = new Members('maxmemory 100');
  members.set('maxmemory', '200');
  const files = members.filesOf(1);
  const replace = files.replace.bind(files);
  files.replace = (path, bytes) => (path === FILE ? expect.unreachable('EROFS') : replace(path, bytes));
  expect(members.rewrite(1)).toContain('EROFS');
  members.set('maxmemory', '7');
  members.restart(1, 'maxmemory 200');
  expect(members.maxmemory).toBe(200);
});

test('CONFIG REWRITE ends the alert of a late node', () => {
  const members = new Members('maxmemory 100');
  members.restart(1, 'maxmemory 200');
  members.restart(2, 'maxmemory 300');
  expect([members.alerts.length, members.rewrite(2), members.alerts]).toEqual([1, undefined, []]);
});

test("a standby's lines change nothing but its own backup, also after its promotion", () => {
  const members = new Members('maxmemory 100');
  const setRefusal = (text: string | undefined): void => {
    for (const id of [1, 2, 3])
      Object.defineProperty(members.node(id).machine.role, 'settingsRefusal', { value: text, configurable: true });
  };
  members.start(1, 'maxmemory 200\nsnapshot-retention 0');
  setRefusal('READONLY');
  members.lead(1);
  members.commit(1);
  expect([members.maxmemory, members.alerts]).toEqual([100, []]);
  expect(members.node(3).machine.settings['snapshot-retention']).toBe(0);
  setRefusal(undefined);
  const { entries } = members;
  members.restart(1);
  expect([members.maxmemory, members.entries]).toEqual([100, entries]);
});

test("a node waits for the other shards' changes, and is late after an edit there", () => {
  const [a, b] = [new Members('maxmemory 100'), new Members('maxmemory 100')];
  a.restart(1, 'maxmemory 200');
  b.lacksSharedItems = true;
  b.restart(1, 'maxmemory 200');
  const { machine } = a.node(1);
  for (const name of itemNames(machine, 'line'))
    b.run(
      'HOLDFAST',
      'SHARDTAKE',
      'line',
      name,
      0,
      machine.stamps.find('line', name)!.timeMs,
      itemText(machine, 'line', name)!,
    );
  expect(b.node(1).forwards).toEqual([]);
  b.pass(5000);
  b.commit(1);
  expect([b.maxmemory, b.alerts.length]).toEqual([100, 1]);
  b.lacksSharedItems = false;
  b.restart(2);
  b.restart(2, 'maxmemory 200');
  expect([b.maxmemory, b.alerts.length]).toEqual([100, 2]);
});

test('a snapshot keeps the last edit of each line', () => {
  const members = new Members('maxmemory 100');
  members.restart(1, 'maxmemory 200');
  const { machine } = members.node(2);
  const copy = new Machine(machine.definition, { handlerThrew: ignore, diverged: ignore }, () => 0);
  const state = machine.snapshotState();
  copy.restore({
    ...state,
    parts: { fields: JSON.parse(JSON.stringify(state.parts.fields)) as Record<string, unknown> },
  });
  expect(copy.stamps.find('line', 'setting maxmemory')).toEqual(machine.stamps.find('line', 'setting maxmemory'));
  expect(copy.stamps.digestText).toContain(itemText(machine, 'line', 'setting maxmemory'));
});
