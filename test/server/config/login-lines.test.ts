// Edits of the aclfile, of `user` lines and of requirepass take effect at a restart, and undo no later change.
import { describe, expect, test, vi } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { hashOf } from '../../../src/commands/acl/user.ts';
import { ABSENT_MS_MAX } from '../../../src/server/config/members-password.ts';
import { CONNECT_MS_MAX } from '../../../src/server/sessions/last-logins.ts';
import { type ManualNode, ManualSocket } from '../manual-node.ts';
import { ignore, Members, NOTE } from './line-members.ts';

const ACL = '/users.acl';
const ALL = [1, 2, 3];
const line = (name: string, password: string): string => `user ${name} on >${password} ~* &* +@all\n`;
const [ADMIN, ALICE, BOB] = [line('default', 'root'), line('alice', 'a1'), line('bob', 'b1')];
const NEW_ALICE = line('alice', 'a2');
const LOGINS = ['alice a1', 'alice a2', 'alice a3', 'bob b1', 'carol c1', 'default root', 'default new'];

/** Returns the logins that the log's users accept. */
function valid(members: Members): string[] {
  const { users } = members.node(3).machine;
  return LOGINS.filter((login) => users.find(login.split(' ')[0]!)?.accepts(login.split(' ')[1]!));
}

/** Returns the code of the last reply that a new client gets from a node without a leader. */
function replyOf(node: ManualNode, ...commands: string[]): string {
  const client = node.connect();
  client.send(...commands);
  node.clock.pass(CONNECT_MS_MAX + 100);
  return client.take().trimEnd().split('\r\n').at(-1)!.split(' ')[0]!;
}

/** Does the same for a login whose password is checked on another thread. */
async function lateReplyOf(node: ManualNode, ...commands: string[]): Promise<string> {
  const client = node.connect();
  client.send(...commands);
  let replies = '';
  await vi.waitUntil(
    () => {
      node.clock.pass(CONNECT_MS_MAX + 100);
      replies += client.take();
      return replies.split('\r\n').length > commands.length;
    },
    { timeout: 20_000, interval: 5 },
  );
  return replies.trimEnd().split('\r\n').at(-1)!.split(' ')[0]!;
}

function write(members: Members, text: string, ids = ALL): void {
  for (const id of ids) members.filesOf(id).contents.set(ACL, text);
}

function withFile(text = ADMIN + ALICE + BOB, lines = ''): Members {
  return new Members(`aclfile ${ACL}\n${lines}`, undefined, { [ACL]: text });
}

function restartAll(members: Members, lines?: string): void {
  for (const id of ALL) members.restart(id, lines);
}

function load(members: Members, id: number): void {
  const loaded = members.node(id).server.accounts.file!.load();
  members.run('ACL', 'LOAD', ...('lines' in loaded ? loaded.lines : expect.unreachable(loaded.error)));
  for (const each of ALL) members.commit(each);
}

