// Datasets that benches load before they measure. Every peer gets the same bytes.
import { load, Random, twelveDigits } from './load.mjs';
import { encode } from './resp.mjs';

/** Elements in one HSET or ZADD while loading. */
const ELEMENTS_PER_COMMAND = 16;
const LOAD_SEED = 20_26;

/**
 * Loads members `player:000000000000` … into `key`, with random scores from 0 to members − 1. Resolves to the seconds
 * that it took.
 */
export async function loadBoard(peer, members, key = 'board') {
  const random = new Random(LOAD_SEED);
  const seconds = await load({
    port: peer.port,
    count: Math.ceil(members / ELEMENTS_PER_COMMAND),
    command: (i) => {
      const args = ['ZADD', key];
      const end = Math.min(members, (i + 1) * ELEMENTS_PER_COMMAND);
      for (let m = i * ELEMENTS_PER_COMMAND; m < end; m++)
        args.push(String(random.below(members)), `player:${twelveDigits(m)}`);
      return encode(args);
    },
  });
  await expectCount(peer, members, 'ZCARD', key);
  return seconds;
}

export async function expectCount(peer, expected, ...command) {
  const count = await peer.control.call(...command);
  if (count !== expected)
    throw new Error(`${peer.name}: ${command.join(' ')} is ${count} after loading, not ${expected}`);
}

const letters = (length) => 'abcdefghijklmnopqrstuvwxyz'.repeat(Math.ceil(length / 26)).slice(0, length);

/** Loads keys of 20 bytes with values of 100 bytes. */
export async function loadStrings(peer, count) {
  await load({ port: peer.port, count, command: stringOf });
  await expectCount(peer, count, 'DBSIZE');
}

const TAIL = letters(88);

/** Returns the SET for key number `i` of `loadStrings`. */
export function stringOf(i) {
  const digits = twelveDigits(i);
  return `*3\r\n$3\r\nSET\r\n$20\r\nkeyspace${digits}\r\n$100\r\n${digits}${TAIL}\r\n`;
}

/** Loads hashes with 10 fields of 6 bytes and values of 12 bytes. */
async function smallHashes(peer, count) {
  const command = (i) => {
    const args = ['HSET', `user:${twelveDigits(i)}`];
    for (let f = 0; f < 10; f++) args.push(`field${f}`, twelveDigits(i * 10 + f));
    return encode(args);
  };
  await load({ port: peer.port, count, command });
  await expectCount(peer, count, 'DBSIZE');
}

/** Loads one hash with fields of 18 bytes and values of 12 bytes. */
async function bigHash(peer, count) {
  const command = (i) => {
    const args = ['HSET', 'hash'];
    const end = Math.min(count, (i + 1) * ELEMENTS_PER_COMMAND);
    for (let f = i * ELEMENTS_PER_COMMAND; f < end; f++) args.push(`field:${twelveDigits(f)}`, twelveDigits(f));
    return encode(args);
  };
  await load({ port: peer.port, count: Math.ceil(count / ELEMENTS_PER_COMMAND), command });
  await expectCount(peer, count, 'HLEN', 'hash');
}

/** Loads `count` elements into one key, several per command. */
async function oneValue(peer, count, { command, of, length }) {
  const part = (i) => {
    const args = [command, 'value'];
    const end = Math.min(count, (i + 1) * ELEMENTS_PER_COMMAND);
    for (let e = i * ELEMENTS_PER_COMMAND; e < end; e++) args.push(of(e));
    return encode(args);
  };
  await load({ port: peer.port, count: Math.ceil(count / ELEMENTS_PER_COMMAND), command: part });
  await expectCount(peer, count, length, 'value');
}

/** Loads `count` keys with ten elements each. */
async function smallValues(peer, count, { command, of }) {
  const whole = (i) =>
    encode([command, `value:${twelveDigits(i)}`, ...Array.from({ length: 10 }, (_, e) => of(i * 10 + e))]);
  await load({ port: peer.port, count, command: whole });
  await expectCount(peer, count, 'DBSIZE');
}

/** Loads one stream of sensor readings, two fields per entry. */
async function bigStream(peer, count) {
  // Use one client, because stream ids must increase.
  await load({
    port: peer.port,
    clients: 1,
    count,
    command: (i) =>
      encode([
        'XADD',
        'stream',
        `${1_700_000_000_000 + i * 7}-0`,
        'sensor',
        String(i % 1000),
        'value',
        twelveDigits(i),
      ]),
  });
  await expectCount(peer, count, 'XLEN', 'stream');
}

const MEMBERS = { command: 'SADD', length: 'SCARD', of: (e) => `member:${twelveDigits(e)}` };
const ITEMS = { command: 'RPUSH', length: 'LLEN', of: (e) => `item:${twelveDigits(e)}` };

export const MEMORY_CASES = [
  { name: '5 M strings', title: '5 M keys of 20 B with 100 B values', count: 5_000_000, load: loadStrings },
  { name: '1 M hashes', title: '1 M hashes of 10 fields', count: 1_000_000, load: smallHashes },
  { name: 'hash of 5 M', title: 'one hash of 5 M fields', count: 5_000_000, load: bigHash },
  {
    name: 'sorted set of 5 M',
    title: 'one sorted set of 5 M members',
    count: 5_000_000,
    load: (peer, count) => loadBoard(peer, count),
  },
  {
    name: '1 M sets',
    title: '1 M sets of 10 members',
    count: 1_000_000,
    load: (peer, count) => smallValues(peer, count, MEMBERS),
  },
  {
    name: 'set of 5 M',
    title: 'one set of 5 M members',
    count: 5_000_000,
    load: (peer, count) => oneValue(peer, count, MEMBERS),
  },
  {
    name: '1 M lists',
    title: '1 M lists of 10 items',
    count: 1_000_000,
    load: (peer, count) => smallValues(peer, count, ITEMS),
  },
  {
    name: 'list of 5 M',
    title: 'one list of 5 M items',
    count: 5_000_000,
    load: (peer, count) => oneValue(peer, count, ITEMS),
  },
  { name: 'stream of 2 M', title: 'one stream of 2 M entries', count: 2_000_000, load: bigStream },
];
