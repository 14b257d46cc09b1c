// The client port of a witness.
import { expect, onTestFinished, test } from 'vitest';
import type { ClientSocket } from '../../src/base/interfaces/client-listener.ts';
import { linkProof } from '../../src/base/link-keys.ts';
import { openLink } from '../../src/client/link.ts';
import {
  INFO_BUFFER_BYTES_MAX,
  INFO_CLIENTS_MAX,
  InfoPort,
  type InfoPortOptions,
} from '../../src/node/witness/info-port.ts';
import { hashOf } from '../../src/commands/acl/user.ts';
import { defaultValues } from '../../src/server/config/directives.ts';
import { createClientListener } from '../../src/server/sockets/client-listener.ts';
import { PeerQuestions } from '../../src/server/peer-questions.ts';
import { CONNECT_MS_MAX, LastLogins, type LoginsAt, LOGINS_TOPIC } from '../../src/server/sessions/last-logins.ts';
import { ManualClock } from '../server/manual-node.ts';
import { MemoryFiles } from '../server/memory-files.ts';

const silent = (): void => undefined;

function portWith(values: Partial<InfoPortOptions['values']> = {}, logins?: LastLogins): InfoPort {
  return new InfoPort({
    ...(logins && { logins }),
    values: { ...defaultValues(), ...values },
    logger: { debug: silent, info: silent, warn: silent, error: silent },
    info: (sections) => `sections ${sections.join()}`,
    refusal: () => 'LOGONLY no',
  });
}

class Client {
  closing = false;
  readonly bufferedBytes = 0;
  readonly isClear = true;
  readonly isLoopback: boolean;
  received = '';
  readonly #port: InfoPort;

  constructor(port: InfoPort, isLoopback = true) {
    this.#port = port;
    this.isLoopback = isLoopback;
    port.connected(this as unknown as ClientSocket);
  }

  writeShort(bytes: Uint8Array): void {
    this.received += Buffer.from(bytes).toString();
  }

  end(): void {
    this.closing = true;
  }

  pause(): void {}

  resume(): void {}

  destroy(): void {
    this.closing = true;
  }

  send(text: string): string {
    this.received = '';
    const chunk = Buffer.from(text);
    this.#port.data(this as unknown as ClientSocket, chunk);
    // The listener reads the next client's bytes into the same memory.
    chunk.fill('?');
    return this.received;
  }
}

test('answers INFO, PING and QUIT, however the bytes are split', () => {
  const request = '*3\r\n$4\r\ninfo\r\n$4\r\nRaft\r\n$6\r\nserver\r\nGET k\r\nPING\r\nQUIT\r\n';
  const replies = '$20\r\nsections raft,server\r\n-LOGONLY no\r\n+PONG\r\n+OK\r\n';
  expect(new Client(portWith()).send(request)).toBe(replies);
  const client = new Client(portWith());
  expect([...request].map((char) => client.send(char)).join('')).toBe(replies);
  expect(client.closing).toBe(true);
});

test('encrypts a link by either cluster-secret, so that a snapshotter and init --join learn what it is', async () => {
  const port = portWith({ requirepass: 'p', 'cluster-secret': 'new', 'cluster-secret-previous': 'old' });
  const listener = createClientListener({ bind: ['127.0.0.1'], port: 0, backlog: 511, keepAliveSeconds: 0 }, port);
  onTestFinished(() => listener.close());
  await listener.listen();
  const to = { host: '127.0.0.1', port: listener.port!, password: 'p' };
  for (const secrets of [['new'], ['another', 'old']]) {
    const { client, whyClear } = await openLink(to, { secrets });
    expect(whyClear).toBeUndefined();
    await expect(client.ask('HOLDFAST', 'STATUS')).rejects.toThrow('LOGONLY no');
    client.close();
  }
  await expect(openLink(to, { secrets: ['another'] })).rejects.toThrow('a node without data');
  expect(new Client(port).send(`STARTTLS n ${linkProof('new', 'n')}\r\nAUTH`)).toMatch(/^-ERR STARTTLS must come/);
});

test('knows the logins of its configuration, and no others', () => {
  const port = portWith({ requirepass: 'pä', masteruser: 'keeper', masterauth: 'second' });
  for (const login of ['pä', 'default pä', 'keeper second'])
    expect(new Client(port, false).send(`AUTH ${login}\r\nPING\r\n`)).toBe('+OK\r\n+PONG\r\n');
  for (const login of ['second', 'keeper pä', '""', '', 'a b c'])
    expect(new Client(port).send(`AUTH ${login}\r\nINFO\r\n`)).toMatch(/^-(WRONGPASS|ERR) .*\r\n-NOAUTH /);
});

test('refuses RESP3 by the code at which clients fall back, and gives its reason only after a login', () => {
  const refusal = '-NOPROTO a node without data speaks only RESP2';
  expect(new Client(portWith()).send('HELLO 3\r\nHELLO\r\n')).toBe(`${refusal}: LOGONLY no\r\n-LOGONLY no\r\n`);
  expect(new Client(portWith({ requirepass: 'p' })).send('HELLO 3 AUTH default p\r\n')).toBe(`${refusal}\r\n`);
});