describe('an edit', () => {
  const EDITED = ADMIN + NEW_ALICE + line('carol', 'c1');

  test('a changed aclfile adds, changes and removes users at the first restart, and only once', () => {
    const members = withFile();
    members.run('ACL', 'SETUSER', 'dave', 'on');
    write(members, EDITED);
    members.restart(1);
    expect(valid(members)).toEqual(['alice a2', 'carol c1', 'default root']);
    expect(members.node(3).machine.users.find('dave')).toBeDefined();
    restartAll(members);
    expect([members.counted, members.alerts]).toEqual([3, []]);
  });

  test('changed user lines do the same', () => {
    const members = new Members(ADMIN + ALICE + BOB);
    members.restart(2, EDITED);
    restartAll(members);
    expect(valid(members)).toEqual(['alice a2', 'carol c1', 'default root']);
  });

  test('a flag that is dropped removes its user, although a command has changed that before', () => {
    const members = new Members(ALICE);
    const flag = ['--user', 'bob', 'on', '>b1'];
    members.restart(1, undefined, ...flag);
    members.run('ACL', 'SETUSER', 'bob', '+get');
    members.restart(1);
    expect([valid(members).includes('bob b1'), members.alerts]).toEqual([false, []]);
  });

  test.each(['file', 'flag'])('a new requirepass in a %s changes the password on all nodes, and no right', (place) => {
    const members = new Members('requirepass root');
    members.run('ACL', 'SETUSER', 'default', `#${hashOf('root')}`, '-flushall');
    if (place === 'file') members.restart(1, 'requirepass new');
    else members.restart(1, undefined, '--requirepass', 'new');
    members.restart(2);
    expect(valid(members)).toEqual(['default new']);
    expect(members.node(3).machine.users.default.isFree).toBe(false);
  });

  test('a new requirepass can be taken back on any member', () => {
    const members = new Members('requirepass root');
    restartAll(members, 'requirepass new');
    members.restart(2, 'requirepass root');
    expect([valid(members), members.alerts]).toEqual([['default root'], []]);
  });

  test('replaces the commands that came before it', () => {
    const members = withFile();
    members.run('ACL', 'SETUSER', 'alice', '>a3');
    members.run('ACL', 'SETUSER', 'bob', '-get');
    write(members, ADMIN + NEW_ALICE);
    members.restart(1);
    expect([valid(members), members.alerts]).toEqual([['alice a2', 'default root'], []]);
  });

  test('closes the old logins of a starting node before it is in the log', () => {
    const members = withFile();
    write(members, ADMIN + NEW_ALICE);
    members.start(1);
    const replies = ['alice a1', 'bob b1', 'default root'].map((login) => replyOf(members.node(1), `AUTH ${login}`));
    expect(replies).toEqual([expect.stringMatching(/^-/), expect.stringMatching(/^-/), '+OK']);
  });

  test('survives a crash before its reply, and then counts once', () => {
    const members = withFile();
    write(members, ADMIN + NEW_ALICE + BOB, [1]);
    members.start(1);
    members.lead(1);
    members.commit(1, true);
    expect(valid(members)).toContain('alice a2');
    members.run('ACL', 'DELUSER', 'alice');
    members.restart(1);
    expect(valid(members)).toEqual(['bob b1', 'default root']);
  });
});

