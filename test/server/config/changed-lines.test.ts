// A line that an operator changes takes effect at the node's next start, once, and never over a newer change.
import { expect, test } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { REPLICATED_SETTING_NAMES, type ReplicatedSettingName } from '../../../src/base/replicated-settings.ts';
import { Machine } from '../../../src/engine/machine/machine.ts';
import { itemNames, itemText } from '../../../src/features/shards/machine/common-items.ts';
import { directive } from '../../../src/server/config/directives.ts';
import { FILE, ignore, Members, NOTE } from './line-members.ts';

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

test.each<[string, (members: Members) => unknown]>([
  ['gets that line', (members) => members.restart(1, 'maxmemory 300')],
  ['rewrites its file', (members) => members.rewrite(1)],
  ['sees a CONFIG SET', (members) => members.set('maxmemory', '7')],
])('a new value counts on a node that has missed an edit, and the others alert until each %s', (_, end) => {
  const members = new Members('maxmemory 100');
  members.restart(3, '');
  members.restart(1, 'maxmemory 200');
  members.restart(2);
  members.restart(2, 'maxmemory 300');
  expect([members.maxmemory, members.alerts]).toEqual([300, [expect.stringMatching(/of n1 .* is 300, not 200$/)]]);
  end(members);
  expect(members.alerts).toEqual([]);
});

test.each([
  [[200, 300], [200]],
  [[200, 100], [200]],
  [
    [200, 300, 200, 400],
    [200, 300, 200, 400],
  ],
])('after the edits %j, a node that gets %j late changes nothing', (edits, late) => {
  const members = new Members('maxmemory 100');
  for (const value of edits) for (const id of [1, 2]) members.restart(id, `maxmemory ${value}`);
  members.set('maxmemory', '7');
  members.restart(3);
  for (const value of late) {
    members.restart(3, `maxmemory ${value}`);
    expect([members.maxmemory, members.alerts]).toEqual([7, [expect.stringMatching(`of n3 .* is 7, not ${value}$`)]]);
  }
});

test('a node that is behind more edits than the log remembers does not override quietly', () => {
  const members = new Members('maxmemory 100');
  for (let value = 200; value < 240; value++) members.restart(1, `maxmemory ${value}`);
  expect(itemText(members.node(1).machine, 'line', 'setting maxmemory')!.split(' ')).toHaveLength(32);
  members.restart(3);
  members.restart(3, 'maxmemory 200');
  expect(members.alerts).toContainEqual(expect.stringMatching(/of n1 .* is 200, not 239$/));
});

test('nodes with new data directories can return to an earlier value', () => {
  const members = new Members('maxmemory 100');
  for (const value of [200, 300, 200]) for (const id of [1, 2, 3]) members.restart(id, `maxmemory ${value}`);
  members.clusterId = 'restored';
  for (const id of [1, 2, 3]) members.restart(id);
  for (const id of [1, 2, 3]) members.restart(id, 'maxmemory 300');
  expect([members.maxmemory, members.alerts]).toEqual([300, []]);
});

test('a node whose line came before the same edit counted has had that edit', () => {
  const members = new Members('maxmemory 100');
  members.restart(1, 'maxmemory 200');
  for (const id of [3, 2, 1]) members.restart(id, 'maxmemory 300');
  expect([members.maxmemory, members.alerts]).toEqual([300, []]);
  members.restart(3, 'maxmemory 200');
  expect(members.maxmemory).toBe(200);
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

test('a CONFIG SET after the start wins, although the line is logged only after a crash', () => {
  const members = new Members('maxmemory 100');
  members.start(1, 'maxmemory 200');
  members.lead(1);
  members.set('maxmemory', '7');
  members.restart(1);
  expect([members.maxmemory, members.alerts.length]).toEqual([7, 1]);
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

/** Gives one shard the items of a kind that are later in the other. */
function takeLater(taker: Members, giver: Members, kind: 'line' | 'setting'): void {
  const { machine } = giver.node(3);
  for (const name of itemNames(machine, kind)) {
    const [ownMs = 0, timeMs = 0] = [taker, giver].map((one) => one.node(3).machine.stamps.find(kind, name)?.timeMs);
    if (timeMs > ownMs) taker.run('HOLDFAST', 'SHARDTAKE', kind, name, ownMs, timeMs, itemText(machine, kind, name)!);
  }
}

test.each([
  [true, 7, 1],
  [false, 200, 0],
])('the edit of a shard that is cut off; the others have a change that it lacks: %s', (hasChange, value, alerts) => {
  const [a, b] = [new Members('maxmemory 100'), new Members('maxmemory 100')];
  if (hasChange) {
    a.restart(1, 'maxmemory 200');
    a.set('maxmemory', '7');
  }
  b.pass(60_000);
  b.lacksSharedItems = true;
  b.restart(1, 'maxmemory 200');
  b.pass(5000);
  b.commit(1);
  expect([b.maxmemory, b.alerts]).toEqual([200, []]);
  for (const kind of ['line', 'setting'] as const) {
    takeLater(a, b, kind);
    takeLater(b, a, kind);
  }
  b.lacksSharedItems = false;
  b.pass(1000);
  expect([a.maxmemory, b.maxmemory, b.alerts.length]).toEqual([value, value, alerts]);
});

test("a node waits for the other shards' changes, and is late after an edit there", () => {
  const [a, b] = [new Members('maxmemory 100'), new Members('maxmemory 100')];
  a.restart(1, 'maxmemory 200');
  b.lacksSharedItems = true;
  b.restart(1, 'maxmemory 200');
  takeLater(b, a, 'line');
  expect(b.node(1).forwards).toEqual([]);
  b.pass(5000);
  b.commit(1);
  expect([b.maxmemory, b.alerts.length]).toEqual([100, 1]);
  b.lacksSharedItems = false;
  b.restart(2);
  b.restart(2, 'maxmemory 200');
  expect([b.maxmemory, b.alerts.length]).toEqual([100, 2]);
});

test('a snapshot keeps the edits of each line', () => {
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
