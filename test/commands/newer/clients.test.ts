// Filters of CLIENT LIST and CLIENT KILL beside Valkey 9.1, and beside Redis 8.8 where that has them too.
import { expect, test } from 'vitest';
import { REDIS_8, VALKEY_9 } from '../../../scripts/newer-servers.mjs';
import { Prng } from '../../../src/base/prng.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { besideNewer, expectSame } from '../beside-redis.ts';
import { Client, onBothRoles, replyTo, STEPS } from './both-roles.ts';
import type { Command } from './compare.ts';

/** The other members of a manual node answer no questions. */
const ONE_NODE = ['--admin-scope', 'node'];

/** Commands that make each connection different. The first connection sends the filters. */
const SETUPS: Command[][] = [
  [['CLIENT', 'SETNAME', 'me']],
  [
    ['CLIENT', 'SETNAME', 'ann'],
    ['SELECT', 1],
    ['CLIENT', 'CAPA', 'other', 'Redirect'],
    ['CLIENT', 'NO-EVICT', 'ON'],
  ],
  [['AUTH', 'u', 'x'], ['CLIENT', 'SETINFO', 'LIB-NAME', 'lib'], ['CLIENT', 'SETINFO', 'LIB-VER', '1'], ['MULTI']],
  [
    ['CLIENT', 'CAPA', 'other'],
    ['CLIENT', 'NO-EVICT', 'ON'],
    ['CLIENT', 'NO-TOUCH', 'ON'],
    ['SUBSCRIBE', 'news'],
  ],
];

const VALUES: Readonly<Record<string, readonly (string | number)[]>> = {
  TYPE: ['normal', 'PUBSUB', 'primary', 'master', 'slave', 'x'],
  USER: ['default', 'u', 'nobody'],
  NAME: ['me', 'ann', 'ANN', ''],
  DB: [0, 1, 15, 16, -1, 'x', 2 ** 32],
  FLAGS: ['N', 'e', 'eT', 'P', 'x', 'Ne', 'M', '', 'q'],
  CAPA: ['r', 'rr', '', 'x'],
  'LIB-NAME': ['lib', 'other', ''],
  'LIB-VER': [1, 2],
  IP: ['127.0.0.1', '127.0.0', '10.0.0.1'],
  ADDR: ['10.0.0.1:1', ''],
  LADDR: ['10.0.0.1:1'],
  MAXAGE: [100_000, 0, 'x'],
  IDLE: [100_000, -1, 'x'],
  SKIPME: ['yes', 'NO', 'x'],
};

/** `#n` stands for the id of connection n. */
function anyFilter(random: Prng): Command {
  const not = random.chance(0.3) ? 'not-' : '';
  if (random.chance(0.15))
    return [`${not}ID`, ...Array.from({ length: random.between(1, 3) }, () => `#${random.between(0, 3)}`)];
  const [name, values] = random.pick(Object.entries(VALUES));
  return random.chance(0.02) ? [name] : [not + name, random.pick(values)];
}

interface Connection {
  one(...command: Command): string | Promise<string>;
}

/** Connections of one server, as SETUPS describes them. */
class Crowd {
  readonly #connect: () => Connection | Promise<Connection>;
  readonly #ids: string[] = [];
  readonly connections: Connection[] = [];

  constructor(connect: () => Connection | Promise<Connection>) {
    this.#connect = connect;
  }