describe('a later change', () => {
  test('survives restarts with unchanged lines', () => {
    const members = withFile(ALICE + BOB, 'requirepass root');
    members.run('ACL', 'DELUSER', 'bob');
    members.set('requirepass', 'new');
    restartAll(members);
    expect([valid(members), members.alerts]).toEqual([['alice a1', 'default new'], []]);
  });

  test('survives an edit that was in the file before it, and the node alerts until they agree', () => {
    const members = withFile();
    write(members, ADMIN + NEW_ALICE, [1]);
    members.run('ACL', 'DELUSER', 'alice');
    members.run('ACL', 'SETUSER', 'bob', '-get');
    members.restart(1);
    expect(members.alerts).toEqual([expect.stringMatching(/of n1 has no effect.*: user alice, user bob$/)]);
    // The other members get the same edit after the commands.
    write(members, ADMIN + NEW_ALICE);
    members.restart(2);
    expect(valid(members)).toEqual(['bob b1', 'default root']);
    for (const id of [1, 2]) expect(members.node(id).server.accounts.file!.save()).toBeUndefined();
    expect(members.alerts).toEqual([]);
  });

  test('survives an edit of requirepass that was in the file before it', () => {
    const members = new Members('requirepass first');
    members.edit(1, 'requirepass root');
    members.set('requirepass', 'new');
    members.restart(1);
    expect([valid(members), members.alerts]).toEqual([['default new'], [expect.stringMatching(/user default$/)]]);
  });

  test.each(['a restart', 'ACL LOAD'])('survives an edit that %s has applied, and another member gets late', (way) => {
    const members = withFile();
    write(members, ADMIN + NEW_ALICE, [1]);
    if (way === 'ACL LOAD') load(members, 1);
    else members.restart(1);
    members.run('ACL', 'DELUSER', 'alice');
    members.run('ACL', 'SETUSER', 'bob', 'on', '>b1');
    write(members, ADMIN + NEW_ALICE);
    restartAll(members);
    expect(valid(members)).toEqual(['bob b1', 'default root']);
    expect(members.alerts.join()).not.toContain('n1');
  });

  test('is left alone by a member that has missed it, and one that knows the order decides', () => {
    const members = withFile();
    members.stop(1);
    members.run('ACL', 'SETUSER', 'alice', '>a3');
    write(members, ADMIN + BOB);
    members.restart(1);
    expect([valid(members).includes('alice a3'), members.alerts.length]).toEqual([true, 1]);
    members.restart(2);
    expect([valid(members), members.alerts]).toEqual([['bob b1', 'default root'], []]);
  });

  test('survives the lines of a replaced member', () => {
    const members = withFile();
    members.run('ACL', 'DELUSER', 'bob');
    members.stop(1);
    members.filesOf(1).contents.delete(NOTE);
    members.restart(1);
    expect(valid(members)).not.toContain('bob b1');
  });

  test('survives what ACL SAVE and CONFIG REWRITE have written, without an alert', () => {
    const members = withFile(ALICE, 'requirepass first');
    members.set('requirepass', 'root');
    expect(members.rewrite(3)).toBeUndefined();
    members.run('ACL', 'SETUSER', 'bob', 'on', '>b1');
    expect(members.node(1).server.accounts.file!.save()).toBeUndefined();
    members.run('ACL', 'DELUSER', 'bob');
    members.set('requirepass', 'new');
    restartAll(members);
    expect([valid(members), members.alerts]).toEqual([['alice a1', 'default new'], []]);
  });
});

test('a user that ACL SAVE has written is removed with its line', () => {
  const members = withFile();
  members.run('ACL', 'SETUSER', 'carol', 'on', '>c1');
  members.node(1).server.accounts.file!.save();
  write(
    members,
    members
      .filesOf(1)
      .textOf(ACL)
      .replace(/user carol.*\n/, ''),
    [1],
  );
  members.restart(1);
  expect([valid(members), members.counted]).toEqual([['alice a1', 'bob b1', 'default root'], 1]);
});

test('ACL LOAD of a file without default revives no replaced requirepass, and keeps none that the file gave', () => {
  const members = withFile(ALICE, 'requirepass root');
  members.set('requirepass', 'new');
  expect(members.node(1).server.accounts.file!.save()).toBeUndefined();
  write(members, ALICE);
  load(members, 1);
  expect(ALL.map((id) => members.node(id).machine.users.default.accepts('root'))).toEqual([false, false, false]);
  expect(valid(members)).toEqual(['alice a1', 'default new']);
  members.run('ACL', 'SETUSER', 'default', 'resetpass');
  load(members, 1);
  expect(valid(members)).toEqual(['alice a1']);
});

