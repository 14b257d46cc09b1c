// Databases in ACL rules: beside Valkey 9.1, and what only a replicated server has to get right.
import { expect, test } from 'vitest';
import { VALKEY_9 } from '../../../scripts/newer-servers.mjs';
import { Prng } from '../../../src/base/prng.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { readUserFile } from '../../../src/server/config/user-lines.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { besideNewer, expectSame } from '../beside-redis.ts';
import { Client, onBothRoles, replyTo, STEPS } from './both-roles.ts';
import { type Command, WAYS } from './compare.ts';

const REFUSED = '-NOPERM No permissions to access database\r\n';
const EVERYTHING = ['on', 'nopass', '~*', '&*', '+@all'];
const RULES = [
  ...['alldbs', 'resetdbs', 'db=0', 'db=1', 'DB=2,0', 'db=1,1,3', 'db=0,1,2,3', 'db=9,0', 'db=+1,02', 'db=-0'],
  ...['(db=2 ~* +@all)', '(resetdbs +@all)', 'clearselectors', 'clearselectors'],
  ...['db=', 'db=1,', 'db=,1', 'db=x', 'db=-1', 'db=2147483648', 'db=-1,x', 'db=-1,', 'db=1 ', '(db=x)', 'db+=1'],
];

function anyCommand(random: Prng): Command {
  const db = (): string | number => random.pick([0, 1, 2, 3, 0, 1, 2, 3, 4, -1, 'x']);
  const key = random.pick(['a', 'b']);
  return random.pick<Command>([
    ['SELECT', db()],
    ['SELECT', db()],
    ['SWAPDB', db(), db()],
    ['MOVE', key, db()],
    ['COPY', key, 'c', 'DB', db()],
    ['SET', key, random.between(0, 9)],
    ['GET', key],
    ['DBSIZE'],
    ['FLUSHDB'],
    ['FLUSHALL'],
    ['ECHO', key],
    ['PUBLISH', key, 'x'],
  ]);
}

const databaseFields = (user: string): string[] =>
  Array.from(user.matchAll(/databases\r\n\$\d+\r\n(.*)\r\n/g), ([, rule]) => rule!);

besideNewer(VALKEY_9, 'databases in ACL rules', ['--databases', '4'], (oracle) => {
  onBothRoles(['--databases', '4'], async (node, seed) => {
    const random = new Prng(seed);
    const [admin, ours, theirs] = [new Client(node), new Client(node), await oracle().connect()];
    const sent: Command[] = [];
    const same = (got: string, wanted: string): void => expectSame(got, wanted, seed, sent, sent.length - 1);
    const administer = async (...command: Command): Promise<[string, string]> => {
      sent.push(command);
      return [admin.one(...command), await oracle().one(...command)];
    };
    await administer('FLUSHALL');
    await administer('ACL', 'SETUSER', 'u', 'reset', ...EVERYTHING);
    for (const client of [ours, theirs]) await client.one('AUTH', 'u', 'x');
    for (let step = 0; step < STEPS; step++) {
      if (random.chance(0.25)) {
        same(...(await administer('ACL', 'SETUSER', 'u', random.pick(RULES))));
        const [got, wanted] = (await administer('ACL', 'GETUSER', 'u')).map(databaseFields);
        expect(got).toEqual(wanted!.every((rule) => rule === 'alldbs') ? [] : wanted);
      }
      const command = anyCommand(random);
      // Valkey lets these two take keys out of a forbidden database.
      const isSourceChecked = command[0] === 'MOVE' || command[0] === 'COPY';
      if (!isSourceChecked) same(...(await administer('ACL', 'DRYRUN', 'u', ...command)));
      else if (ours.one('DBSIZE') === REFUSED) continue;
      const picked = random.pick(WAYS);
      // In a script or transaction PUBLISH answers 1 here, whoever listens.
      const way = command[0] === 'PUBLISH' ? 'alone' : picked;
      // With selectors, one must allow source and target here.
      if (isSourceChecked && node.machine.users.find('u')!.state.selectors.length > 1) continue;
      sent.push([way, ...command]);
      same(await replyTo(ours, command, way), await replyTo(theirs, command, way));
    }
    theirs.close();
  });

  test('the same commands need the database of their connection', async () => {
    const ours = new Client(ManualNode.leader());
    for (const server of [ours, oracle()]) await server.one('ACL', 'SETUSER', 'v', ...EVERYTHING, 'resetdbs');
    const differing: string[] = [];
    for (const spec of DEFINITION.table.specs)
      for (const { name, arity } of spec.subcommands ?? [spec]) {
        const args = spec.subcommands === undefined ? [name] : [spec.name, name];
        while (args.length < Math.abs(arity)) args.push('1');
        const [got, wanted] = [
          ours.one('ACL', 'DRYRUN', 'v', ...args),
          await oracle().one('ACL', 'DRYRUN', 'v', ...args),
        ];
        if (!wanted.startsWith('-') && got !== wanted) differing.push(name);
      }
    expect(differing).toEqual(['copy']);
  });
});

