// Rules and ACL files that were written for Redis 8.8, with commands that Holdfast lacks.
import { afterEach, expect, test } from 'vitest';
import { ABSENT_CATEGORIES, ABSENT_COMMANDS } from '../../../src/commands/acl/absent-names.ts';
import { CommandNames } from '../../../src/commands/acl/command-names.ts';
import { splitRules, Users } from '../../../src/commands/acl/users.ts';
import { family } from '../../../src/commands/spec.ts';
import { loadParts } from '../../../src/engine/machine/parts.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { loadConfig } from '../../../src/node/load-config.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';
import { MemoryFiles } from '../memory-files.ts';

const OK = '+OK\r\n';
/** The two lines in the README of redis_exporter. */
const EXPORTER =
  '-@all +@connection +memory -readonly +strlen +config|get +xinfo +pfcount -quit +zcard +type +xlen -readwrite ' +
  '-command +client -wait +scard +llen +hlen +arcount +get +eval +slowlog +cluster|info +cluster|slots +cluster|nodes ' +
  '-hello -echo +info +latency +scan -reset -auth -asking';
const SENTINEL_EXPORTER =
  '-@all +@connection -command +client -hello +info -auth +sentinel|masters +sentinel|replicas +sentinel|slaves ' +
  '+sentinel|sentinels +sentinel|ckquorum';

afterEach(() => {
  ManualNode.files = undefined;
  ManualNode.moreCommands = [];
});

function run(node: ManualNode, command: string, client: ManualSocket = node.connect()): string {
  client.send(command);
  node.commitAll();
  return client.take();
}

/** Returns a leader whose aclfile has given it its users. */
function seeded(files: MemoryFiles): ManualNode {
  ManualNode.files = files;
  const node = ManualNode.leader('--aclfile', '/users');
  node.clock.pass(200);
  node.commitAll();
  return node;
}

test('no name counts as absent that this build has', () => {
  const names = CommandNames.of(DEFINITION.table);
  expect([...ABSENT_COMMANDS].filter((name) => names.has(name))).toEqual([]);
  expect(ABSENT_CATEGORIES.filter((name) => names.inCategory(name) !== undefined)).toEqual([]);
});

test('rules about absent commands are kept', () => {
  const node = ManualNode.leader();
  for (const rules of [EXPORTER, '+@all -failover -@array', '-@all +@timeseries -@write +ts.get +ft.config|get']) {
    expect(run(node, `ACL SETUSER u ${rules}`)).toBe(OK);
    expect(run(node, 'ACL LIST')).toContain(`user u off sanitize-payload resetchannels ${rules}\r\n`);
  }
  expect(run(node, 'ACL DRYRUN u PING')).toContain("User u has no permissions to run the 'ping' command");
  expect(run(node, `ACL SETUSER s ${SENTINEL_EXPORTER}`)).toBe(OK);
  expect(run(node, 'ACL CAT timeseries')).toBe('*0\r\n');
});

test('misspelled names are refused, in commands and in files', () => {
  const node = ManualNode.leader();
  for (const rule of ['+ts.gte', '-@jsn', '+ft.config|gte', '-cluster|migrations', '(+ts.)']) {
    expect(run(node, `ACL SETUSER u ${rule}`)).toContain('Unknown command or category name');
    const files = new MemoryFiles({ '/users': `# first\nuser u ${rule}` });
    expect(() => loadConfig(files, undefined, ['--aclfile', '/users'])).toThrow(/users:2: .*Unknown command/);
  }
});

test('a snapshot, a standby and another shard get the same rules', () => {
  const rules = 'on resetchannels -@all +@timeseries -ts.del (resetchannels +@all -@array)';
  const [source, restored, standby, shard] = [new Users(), new Users(), new Users(), new Users()];
  source.set('u', splitRules(rules));
  loadParts([restored], source.save());
  standby.adopt([['u', rules]], true);
  shard.take('u', splitRules(rules));
  for (const users of [restored, standby, shard]) expect(users.find('u')?.state.text()).toBe(rules);
});

test('a file with comments seeds a cluster, and its saved rules hold in a release that has the commands', () => {
  const files = new MemoryFiles({ '/users': '# Readers\n  #user gone on\nuser u on +@timeseries -@fast -ts.range\n' });
  const node = seeded(files);
  expect(node.machine.users.setNames).toEqual(['u']);
  expect(run(node, 'ACL SAVE')).toBe(OK);

  const command = family({
    group: 'json',
    categories: ['timeseries'],
    arity: 1,
    since: '8.0.0',
    summary: 'A later command',
  });
  const names = ['ts.get', 'ts.info', 'ts.range'];
  ManualNode.moreCommands = names.map((name) =>
    command(name, {
      flags: name === 'ts.info' ? ['fast'] : [],
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: ({ reply }) => reply.ok(),
    }),
  );
  const later = seeded(files);
  expect(names.filter((name) => run(later, `ACL DRYRUN u ${name}`) === OK)).toEqual(['ts.get']);
});

test.each([
  ['redis-7', true],
  ['redis-8', false],
])('with the forms %s, ACL LOAD closes the connections of users that stay: %s', (forms, closes) => {
  const names = ['stays', 'goes', 'listens'];
  const files = new MemoryFiles({ '/users': names.map((name) => `user ${name} on nopass ~* &* +@all\n`).join('') });
  const node = seeded(files);
  expect(run(node, `CONFIG SET reply-forms ${forms}`)).toBe(OK);
  const clients = names.map(() => node.connect());
  for (const [i, name] of names.entries()) expect(run(node, `AUTH ${name} x`, clients[i])).toBe(OK);
  run(node, 'SUBSCRIBE news', clients[2]);
  files.contents.set('/users', 'user stays on nopass ~* +get\nuser listens on nopass +@all\n');
  expect(run(node, 'ACL LOAD')).toBe(OK);
  expect(clients.map(({ closing }) => closing)).toEqual([closes, true, true]);
  expect(run(node, 'SET a 1', clients[0])).toMatch(closes ? /^$/ : /^-NOPERM/);
});

test('+@blocking allows WAIT, and -@blocking does not take it away', () => {
  const node = ManualNode.leader();
  run(node, 'ACL SETUSER without +@all -@blocking');
  run(node, 'ACL SETUSER only +@blocking');
  for (const name of ['without', 'only']) expect(run(node, `ACL DRYRUN ${name} WAIT 0 0`), name).toBe(OK);
});