test.each<[string, (members: Members) => void]>([
  ['ACL SAVE and a restart', (members) => members.restart(1)],
  ['ACL SAVE and ACL LOAD', (members) => load(members, 1)],
])('ACL LOAD refuses to revive a requirepass when the line of default is gone after %s', (_, reread) => {
  const members = withFile(ALICE, 'requirepass root');
  members.set('requirepass', 'new');
  expect(members.node(1).server.accounts.file!.save()).toBeUndefined();
  reread(members);
  write(members, ALICE);
  expect(JSON.stringify(members.node(1).server.accounts.file!.load())).toMatch(/^{"error":.*CONFIG SET/);
  members.node(1).server.config.set([['requirepass', 'new']], ignore);
  members.commit(1);
  load(members, 1);
  expect(valid(members)).toEqual(['alice a1', 'default new']);
});

test('advice names ACL LOAD and ACL SAVE only on a node with an aclfile', () => {
  const members = new Members(`requirepass first\n${ALICE}`);
  members.edit(1, 'requirepass root');
  members.set('requirepass', 'new');
  members.restart(1);
  expect(members.alerts).toHaveLength(2);
  expect(members.advice).not.toMatch(/ACL (LOAD|SAVE)/);
});

describe('a restore', () => {
  test('applies the edits that were made while all nodes were down, and no unchanged line', () => {
    const members = withFile(ADMIN + ALICE + BOB + line('carol', 'c1'));
    members.run('ACL', 'DELUSER', 'carol');
    members.restore();
    write(members, ADMIN + NEW_ALICE + line('carol', 'c1'));
    members.start(1);
    expect(['alice a1', 'bob b1'].map((login) => replyOf(members.node(1), `AUTH ${login}`))).not.toContain('+OK');
    restartAll(members);
    expect([valid(members), members.alerts]).toEqual([['alice a2', 'default root'], []]);
  });

  test.each(['before', 'after'])("takes a requirepass that was edited %s an intruder's change", (order) => {
    const members = new Members('requirepass root');
    if (order === 'before') for (const id of ALL) members.edit(id, 'requirepass new');
    members.set('requirepass', 'evil');
    members.restore();
    restartAll(members, 'requirepass new');
    expect([members.node(3).machine.users.default.state.passwords, members.alerts]).toEqual([[hashOf('new')], []]);
  });

  test('applies an edit to a value that the line has had before the moment', () => {
    const members = withFile();
    for (const text of [ADMIN + ALICE, ADMIN + ALICE + BOB]) {
      write(members, text);
      restartAll(members);
    }
    const moment = members.entries;
    write(members, ADMIN + ALICE + line('bob', 'b2'));
    restartAll(members);
    members.restore(moment);
    write(members, ADMIN + ALICE);
    restartAll(members);
    expect([valid(members), members.alerts]).toEqual([['alice a1', 'default root'], []]);
  });

  test('names a revocation that the backup lacks', () => {
    const members = withFile();
    const moment = members.entries;
    write(members, ADMIN + ALICE);
    restartAll(members);
    members.restore(moment);
    members.restart(1);
    expect(members.alerts).toEqual([expect.stringMatching(/overruled by the restored users: user bob$/)]);
  });

  test('on empty disks names the users that differ from the files, until commands decide', () => {
    const members = withFile(ALICE + BOB + line('carol', 'c1'), 'requirepass first');
    members.set('requirepass', 'root');
    members.restore();
    for (const id of ALL) members.filesOf(id).contents.delete(NOTE);
    write(members, NEW_ALICE + line('carol', 'c1'));
    restartAll(members, `aclfile ${ACL}\nrequirepass new`);
    members.restart(1);
    expect(members.alerts.map((text) => text.split(': ')[1])).toEqual(
      ALL.map(() => 'user alice, user bob, user default'),
    );
    expect(members.warnings.join()).toContain("the restored users differ from this node's files");
    load(members, 1);
    expect([valid(members), members.alerts]).toEqual([['alice a2', 'carol c1', 'default root'], []]);
  });

  test('to a moment before the upgrade refuses a revoked login, and is ready', () => {
    const noted = withFile().filesOf(1).textOf(NOTE);
    const members = new Members(`aclfile ${ACL}`, MACHINE_VERSION_FLOOR, { [ACL]: ADMIN + ALICE + BOB });
    members.restore();
    members.filesOf(1).contents.set(NOTE, noted);
    write(members, ADMIN + ALICE);
    members.restart(1);
    const { accounts, options } = members.node(1).server;
    expect([accounts.knowsUsers, options.config.lineKeeper?.isLogging]).toEqual([true, false]);
    expect(members.alerts).toEqual([expect.stringMatching(/upgrade --finish: user bob$/)]);
    members.start(1);
    expect(replyOf(members.node(1), 'AUTH bob b1')).toMatch(/^-/);
  });
});

describe('a replaced member without its requirepass', () => {
  test("serves nobody until a member has answered, and then takes only the others' password", async () => {
    const members = new Members('requirepass root');
    const node = members.replace(1, '');
    for (const command of ['DBSIZE', 'CONFIG SET requirepass mine', 'AUTH default any'])
      expect(replyOf(node, command)).toMatch(/^-(LOADING|CLUSTERDOWN)/);
    expect(replyOf(node, 'PING')).toBe('+PONG');
    // The cluster may turn out to have no password, so protected mode still holds.
    expect(new ManualSocket(99, node, 6379, false).take()).toMatch(/^-DENIED/);
    members.meet(1, 2);
    expect([replyOf(node, 'PING'), await lateReplyOf(node, 'AUTH wrong')]).toEqual(['-NOAUTH', '-WRONGPASS']);
    expect(await lateReplyOf(node, 'AUTH root')).toBe('+OK');
    members.lead(1);
    members.commit(1);
    members.restart(1);
    expect(members.node(1).server.accounts.isOpen).toBe(false);
    expect(members.alerts).toEqual([expect.stringMatching(/n1 has lost logins.*user default$/)]);
  });

  test('closes the connections that it had let in before it had data', () => {
    const members = new Members('requirepass root');
    members.filesOf(1).contents.delete(NOTE);
    members.edit(1, '');
    members.isNewMember = true;
    const client = members.startLoading(1, 0).connect();
    members.meet(1, 2);
    expect(client.closing).toBe(true);
  });

  test('does not believe a member that is asking too, and opens in a cluster without a password', () => {
    const members = new Members('');
    const [{ server }] = [members.replace(1, ''), members.replace(2, '')];
    members.meet(1, 2);
    expect(server.accounts.isOpen).toBe(false);
    members.meet(1, 3);
    expect(server.accounts.isOpen).toBe(true);
  });

  test.each([MACHINE_VERSION_FLOOR, MACHINE_VERSION])('opens nothing by a restart, at version %i', (version) => {
    const members = new Members('requirepass root', version);
    members.replace(1, '');
    members.start(1);
    expect(members.node(1).server.accounts.isOpen).toBe(false);
    members.meet(1, 2);
    members.start(1);
    expect(replyOf(members.node(1), 'PING')).toBe('-NOAUTH');
  });

  test('waits briefly for a member that is down if the leader cannot tell, and asks it on its return', () => {
    const members = new Members('requirepass root', MACHINE_VERSION_FLOOR);
    const { accounts } = members.replace(1, '').server;
    members.lead(1);
    members.meet(1, 2, MACHINE_VERSION_FLOOR);
    expect(accounts.isOpen).toBe(false);
    members.pass(ABSENT_MS_MAX + 200);
    expect(accounts.isOpen).toBe(true);
    members.start(1);
    expect(members.node(1).server.accounts.isOpen).toBe(true);
    members.meet(1, 3);
    expect(members.node(1).server.accounts.isOpen).toBe(false);
  });

  test('waits for a leader that is silent, and not at all among members of 0.17.1', () => {
    const members = new Members('', MACHINE_VERSION_FLOOR);
    const { server } = members.replace(1, '');
    const meetAll = (machineVersion: number): void =>
      server.peersMet([2, 3].map((id) => ({ id, name: `n${id}`, machineVersion })));
    members.lead(1);
    meetAll(MACHINE_VERSION);
    members.pass(2 * ABSENT_MS_MAX);
    expect(server.accounts.isOpen).toBe(false);
    meetAll(MACHINE_VERSION_FLOOR);
    expect(server.accounts.isOpen).toBe(true);
  });

  test('gets its line back, and the next change of the password counts on another member', () => {
    const members = new Members('requirepass root');
    members.replace(1, '');
    members.meet(1, 2);
    members.lead(1);
    members.commit(1);
    members.restart(1, 'requirepass root');
    expect(members.alerts).toEqual([]);
    members.restart(2, 'requirepass new');
    expect([valid(members), members.alerts]).toEqual([['default new'], []]);
  });
});

test('a founder without a requirepass serves at once, and takes that of a member that comes after a restart', () => {
  const members = new Members('requirepass root');
  members.replace(2, '', 'isEmpty');
  expect(members.replace(1, '', 'isEmpty').server.accounts.isOpen).toBe(true);
  members.meet(1, 2);
  members.lead(1);
  members.commit(1);
  members.restart(1);
  const client = members.node(1).connect();
  members.meet(1, 3);
  expect([client.closing, members.node(1).server.accounts.isOpen]).toEqual([true, false]);
});

describe('an absence', () => {
  test.each<[string, (members: Members) => void]>([
    ['an empty aclfile', (members) => write(members, '')],
    ['a missing aclfile', (members) => members.filesOf(1).contents.delete(ACL)],
    ['a missing directive', (members) => members.edit(1, '')],
  ])('such as %s removes nobody and alerts, and the return of the lines is no edit', (_, lose) => {
    const members = withFile();
    lose(members);
    members.restart(1);
    members.restart(1);
    expect(valid(members)).toEqual(['alice a1', 'bob b1', 'default root']);
    expect(members.alerts).toEqual([expect.stringMatching(/n1 has lost logins.*user default, user alice, user bob/)]);
    members.run('ACL', 'DELUSER', 'bob');
    members.run('ACL', 'SETUSER', 'alice');
    expect(members.alerts[0]).toMatch(/in force: user default($|\.)/);
    write(members, ADMIN + ALICE + BOB);
    members.restart(1, `aclfile ${ACL}`);
    expect([valid(members), members.alerts]).toEqual([['alice a1', 'default root'], []]);
  });

  test('a missing aclfile stops a node that has never had users', () => {
    expect(() => new Members(`aclfile ${ACL}`)).toThrow(/aclfile.*ENOENT/);
  });

  test('a missing line of default does not open that user', () => {
    const members = withFile(`user default off\n${ALICE}${BOB}`);
    write(members, ALICE);
    members.restart(1);
    expect([valid(members), members.alerts]).toEqual([['alice a1'], [expect.stringMatching(/: user default$/)]]);
  });

  test('a missing line of default revives no replaced requirepass, but a new one counts', () => {
    const members = withFile(ALICE, 'requirepass root');
    members.set('requirepass', 'new');
    expect(members.node(1).server.accounts.file!.save()).toBeUndefined();
    write(members, ALICE);
    members.restart(1);
    members.restart(1);
    expect([valid(members), members.alerts]).toEqual([
      ['alice a1', 'default new'],
      [expect.stringMatching(/n1 has lost logins.*user default$/)],
    ]);
    members.restart(1, `aclfile ${ACL}\nrequirepass third`);
    expect([members.node(3).machine.users.default.accepts('third'), members.alerts]).toEqual([true, []]);
  });

  test('a node that has lost its requirepass gives no made-up password to the others', () => {
    const members = withFile(ALICE, 'requirepass root');
    members.start(1, `aclfile ${ACL}`);
    const node = members.node(1);
    expect(node.server.accounts.file!.save()).toMatch(/^ERR/);
    const client = node.connect();
    client.send('AUTH alice a1');
    members.pass(CONNECT_MS_MAX + 100);
    members.lead(1);
    client.send('ACL SETUSER default -flushall');
    members.commit(1);
    expect(client.take()).toMatch(/^\+OK\r\n-ERR this node has lost its requirepass/);
    expect(members.node(3).machine.users.isDefaultSet).toBe(false);
  });

  test('an empty requirepass keeps the former password on its node, until a command drops it', async () => {
    const members = new Members('requirepass root');
    members.restart(1, 'requirepass ""');
    expect(members.alerts).toEqual([expect.stringMatching(/n1 has lost logins.*user default$/)]);
    members.start(1);
    const replies: string[] = [];
    for (const one of ['PING', 'AUTH wrong', 'AUTH root', 'AUTH wrong'])
      replies.push(await lateReplyOf(members.node(1), one));
    expect(replies).toEqual(['-NOAUTH', '-WRONGPASS', '+OK', '-WRONGPASS']);
    members.lead(1);
    members.set('requirepass', '');
    expect([members.alerts, members.node(1).server.accounts.isOpen]).toEqual([[], true]);
  });
});

test.each(['AUTH root', 'AUTH default root', 'HELLO 2 AUTH default root SETNAME me'])(
  "a lost requirepass is sought off the engine's thread, also for %s",
  async (login) => {
    const members = withFile(ALICE, 'requirepass root');
    members.start(1, `aclfile ${ACL}`);
    const node = members.node(1);
    const clients = ['AUTH wrong', login, 'AUTH other'].map((command) => {
      const client = node.connect();
      client.send(command);
      return client;
    });
    expect(replyOf(node, 'AUTH alice a1')).toBe('+OK');
    expect(clients.map(({ received }) => received)).toEqual(['', '', '']);
    await lateReplyOf(node, 'AUTH last');
    expect(clients.map(({ received }) => received.startsWith('-WRONGPASS'))).toEqual([true, false, true]);
    expect(clients[1]!.take()).toMatch(/^[+*]/);
  },
);

test('alerts read the files only while those have an error', () => {
  const members = withFile();
  const read = vi.spyOn(members.filesOf(1), 'read');
  expect([members.alerts, read.mock.calls]).toEqual([[], []]);
  write(members, 'nonsense', [1]);
  members.run('ACL', 'SETUSER', 'bob', '-get');
  expect(members.alerts).toEqual([expect.stringMatching(/aclfile of n1 is missing, or its files have an error/)]);
  write(members, ADMIN + ALICE + BOB);
  expect(members.alerts).toEqual([]);
});

test('the note has neither a password nor its SHA-256', () => {
  const members = withFile(line('alice', 'first-secret'), 'requirepass second-secret');
  const note = members.filesOf(1).textOf(NOTE);
  expect(Object.keys((JSON.parse(note) as { lines: object }).lines)).toEqual(['user alice', 'user default']);
  for (const secret of ['first-secret', 'second-secret'])
    for (const text of [secret, hashOf(secret).slice(0, 8)]) expect(note).not.toContain(text);
});

describe('a node that replays its log', () => {
  test('refuses a replaced requirepass and a deleted user, and takes the other logins', () => {
    const members = new Members(`requirepass root\n${ALICE}${BOB}`);
    const entries = members.entries;
    members.set('requirepass', 'new');
    members.run('ACL', 'DELUSER', 'bob');
    const node = members.startLoading(1, entries);
    expect(['default root', 'bob b1', 'alice a1'].map((login) => replyOf(node, `AUTH ${login}`) === '+OK')).toEqual([
      false,
      false,
      true,
    ]);
  });

  test.each([0, 2])('asks a member, and so refuses a password that it has missed, with the leader %i', (leader) => {
    const members = new Members('requirepass root');
    members.stop(1);
    members.set('requirepass', 'new');
    members.start(2);
    const node = members.startLoading(1, 1);
    const client = node.connect();
    client.send('AUTH root');
    expect(client.take()).toBe('');
    node.server.peersMet([{ id: 2, name: 'n2', machineVersion: members.version }]);
    const deliver = (from: number, to: number): void => {
      for (const message of members.node(from).outbox.splice(0))
        if (message.type === 'to-engine') members.node(to).server.fromEngine(from, message.payload);
    };
    members.pass(100);
    deliver(1, 2);
    deliver(2, 1);
    node.state('follower', leader, 1);
    members.pass(100);
    expect(client.take()).toMatch(/^-(LOADING|CLUSTERDOWN)/);
  });

  test('is not open if the cluster has a password', () => {
    const members = new Members('');
    members.set('requirepass', 'new');
    expect(replyOf(members.startLoading(1, 0), 'CONFIG SET timeout 5')).toMatch(/^-(LOADING|CLUSTERDOWN)/);
  });
});
