// A restore that was not given the present password leaves the default user none, and advises another restore.
import { expect, test, vi } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { hashOf } from '../../src/commands/acl/user.ts';
import type { Machine } from '../../src/engine/machine/machine.ts';
import { KeylessMachine } from '../../src/snapshots/restore/keyless-machine.ts';
import { putUsers, restoredUsers } from '../../src/snapshots/restore/restored-users.ts';
import { LogModel, silentLogger } from './log-model.ts';

const PASSWORDS = ['first', 'second', 'evil'];

function history() {
  const log = new LogModel(new Prng(1));
  const setPasswords = (...passwords: readonly string[]): Machine => {
    log.timeMs += 1000;
    log.run(0, ['ACL', 'SETUSER', 'default', 'resetpass', ...passwords.map((password) => `#${hashOf(password)}`)]);
    return KeylessMachine.after(log.machine).machine;
  };
  return { moment: setPasswords('first'), end: setPasswords('second', 'evil'), setPasswords };
}

function restored(moment: Machine, ends: readonly Machine[], requirepass: string, shards: readonly Machine[] = []) {
  const { machine } = KeylessMachine.after(moment);
  const wish = { hasUsersOfMoment: false, logins: { requirepass: hashOf(requirepass), others: [] }, timeText: String };
  const warn = vi.fn<(fields: object, message: string) => void>();
  putUsers(machine, restoredUsers(moment, { ends, shards }, wish, { ...silentLogger, warn }));
  const accepted = PASSWORDS.filter((password) => machine.users.default.accepts(password));
  return { machine, accepted, isWarned: warn.mock.calls.some(([, message]) => message.includes('gets no password')) };
}

test('the present password works after earlier restores that lacked it', () => {
  const { moment, end } = history();
  const ends = [end];
  for (let tries = 0; tries < 2; tries++) {
    const { machine, ...outcome } = restored(moment, ends, 'first');
    expect(outcome).toEqual({ accepted: [], isWarned: true });
    ends.push(machine);
  }
  expect(restored(moment, ends, 'second')).toMatchObject({ accepted: ['second'], isWarned: false });
});

test("a password that an earlier restore has dropped stays so, unless it is the operator's", () => {
  const { moment, end } = history();
  const { machine } = restored(moment, [end], 'first');
  expect(restored(end, [end, machine], 'second').accepted).toEqual(['second']);
});

test('a password that the successor has revoked itself stays revoked', () => {
  const { moment, end, setPasswords } = history();
  expect(restored(moment, [end, setPasswords()], 'second').accepted).toEqual([]);
});

test("another shard's version counts only if it is later, and that shard's result wins when they meet", () => {
  const { moment, end } = history();
  expect(restored(end, [end], 'first', [moment]).accepted).toEqual(['second', 'evil']);
  const [behind, ahead] = [restored(moment, [moment], 'second', [moment, end]), restored(moment, [end], 'second')];
  expect(behind.accepted).toEqual(['second']);
  const [behindMs, aheadMs] = [behind, ahead].map(({ machine }) => machine.stamps.find('user', 'default')!.timeMs);
  expect(behindMs).toBeLessThan(aheadMs!);
});