test('without a password it takes only local clients, unless protected mode is off', () => {
  expect(new Client(portWith(), false).received).toMatch(/^-DENIED /);
  expect(new Client(portWith({ 'protected-mode': false }), false).send('PING\r\n')).toBe('+PONG\r\n');
});

test('bounds its clients, their commands and their replies', () => {
  const port = portWith();
  const [long, eager, wrong] = Array.from({ length: INFO_CLIENTS_MAX }, () => new Client(port)) as [
    Client,
    Client,
    Client,
  ];
  expect(new Client(port).received).toMatch(/^-ERR max number of clients/);
  expect(long.send(`*1\r\n$${INFO_BUFFER_BYTES_MAX + 1}\r\n`)).toMatch(/^-ERR Protocol error: invalid bulk length/);
  expect(eager.send('INFO\r\n'.repeat(20_000)).length).toBeLessThan(INFO_BUFFER_BYTES_MAX + 100);
  expect(wrong.send('*x\r\n')).toMatch(/^-ERR Protocol error/);
  expect([long.closing, eager.closing, wrong.closing]).toEqual([true, true, true]);
  port.closed(long as unknown as ClientSocket);
  expect(new Client(port).send('PING\r\n')).toBe('+PONG\r\n');
});

/** A witness, and a member with data that answers with `logins` once it is connected. */
class Pair {
  readonly clock = new ManualClock();
  logins: LoginsAt = { index: 0, users: null };
  readonly #port: InfoPort;
  readonly #questions: PeerQuestions;

  constructor(values: Parameters<typeof portWith>[0], files = new MemoryFiles()) {
    const { clock } = this;
    const log = { info: silent, warn: silent };
    const shared = { clock, log, boot: () => 1, flush: silent };
    const member: PeerQuestions = new PeerQuestions({ ...shared, send: (_, bytes) => questions.receive(1, bytes) });
    member.answerWith(LOGINS_TOPIC, () => this.logins);
    const questions = new PeerQuestions({
      ...shared,
      send: (_, bytes) => clock.after(1, () => member.receive(2, bytes)),
    });
    const place = { files, dir: '/data', cipher: undefined, clusterId: 'c', log, monotonicMs: () => clock.nowMs };
    const logins = new LastLogins({ place, clock, questions, hasOthers: true, isOutdated: () => true });
    [this.#port, this.#questions] = [portWith(values, logins), questions];
  }

  connect(): void {
    this.#questions.peersMet([{ id: 1, name: 'n1', machineVersion: 18 }]);
  }

  setPasswords(index: number, ...users: Array<readonly [name: string, password: string, isFree: boolean]>): void {
    this.logins = { index, users: users.map(([name, one, isFree]) => [name, { passwords: [hashOf(one)], isFree }]) };
  }

  /** Returns the codes of the replies to a login and a PING. `meanwhile` runs after they were sent. */
  logIn(login: string, meanwhile: () => void = silent): string {
    const client = new Client(this.#port);
    client.send(`AUTH ${login}\r\nPING\r\n`);
    meanwhile();
    this.clock.pass(CONNECT_MS_MAX + 100);
    return client.received.replace(/ .*/g, '').trim().split('\r\n').join(' ');
  }
}

const [IN, OUT] = ['+OK +PONG', '-WRONGPASS -NOAUTH'];

test('a witness refuses a replaced password at once, and still does after a restart without members', () => {
  const files = new MemoryFiles();
  const pair = new Pair({ requirepass: 'old' }, files);
  pair.connect();
  expect(pair.logIn('old')).toBe(IN);
  pair.setPasswords(7, ['default', 'new', true]);
  expect([pair.logIn('old'), pair.logIn('new')]).toEqual([OUT, IN]);
  pair.setPasswords(6, ['default', 'old', true]);
  expect(pair.logIn('old'), 'a member that is behind changes nothing').toBe(OUT);
  const restarted = new Pair({ requirepass: 'old' }, files);
  expect([restarted.logIn('old'), restarted.logIn('new')]).toEqual([OUT, IN]);
});

test('a starting witness holds a login until a member has connected', () => {
  const pair = new Pair({ requirepass: 'old' });
  pair.setPasswords(7, ['default', 'new', true]);
  expect(pair.logIn('old', () => pair.connect())).toBe(OUT);
  expect(new Pair({ requirepass: 'old' }).logIn('old')).toBe(IN);
});

test("a witness takes the cluster's password of its masteruser and of users with all rights, and of no other", () => {
  const pair = new Pair({ masteruser: 'keeper', masterauth: 'old' });
  pair.connect();
  pair.setPasswords(7, ['keeper', 'k', false], ['admin', 'a', true], ['app', 'p', false]);
  const logins = ['keeper old', 'keeper k', 'admin a', 'app p', 'default x'];
  expect(logins.map((login) => pair.logIn(login))).toEqual([OUT, IN, IN, OUT, OUT]);
});