  /** Connects those that are missing. */
  async fill(): Promise<void> {
    const listed = (await this.connections[0]?.one('CLIENT', 'LIST')) ?? '';
    for (const [n, setup] of SETUPS.entries()) {
      if (listed.includes(`\nid=${this.#ids[n]} `)) continue;
      const connection = (this.connections[n] = await this.#connect());
      this.#ids[n] = (await connection.one('CLIENT', 'ID')).slice(1, -2);
      if (n === 0) await connection.one('ACL', 'SETUSER', 'u', 'on', 'nopass', '+@all');
      for (const command of setup) await connection.one(...command);
    }
  }

  /** Returns the reply with the sorted numbers of connections in place of their lines. */
  async ask(command: Command, way: 'alone' | 'in MULTI'): Promise<string> {
    const args = command.map((arg) => (/^#\d$/.test(String(arg)) ? this.#ids[Number(String(arg)[1])]! : arg));
    const reply = await replyTo(this.connections[0]!, args, way);
    const listed = Array.from(reply.matchAll(/^id=(\d+) /gm), ([, id]) => this.#ids.indexOf(id!));
    return listed.length === 0 ? reply : `connections ${listed.sort().join()}`;
  }
}

besideNewer(VALKEY_9, 'filters of CLIENT LIST and CLIENT KILL', [], (oracle) => {
  onBothRoles(ONE_NODE, async (node, seed) => {
    const random = new Prng(seed);
    await oracle().one('CLIENT', 'KILL', 'SKIPME', 'YES');
    // This connection of the tests must stay, and out of all lists.
    const ownId = (await oracle().one('CLIENT', 'ID')).slice(1, -2);
    const [ours, theirs] = [new Crowd(() => new Client(node)), new Crowd(() => oracle().connect())];
    const sent: Command[] = [];
    for (let step = 0, hasKilled = true; step < STEPS; step++) {
      if (hasKilled) for (const crowd of [ours, theirs]) await crowd.fill();
      hasKilled = random.chance(0.15);
      const filters = Array.from({ length: random.between(0, 3) }, () => anyFilter(random));
      // Redis has KILL ID too, and lets the last one count.
      const isOfRedis = hasKilled && filters.filter(([name]) => name === 'ID').length > 1;
      if (isOfRedis) continue;
      const commandOf = (spared: string): Command => [
        ...['CLIENT', hasKilled ? 'KILL' : 'LIST', 'NOT-ID', spared, ...(hasKilled ? ['#0'] : [])],
        ...filters.flat(),
      ];
      sent.push(commandOf(ownId));
      const way = random.pick(['alone', 'in MULTI'] as const);
      const [got, wanted] = [await ours.ask(commandOf('999999'), way), await theirs.ask(commandOf(ownId), way)];
      expectSame(got, wanted, seed, sent, sent.length - 1);
    }
  });
});

besideNewer(REDIS_8, 'filters that both servers have', [], (oracle) => {
  test('their errors', async () => {
    const ours = new Client(ManualNode.leader(...ONE_NODE));
    for (const line of [
      ...['KILL MAXAGE 0', 'KILL MAXAGE -1', 'KILL MAXAGE x', 'KILL MAXAGE 100000', 'KILL MAXAGE 100000 TYPE'],
      ...['KILL ID x', 'KILL ID 0', 'KILL ID 99999 SKIPME x', 'LIST ID 0', 'LIST ID -1', 'LIST ID 99999 x', 'LIST ID'],
    ]) {
      const command = ['CLIENT', ...line.split(' ')];
      expect(ours.one(...command), line).toBe(await oracle().one(...command));
    }
  });
});

test('MAXAGE and IDLE take the connections that are at least so old or idle', () => {
  const node = ManualNode.leader(...ONE_NODE);
  const [idle, busy] = [new Client(node), new Client(node)];
  node.clock.pass(5000);
  const young = new Client(node);
  busy.one('PING');
  expect(young.one('CLIENT', 'KILL', 'MAXAGE', 6)).toBe(':0\r\n');
  expect(young.one('CLIENT', 'KILL', 'IDLE', 5)).toBe(':1\r\n');
  expect([idle, busy].map(({ socket }) => socket.closing)).toEqual([true, false]);
  expect(young.one('CLIENT', 'KILL', 'MAXAGE', 5, 'SKIPME', 'NO')).toBe(':1\r\n');
  expect([busy, young].map(({ socket }) => socket.closing)).toEqual([true, false]);
});
