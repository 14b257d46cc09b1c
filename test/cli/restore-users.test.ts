// A restore takes the data back in time, but revives no login or right, and keeps none that an intruder may have added.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { init } from '../../src/cli/init.ts';
import { restore } from '../../src/cli/restore.ts';
import { hashOf } from '../../src/commands/acl/user.ts';
import { Users } from '../../src/commands/acl/users.ts';
import { Stamps } from '../../src/commands/stamps.ts';
import { loadParts } from '../../src/engine/machine/parts.ts';
import { readIdentity } from '../../src/log/disk/identity-file.ts';
import { readCatalog, segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { writeClusterRecord } from '../../src/snapshots/archive/cluster-records.ts';
import { encodeSegment } from '../../src/snapshots/format/archive-segments.ts';
import { RestoreFile } from '../../src/snapshots/format/restore-files.ts';
import { decodeSidecar } from '../../src/snapshots/format/sidecar.ts';
import { openDirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { archived } from '../snapshots/archived.ts';
import { LogModel } from '../snapshots/log-model.ts';

let output = '';

beforeEach(() => {
  // The command would lower the priority of all tests of this process.
  vi.spyOn(os, 'setPriority').mockReturnValue(undefined);
  const write = vi.spyOn(process.stdout, 'write').mockImplementation((text) => Boolean((output += String(text))));
  onTestFinished(() => write.mockRestore());
});

const hashed = (text: string): string => text.replace(/(?<= )>(\S+)/g, (_, word: string) => `#${hashOf(word)}`);
const argsOf = (command: string): string[] => hashed(command).split(' ');
const running =
  (...commands: readonly string[]) =>
  (log: LogModel): void => {
    for (const command of commands) log.run(0, argsOf(command));
  };

const FIRST = running(
  'ACL SETUSER default resetpass >first',
  ...['app', 'leaked', 'rotated'].map((name) => `ACL SETUSER ${name} on >${name} ~app:* ~jobs:* +@read +set +del`),
);
const RIGHTS = '~app:* ~jobs:* resetchannels -@all +@read +set +del';

/** Makes a backup with the first users in its first snapshot. A later snapshot follows all rounds but the last, 3. */
async function backup(change: (log: LogModel) => void, changeRound = 3, first = FIRST) {
  const dir = tempDir();
  const [objects, made] = [path.join(dir, 'objects'), path.join(dir, 'new')];
  const { log, store } = await archived(1, await openDirectoryStore(objects), (round, each) => {
    if (round === 0) first(each);
    if (round === changeRound) change(each);
  });
  /** Returns the users of a cluster that is restored to the first snapshot. Arguments with a store replace --store. */
  const restored = async (...more: readonly string[]) => {
    fs.rmSync(made, { recursive: true, force: true });
    output = '';
    const source = more.includes('--object-store') ? [] : ['--store', objects];
    const moment = ['--cluster', 'c', '--at', String(log.published[0]!.index)];
    await restore([...source, ...moment, '--dir', made, '--nodes', '1', ...more]);
    const { fields } = decodeSidecar(fs.readFileSync(path.join(made, 'n1', RestoreFile.sidecar))).state.parts;
    const [users, stamps] = [new Users(), new Stamps()];
    loadParts([users, stamps], { fields });
    const accepted = (name: string, ...passwords: readonly string[]): string[] =>
      passwords.filter((password) => users.find(name)?.accepts(password));
    return { users, stamps, accepted, rulesOf: (name: string) => users.find(name)?.state.text() };
  };
  return { dir, log, store, objects, restored };
}

const INCIDENT = running(
  'ACL SETUSER intruder on >evil ~* +@all',
  'ACL SETUSER app >evil ~* +flushall',
  'ACL SETUSER default >evil',
  'ACL SETUSER brief on nopass',
  'ACL DELUSER leaked brief',
  'ACL SETUSER rotated resetpass >next',
  'ACL SETUSER app resetkeys ~app:* ~secret:* -del',
);

test.each([
  ['a later snapshot', 1],
  ['the archive alone', 3],
])('a restore keeps the revocations that %s has, drops the additions, and lists both', async (_, round) => {
  const { log, restored } = await backup(INCIDENT, round);
  const { users, stamps, accepted, rulesOf } = await restored();
  expect(users.setNames).toEqual(['app', 'default', 'intruder', 'rotated']);
  expect(rulesOf('app')).toBe(hashed('on >app ~app:* resetchannels -@all +@read +set -del'));
  expect(rulesOf('intruder')).toBe('off ~* resetchannels +@all');
  expect(rulesOf('rotated')).toBe(`off ${RIGHTS}`);
  expect(accepted('default', 'first', 'evil')).toEqual(['first']);
  expect(output).toContain(`read up to this entry {"cluster":"c","entry":${log.lastIndex},`);
  for (const change of [
    '"app","change":"1 password added, rights now ~app:* ~secret:*',
    '"brief","change":"created and deleted"',
    '"default","change":"1 password added"',
    '"intruder","change":"created"',
    '"leaked","change":"deleted"',
    '"rotated","change":"1 password removed, 1 password added"',
  ])
    expect(output).toContain(change);
  expect(output).not.toContain(hashOf('evil'));
  // The revocation wins over a shard that has missed it, and the narrowed user loses to a running shard's.
  expect(stamps.find('user', 'leaked')).toEqual(log.machine.stamps.find('user', 'leaked'));
  expect(stamps.find('user', 'rotated')?.timeMs).toBe(log.machine.stamps.find('user', 'rotated')!.timeMs - 1);

  const exact = await restored('--users-of-moment', 'yes');
  expect(exact.users.setNames).toEqual(['app', 'default', 'leaked', 'rotated']);
  expect(['app', 'leaked', 'rotated'].map(exact.rulesOf)).toEqual(
    ['app', 'leaked', 'rotated'].map((name) => hashed(`on >${name} ${RIGHTS}`)),
  );
  expect(output).toContain('"leaked","change":"deleted"');
});

test('a restore keeps the deletions of ACL LOAD, a transaction, another shard and a primary', async () => {
  const names = ['exec', 'shard', 'step', 'late', 'stays'];
  const first = running(...[...names, 'load'].map((name) => `ACL SETUSER ${name} on nopass +@all`));
  const revoke = (log: LogModel): void => {
    const { stamps, users } = log.machine;
    log.run(0, ['ACL', 'LOAD', ...names.map((name) => `user ${name} on nopass +@all`)]);
    log.exec([['SET', 'k', 'v'], argsOf('ACL DELUSER exec')]);
    const { timeMs } = stamps.find('user', 'shard')!;
    log.run(0, ['HOLDFAST', 'SHARDTAKE', 'user', 'shard', timeMs, timeMs + 5], 0);
    log.exec([['HOLDFAST', 'STEP', 'USERS', 'SOME', 'step', '']], 0);
    // A deleted user's command may still be on its way.
    const { number } = users.find('late')!;
    running('ACL DELUSER late')(log);
    log.run(0, argsOf('ACL SETUSER late on nopass +@all'), 1, number);
  };
  const { log, restored } = await backup(revoke, 3, first);
  expect([log.machine.users.setNames, (await restored()).users.setNames]).toEqual([['stays'], ['stays']]);
});

test.each([
  ['the log', FIRST],
  ["the nodes' files alone", running()],
])('a requirepass from %s stays revoked, and the new one works only if the operator has it', async (_, first) => {
  const { dir, objects, restored } = await backup((log) => log.set([], hashOf('second')), 3, first);
  const acceptedWith = async (...more: readonly string[]): Promise<string[]> => {
    const { users, accepted } = await restored(...more);
    users.ownPassword = hashOf('first');
    return accepted('default', 'first', 'second', 'any');
  };
  expect(await acceptedWith('--object-store', objects, '--requirepass', 'first')).toEqual([]);
  expect(output).toContain('holdfast rescue');
  expect(await acceptedWith()).toEqual([]);
  expect(output).toContain('holdfast rescue');
  expect(await acceptedWith('--object-store', objects, '--requirepass', 'second')).toEqual(['second']);
  fs.writeFileSync(path.join(dir, 'password'), 'second\n');
  expect(await acceptedWith('--password-file', path.join(dir, 'password'))).toEqual(['second']);
  expect(output).not.toContain('holdfast rescue');
  // Until it has loaded the users, a node must not trust its own file.
  const node = path.join(dir, 'new', 'n1');
  init(undefined, ['--dir', node, '--node-id', 'n1', '--port', '7001'], false);
  expect(readIdentity(node).bootstrap['guardsDefault']).toBe(true);
});

test('a user gets no password, and no nopass, that was set after the moment', async () => {
  const later = ['default >evil', 'open >evil', 'made on nopass'].map((rules) => `ACL SETUSER ${rules}`);
  const first = running('ACL SETUSER default nopass', 'ACL SETUSER open on nopass');
  const { accepted, rulesOf } = await (await backup(running(...later), 3, first)).restored();
  expect(accepted('default', 'evil', 'any')).toEqual([]);
  expect(['open', 'made'].map(rulesOf)).toEqual(['off resetchannels -@all', 'off resetchannels -@all']);
});

test('files cannot seed a user again that was created and deleted after the moment', async () => {
  const { restored } = await backup(running('ACL SETUSER leaked on >leaked', 'ACL DELUSER leaked'), 3, running());
  expect((await restored()).users.isSet).toBe(true);
});

test('a restore reads past damage, also the revocation by a user that the gap has created', async () => {
  const { log, store, objects, restored } = await backup(
    (each) => {
      const { number } = each.machine.users.find('admin')!;
      each.run(0, argsOf('ACL DELUSER leaked'), 1, number);
    },
    3,
    (each) => {
      FIRST(each);
      each.listeners.push(() => {
        if (each.published.length === 2 && each.machine.users.find('admin') === undefined)
          running('ACL SETUSER admin on nopass ~* +@all')(each);
      });
    },
  );
  const { segments, snapshots } = await readCatalog(store, 'c');
  for (const { folder } of snapshots.slice(1)) fs.writeFileSync(path.join(objects, folder, 'state'), 'damaged');
  const lost = segments.filter(
    ({ firstIndex, lastIndex }) => lastIndex >= snapshots[1]!.index && firstIndex < snapshots[2]!.index - 5,
  );
  for (const { key } of lost) fs.writeFileSync(path.join(objects, key), 'x');
  expect((await restored()).users.setNames).toEqual(['app', 'default', 'rotated']);
  expect(output).toContain(`"entry":${log.lastIndex},`);
  expect(output).toContain(`"unread":"${lost[0]!.firstIndex} to ${lost.at(-1)!.lastIndex}"`);
});

test('a user whose rules have the greatest length does not end a restore', async () => {
  const rules = (pattern: string): string => `on ~${pattern} resetchannels -@all`;
  const { log, restored } = await backup(running(`ACL SETUSER big ${rules('k'.repeat(65_536 - rules('').length))}`));
  expect(log.machine.users.find('big')?.rulesBytes).toBe(65_536);
  expect((await restored()).rulesOf('big')).toBe('off resetchannels -@all');
});

test("a restore keeps a successor's revocations", async () => {
  const { store, restored } = await backup(() => {});
  const log = new LogModel(new Prng(1));
  running('ACL DELUSER leaked')(log);
  await store.put(segmentKey('d', 1, log.lastIndex), encodeSegment('d', log.entries));
  await writeClusterRecord(store, { clusterId: 'd', name: '', shard: '', predecessor: 'c' });
  expect((await restored()).users.setNames).toEqual(['app', 'default', 'rotated']);
});
