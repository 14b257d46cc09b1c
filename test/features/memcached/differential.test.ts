// Random requests to Holdfast and to memcached 1.6.18: the same replies, and the same items afterwards.
// REQUESTS=200000 runs longer, with a fresh seed unless SEED names one.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { until } from '../../e2e/lib/until.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { anyRequest, KEYS } from './any-request.ts';
import { CacheNode } from './cache-node.ts';
import { packet, responses } from './packets.ts';

const REQUESTS = Number(process.env['REQUESTS'] ?? 1500);
const SEED = Number(process.env['SEED'] ?? (process.env['REQUESTS'] === undefined ? 1 : freshSeed(1e9)));
/** Follows a text request, so that a block that is announced too long still ends. */
const FILLER = 'mn\r\n'.repeat(3);

const version = spawnSync('memcached', ['--version'], { encoding: 'utf8' }).stdout?.trim();

/** Sends bytes on a connection of their own, and returns all that comes before its end. */
type Exchange = (text: string) => Promise<string>;

/** Starts memcached on a Unix socket, which needs no free port. */
async function startMemcached(): Promise<Exchange> {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-memcached-'));
  const socketPath = path.join(dir, 'socket');
  const child: ChildProcess = spawn('memcached', ['-s', socketPath, '-t', '1', '-u', os.userInfo().username]);
  onTestFinished(() => {
    child.kill('SIGKILL');
    fs.rmSync(dir, { recursive: true, force: true });
  });
  const exchange: Exchange = (text) =>
    new Promise((resolve) => {
      let received = '';
      const socket = net.connect(socketPath).setEncoding('latin1');
      socket.on('data', (data: string) => (received += data));
      socket.on(
        'error',
        (error: NodeJS.ErrnoException) => (received += error.code === 'ECONNRESET' ? '' : error.message),
      );
      socket.on('close', () => resolve(received));
      socket.end(text, 'latin1');
    });
  await until('memcached', async () => (await exchange('mn\r\n')) === 'MN\r\n');
  return exchange;
}

/** Sends the bytes in random chunks. */
function startHoldfast(random: Prng): Exchange {
  const cache = new CacheNode();
  const { node } = cache;
  return (text) => {
    const client = cache.connect();
    let received = '';
    for (let at = 0; at < text.length;)
      received += client.send(text.slice(at, (at += random.pick([1, 7, 30, 1000, text.length]))));
    node.server.closed(client.socket);
    expect(node.threw).toEqual([]);
    return Promise.resolve(received);
  };
}

/** Rounds seconds left. memcached shows a time in the past as a huge one, and its Unix times follow another clock. */
function roughly(seconds: number): string {
  if (seconds === -1) return 'never';
  if (seconds === 0 || seconds > 3e9) return 'past';
  return seconds > 1e7 ? 'far' : String(Math.round(seconds / 50_000));
}

/** Hides cas and exact times, and decodes keys: memcached gives one in base64 if it was stored so. */
function comparable(text: string, isBinary: boolean): string {
  if (isBinary) return JSON.stringify(responses(text).map(({ cas, ...rest }) => ({ ...rest, hasCas: cas !== 0n })));
  return text
    .replace(/^(VALUE \S+ \d+ \d+) \d+/gm, '$1 CAS')
    .replace(/ k(\S+) b(?=[ \r])/g, (_all, key: string) => ` k${atob(key)}`)
    .replace(/ c[1-9]\d*/g, ' cCAS')
    .replace(/ t(-?\d+)/g, (_all, seconds: string) => ` t${roughly(Number(seconds))}`);
}

interface Item {
  readonly cas: bigint;
  readonly flags: string;
  readonly value: string;
  readonly lifetime: string;
}

/** Looks at the items without taking a win token. */
async function itemsOf(exchange: Exchange): Promise<Map<string, Item>> {
  const text = await exchange(KEYS.map((key) => `gets ${key}\r\nme ${key}\r\n`).join(''));
  const items = new Map<string, Item>();
  for (const match of text.matchAll(/^VALUE (\S+) (\d+) (\d+) (\d+)\r\n/gm)) {
    const [head, key = '', flags = '', length, cas = ''] = match;
    const end = match.index + head.length + Number(length);
    // This release shows the seconds left as a negative number.
    const seconds = Number(/ exp=(-?\d+)/.exec(text.slice(end))?.[1]);
    const lifetime = roughly(seconds === -1 ? -1 : Math.abs(seconds));
    items.set(key, { cas: BigInt(cas), flags, value: text.slice(end - Number(length), end), lifetime });
  }
  return items;
}

class Side {
  readonly exchange: Exchange;
  items = new Map<string, Item>();

  constructor(exchange: Exchange) {
    this.exchange = exchange;
  }

  /** Returns the reply, and the items with whether their cas has changed. */
  async run({ key, isBinary, written }: ReturnType<typeof anyRequest>): Promise<object> {
    const before = this.items;
    const text = written(before.get(key)?.cas ?? 5000n);
    const reply = await this.exchange(text + (isBinary ? packet(0x0a) : FILLER));
    this.items = await itemsOf(this.exchange);
    const items = [...this.items].map(([name, { cas, value, flags, lifetime }]) => ({
      flags,
      // memcached forgets the T of an `ma` if it has to move the counter.
      lifetime: /^ma .* T/.test(text) ? '' : lifetime,
      name,
      // memcached pads a counter that has become shorter.
      value: value.replace(/^(\d+) +$/, '$1'),
      isNew: cas !== before.get(name)?.cas,
    }));
    return { reply: comparable(reply, isBinary), items };
  }

  async store(key: string, value: string): Promise<void> {
    await this.exchange(`set ${key} 3 100000 ${value.length}\r\n${value}\r\n`);
    this.items = await itemsOf(this.exchange);
  }
}

const isCounting = (text: string): boolean => /^(incr|decr|ma) |^\x80[\x05\x06\x15\x16]/.test(text);

test(
  'random requests get the replies of memcached',
  async (context) => {
    if (version !== 'memcached 1.6.18') context.skip(`needs memcached 1.6.18, and found ${version ?? 'none'}`);
    const random = new Prng(SEED);
    const [theirs, ours] = [new Side(await startMemcached()), new Side(startHoldfast(new Prng(SEED, 1)))];
    // The cas 1 has no lower one.
    for (const side of [theirs, ours]) await side.exchange('set a 0 -1 0\r\n\r\n');
    let hits = 0;
    for (let i = 0; i < REQUESTS; i++) {
      const request = anyRequest(random);
      const text = request.written(5000n);
      const before = ours.items;
      if (before.has(request.key)) hits++;
      expect(await ours.run(request), `SEED=${SEED}, request ${i}: ${JSON.stringify(text.slice(0, 400))}`).toEqual(
        await theirs.run(request),
      );
      // A counter that memcached changes in place keeps its length and state.
      for (const [key, { cas, value }] of isCounting(text) ? ours.items : [])
        if (cas !== before.get(key)?.cas) for (const side of [theirs, ours]) await side.store(key, value);
    }
    expect(hits / REQUESTS).toBeGreaterThan(0.3);
  },
  Math.max(120_000, REQUESTS * 20),
);
