// Logins by token on a whole node: in order with what the connection sends around them, and over when the token is.
import { afterAll, expect, test } from 'vitest';
import type { TokenVerifier, TokenVerdict } from '../../../src/base/interfaces/tokens.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';

/** Says what the test tells it to, when it is told to. */
class Issuer implements TokenVerifier {
  isOn = true;
  revision = 0;
  readonly problem = undefined;
  asked: { readonly token: string; readonly done: (verdict: TokenVerdict) => void }[] = [];

  check(token: string, done: (verdict: TokenVerdict) => void): void {
    this.asked.push({ token, done });
  }

  say(node: ManualNode, verdict: TokenVerdict): void {
    this.asked.shift()!.done(verdict);
    node.clock.endTurn();
  }
}

const issuer = new Issuer();
ManualNode.tokens = issuer;
afterAll(() => (ManualNode.tokens = undefined));
const TOKEN = 'eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJhbGljZSJ9.c2ln';

function nodeWithAlice(): {
  readonly node: ManualNode;
  readonly admin: ManualSocket;
  readonly client: ManualSocket;
  readonly aliceFor: (seconds: number) => TokenVerdict;
} {
  const node = ManualNode.leader();
  const [admin, client] = [node.connect(), node.connect()];
  admin.send('ACL SETUSER alice on ~* &* +@all');
  node.commitAll();
  admin.take();
  return {
    node,
    admin,
    client,
    aliceFor: (seconds) => ({ user: 'alice', expiresMs: node.clock.wallMs() + seconds * 1000 }),
  };
}

test('a command behind the login waits for it, and is the token’s user’s', () => {
  const { node, client, aliceFor } = nodeWithAlice();
  client.send('ACL WHOAMI', `AUTH ${TOKEN}`, 'ACL WHOAMI', 'PING');
  expect(client.take()).toBe('$7\r\ndefault\r\n');
  expect(issuer.asked.map(({ token }) => token)).toEqual([TOKEN]);
  issuer.say(node, aliceFor(60));
  expect(client.take()).toBe('+OK\r\n$5\r\nalice\r\n+PONG\r\n');
});

test('the user may be named, by AUTH and by HELLO, and then has to be the token’s', () => {
  const { node, client, aliceFor } = nodeWithAlice();
  for (const [login, reply] of [
    [`AUTH alice ${TOKEN}`, /^\+OK/],
    [`AUTH default ${TOKEN}`, /^\+OK/],
    [`HELLO 2 AUTH default ${TOKEN}`, /^\*14/],
    [`AUTH bob ${TOKEN}`, /^-WRONGPASS the token is refused: it belongs to another user\r\n/],
    [`HELLO 2 AUTH bob ${TOKEN}`, /^-WRONGPASS/],
  ] as const) {
    client.send(login);
    issuer.say(node, aliceFor(60));
    expect(client.take(), login).toMatch(reply);
  }
});

test('a bad token, and users who may not come in', () => {
  const { node, admin, client, aliceFor } = nodeWithAlice();
  const login = (verdict: TokenVerdict): string => {
    client.send(`AUTH ${TOKEN}`);
    issuer.say(node, verdict);
    return client.take();
  };
  expect(login({ fault: 'it has expired' })).toBe('-WRONGPASS the token is refused: it has expired\r\n');
  expect(login({ user: 'nobody', expiresMs: Infinity })).toBe(
    '-WRONGPASS the token is refused: its user is disabled or does not exist\r\n',
  );
  admin.send('ACL SETUSER alice off');
  node.commitAll();
  expect(login(aliceFor(60))).toBe('-WRONGPASS the token is refused: its user is disabled or does not exist\r\n');
  client.send('ACL WHOAMI');
  expect(client.take()).toBe('$7\r\ndefault\r\n');
  admin.take();
  admin.send('ACL LOG 1');
  expect(admin.take()).toMatch(/auth/);
});

test('the connection ends with its token, whatever it does; a newer one prolongs it, and a password has no end', () => {
  const { node, admin, aliceFor } = nodeWithAlice();
  const doing = ['PING', 'SUBSCRIBE news', 'BLPOP list 0', 'MULTI', 'MONITOR', 'WAIT 2 0'];
  const clients = doing.map((command) => {
    const client = node.connect();
    client.send(`AUTH ${TOKEN}`, command);
    issuer.say(node, aliceFor(10));
    node.commitAll();
    return client;
  });
  const [prolonged, byPassword, anew] = [node.connect(), node.connect(), node.connect()];
  admin.send('ACL SETUSER alice >pw');
  node.commitAll();
  for (const client of [prolonged, byPassword, anew]) {
    client.send(`AUTH ${TOKEN}`);
    issuer.say(node, aliceFor(10));
  }
  prolonged.send(`AUTH ${TOKEN}x`);
  issuer.say(node, aliceFor(20));
  byPassword.send('AUTH alice pw');
  anew.send('RESET');
  node.clock.pass(9500);
  expect(clients.map(({ closing }) => closing)).toEqual(doing.map(() => false));
  node.clock.pass(700);
  expect(clients.map(({ closing }) => closing)).toEqual(doing.map(() => true));
  expect([prolonged, byPassword, anew, admin].map(({ closing }) => closing)).toEqual([false, false, false, false]);
  node.clock.pass(10_000);
  expect([prolonged, byPassword, anew, admin].map(({ closing }) => closing)).toEqual([true, false, false, false]);
});

test('new keys end the connections whose tokens they refuse, also one whose check had begun before', () => {
  const { node, admin, aliceFor } = nodeWithAlice();
  const clients = Array.from({ length: 5 }, () => node.connect());
  for (const client of clients) client.send(`AUTH ${TOKEN}`);
  for (let i = 0; i < 4; i++) issuer.say(node, aliceFor(60));
  issuer.revision++;
  node.clock.pass(1000);
  issuer.say(node, aliceFor(60));
  clients[3]!.send(`AUTH ${TOKEN}x`);
  issuer.asked.pop()!.done(aliceFor(60));
  node.clock.pass(1000);
  const refused = { fault: 'it is not signed by a key that this node knows' };
  for (const verdict of [aliceFor(60), refused, { user: 'bob', expiresMs: Infinity }, refused, refused])
    issuer.say(node, verdict);
  node.clock.pass(1000);
  expect([...clients, admin].map(({ closing }) => closing)).toEqual([false, true, true, false, true, false]);
  expect(issuer.asked).toEqual([]);
});

test('in a transaction it is checked when it is queued', () => {
  const { node, client, aliceFor } = nodeWithAlice();
  client.send('MULTI', `AUTH ${TOKEN}`, 'EXEC', 'ACL WHOAMI');
  issuer.say(node, aliceFor(60));
  expect(client.take()).toBe('+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n$5\r\nalice\r\n');
});

test('without keys, and of another form, it is a password', () => {
  const { node, admin, client } = nodeWithAlice();
  admin.send(`ACL SETUSER alice >${TOKEN} >eyJa.b`);
  node.commitAll();
  client.send('AUTH alice eyJa.b');
  expect(client.take()).toBe('+OK\r\n');
  issuer.isOn = false;
  client.send(`AUTH alice ${TOKEN}`);
  issuer.isOn = true;
  expect(client.take()).toBe('+OK\r\n');
  expect(issuer.asked).toEqual([]);
});
