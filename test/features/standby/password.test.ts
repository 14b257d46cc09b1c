// A standby takes the password that CONFIG SET requirepass gives the default user on its primary, and the users that
// the primary's changed lines give.
import { expect, test } from 'vitest';
import { logUserLines } from '../../server/config/user-edits.ts';
import { Regions } from './regions.ts';

test.each(['', ' maxmemory-samples 9'])('a standby inherits admin-scope, and gets a password with %j', async (more) => {
  const regions = new Regions();
  const [a, b] = [regions.add('a'), regions.add('b', '--admin-scope', 'node')];
  // The standby has a user of its own, or the new password would lock it out.
  a.ask('ACL SETUSER standby on >x ~* &* +@all');
  const dial = regions.dial.bind(regions);
  regions.dial = (address) => {
    const connection = dial(address);
    connection.ask(['AUTH', 'standby', 'x'], () => undefined);
    return connection;
  };
  await regions.becomeStandby(b, a);
  const { machine, server } = b.node;
  expect(server.config.adminScope).toBe('cluster');
  expect(a.ask(`CONFIG SET requirepass second${more}`)).toBe('OK');
  await regions.until('the password', () => machine.users.isDefaultSet);
  expect([machine.users.default.accepts('second'), machine.users.default.accepts('wrong')]).toEqual([true, false]);
  expect(JSON.stringify(b.ask('CONFIG SET requirepass third maxmemory-samples 7'))).toContain('READONLY');
  expect([machine.users.default.accepts('second'), machine.settings['maxmemory-samples']]).toEqual([
    true,
    more === '' ? 5 : 9,
  ]);
});

test("a standby follows the changed lines of its primary's users, and not its own", async () => {
  const regions = new Regions();
  const [a, b] = [regions.add('a'), regions.add('b')];
  a.ask('ACL SETUSER bob on >x');
  await regions.becomeStandby(b, a);
  logUserLines(b.node, { eve: 'on nopass' });
  logUserLines(a.node, { alice: 'on nopass', bob: undefined });
  await regions.until('the users', () => b.node.machine.users.find('alice') !== undefined);
  expect(b.node.machine.users.setNames).toEqual(['alice']);
});

test("a standby gets the times of its primary's changes of users, by which it judges edits after a promotion", async () => {
  const regions = new Regions();
  const [a, b] = [regions.add('a'), regions.add('b')];
  for (const name of ['alice', 'bob']) a.ask(`ACL SETUSER ${name} on >x`);
  await regions.becomeStandby(b, a);
  a.ask('ACL DELUSER alice');
  await regions.until('the deletion', () => b.node.machine.users.find('alice') === undefined);
  const [theirs, ours] = [a, b].map(({ node }) => ['alice', 'bob'].map((one) => node.machine.stamps.find('user', one)));
  expect(theirs).toMatchObject([{ isDeleted: true }, { isDeleted: false }]);
  expect(ours).toEqual(theirs);
});