function restricted(rule: string, node = ManualNode.leader()): { node: ManualNode; admin: Client; user: Client } {
  const [admin, user] = [new Client(node), new Client(node)];
  expect(admin.one('ACL', 'SETUSER', 'u', ...EVERYTHING, rule)).toBe('+OK\r\n');
  user.one('AUTH', 'u', 'x');
  return { node, admin, user };
}

test('MOVE and COPY need their source, and every target wherever it stands', () => {
  const { admin, user } = restricted('db=1');
  admin.one('SET', 'a', 'secret');
  expect(user.one('MOVE', 'a', 1)).toBe(REFUSED);
  expect(user.one('COPY', 'a', 'b', 'DB', 1)).toBe(REFUSED);
  expect(user.one('COPY', 'a', 'b')).toBe(REFUSED);
  user.one('SELECT', 1);
  expect(user.one('COPY', 'a', 'b', 'REPLACE', 'DB', 0)).toBe(REFUSED);
  expect(user.one('COPY', 'a', 'b', 'DB', 1, 'DB', 0)).toBe(REFUSED);
  expect(admin.one('ACL', 'LOG', 1)).toContain('reason\r\n$8\r\ndatabase\r\n');
});

test('a queued SELECT counts for the commands behind it, until the transaction ends', () => {
  const { user } = restricted('db=1');
  const replies = [['MULTI'], ['SELECT', 1], ['SELECT', 99], ['SET', 'a', 1], ['DISCARD'], ['SET', 'a', 1]].map(
    (command) => user.one(...command),
  );
  expect(replies.slice(3)).toEqual(['+QUEUED\r\n', '+OK\r\n', REFUSED]);
});

test('apply checks again: a write on its way is refused, and a refused SELECT in EXEC changes no database', () => {
  const { node, admin, user } = restricted('db=0,1');
  for (const command of [['MULTI'], ['SELECT', 1], ['SET', 'a', 1]]) user.one(...command);
  admin.one('ACL', 'SETUSER', 'u', 'db=0');
  expect(user.one('EXEC')).toMatch(/^\*2\r\n-NOPERM ACLs rules changed .*: no permission\r\n\+OK\r\n$/);
  expect([0, 1].map((db) => node.machine.keyspace.database(db).size)).toEqual([1, 0]);
  admin.socket.send('ACL SETUSER u resetdbs');
  expect(user.one('DEL', 'a')).toBe(REFUSED);
});

test('a script is checked in the database that it has selected', () => {
  const { admin, user } = restricted('db=0');
  admin.one('ACL', 'SETUSER', 'u', '(db=1 ~* +select +get)');
  const script = `redis.call('SELECT', 1)
    return {redis.acl_check_cmd('GET', 'a') and 1 or 0, redis.acl_check_cmd('DEL', 'a') and 1 or 0, redis.pcall('DEL', 'a')}`;
  expect(user.one('EVAL', script, 0)).toMatch(/^\*3\r\n:1\r\n:0\r\n-ERR ACL failure in script: .*'del'/);
});

test('the rules survive a snapshot and a file, and users without them show none', () => {
  const { node, admin } = restricted('db=3,1');
  admin.one('ACL', 'SETUSER', 'u', '(resetdbs +get)', '(alldbs +set)');
  const line = 'user u on nopass ~* &* db=1,3 +@all (resetchannels resetdbs -@all +get) (resetchannels -@all +set)';
  const listed = admin.one('ACL', 'LIST').replaceAll(' sanitize-payload', '');
  expect(listed).toContain('user default on nopass ~* &* +@all\r\n');
  expect(listed).toContain(`\n${line}\r\n`);
  const copy = restored(snapshotOf(node.machine));
  expect(copy.users.find('u')!.line(copy.table)).toBe(line);
  expect(copy.digest()).toEqual(node.machine.digest());
  expect(readUserFile('users.acl', Buffer.from(`${line}\nuser w on ~* &* alldbs +@all`), [], DEFINITION.table)).toEqual(
    {
      lines: [line, 'user w on ~* &* +@all'],
      mistakes: [],
    },
  );
});

test('a queued SELECT that apply refuses leaves the database as it was', () => {
  const { node, admin, user } = restricted('+select');
  for (const command of [['MULTI'], ['SELECT', 1], ['SET', 'a', 1]]) user.one(...command);
  admin.one('ACL', 'SETUSER', 'u', '-select');
  user.one('EXEC');
  expect(node.machine.keyspace.database(0).size).toBe(1);
});
