// What comes from outside, by chance and almost right: it is read or refused, at once, and takes no more memory than it
// has bytes for. The decoders of RESP and of frames between nodes have such tests of their own
// (test/resp/decoder.test.ts, test/log/peers/peer-frame.test.ts).
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SignJWT } from 'jose';
import { expect, onTestFinished, test } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import type { TokenVerdict } from '../../src/base/interfaces/tokens.ts';
import { honestMsgpack } from '../../src/base/msgpack-claims.ts';
import { Prng } from '../../src/base/prng.ts';
import {
  decodePeerMessage,
  encodeSelfReport,
  encodeConfigurationNews,
  encodeEngineMessage,
  encodeForward,
  encodeMember,
} from '../../src/log/consensus/peer-message.ts';
import { headFields } from '../../src/log/peers/feed-messages.ts';
import { Handshake } from '../../src/log/peers/peer-handshake.ts';
import { loadConfig } from '../../src/node/load-config.ts';
import { KeyFileError, readTokenKeys } from '../../src/node/token-key-file.ts';
import { TokenKeys } from '../../src/node/token-keys.ts';
import { defaultValues } from '../../src/server/config/directives.ts';
import { StepClock } from '../engine/step-clock.ts';
import { freshSeed } from '../lib/seeds.ts';
import { MemoryFiles } from '../server/memory-files.ts';

const seed = Number(process.env['INPUT_SEED'] ?? freshSeed());
/** For each kind of input. */
const ROUND_MS = 400;

/** Bytes that mean something to somebody. */
const TELLING = [0, 1, 0x0a, 0x0d, 0x20, 0x22, 0x27, 0x5c, 0x7f, 0x80, 0x90, 0xc1, 0xdb, 0xdd, 0xdf, 0xff];

/** Of one of `samples`: bytes changed, left out, doubled, or cut off; now and then nothing but chance. */
function almost(random: Prng, samples: readonly Uint8Array[]): Buffer {
  if (random.chance(0.1)) return Buffer.from(Array.from({ length: random.below(300) }, () => random.below(256)));
  let bytes = Buffer.from(random.pick(samples));
  for (let changes = random.between(1, 6); changes > 0 && bytes.length > 0; changes--) {
    const at = random.below(bytes.length);
    const end = Math.min(bytes.length, at + 1 + random.below(random.pick([1, 4, 60])));
    const part = random.pick(['change', 'change', 'leave out', 'double', 'cut']);
    if (part === 'change') bytes[at] = random.chance(0.5) ? random.pick(TELLING) : random.below(256);
    else if (part === 'leave out') bytes = Buffer.concat([bytes.subarray(0, at), bytes.subarray(end)]);
    else if (part === 'double') bytes = Buffer.concat([bytes.subarray(0, end), bytes.subarray(at)]);
    else if (random.chance(0.2)) bytes = bytes.subarray(0, at);
  }
  return bytes;
}

/** However busy the machine is. */
const ROUNDS_MIN = 10;

/**
 * Calls `read` for a while; whatever else it throws than `expected`, or takes, fails the test with what it was given.
 */
function tryMany(
  stream: number,
  samples: readonly Uint8Array[],
  expected: new (...args: never[]) => Error,
  read: (bytes: Buffer) => void,
): void {
  const random = new Prng(seed, stream);
  const endMs = performance.now() + ROUND_MS;
  let rounds = 0;
  do {
    const bytes = almost(random, samples);
    try {
      read(bytes);
    } catch (thrown) {
      if (!(thrown instanceof expected))
        throw new Error(`INPUT_SEED=${seed}, round ${rounds}, ${bytes.toString('hex')}`, { cause: thrown });
    }
    rounds++;
  } while (performance.now() < endMs || rounds < ROUNDS_MIN);
}

class Nothing extends Error {}

test('messages of peers', () => {
  const configuration = {
    voters: [1, 2],
    learners: [],
    outgoing: [],
    members: [{ id: 1, name: 'n1', host: 'a', peerPort: 1, clientPort: 2 }],
  };
  const heads = [
    encodeForward(1, 2, 3),
    encodeMember(1, 'ab', 2),
    encodeSelfReport(1_700_000_000_000, true, { through: 9, namings: [{ node: 2, incarnation: 'ab', index: 7 }] }),
    encodeEngineMessage({ type: 'forward-refused', to: 1, id: 1, term: 1, code: 'log-full' })[0],
    encodeConfigurationNews({ index: 1, configuration } as never),
  ];
  tryMany(1, heads, Nothing, (bytes) => {
    expect(decodePeerMessage(1, 2, bytes, [bytes])).toBeDefined();
    headFields(bytes);
  });
  for (const head of heads)
    expect(typeof decodePeerMessage(1, 2, head, [head])).toBe(head === heads.at(-1) ? 'string' : 'object');
});

test('a length alone takes no memory', () => {
  for (const claim of [
    'dd01ffffff',
    'ddffffffff',
    'dfffffffff',
    '92dc7fff01',
    'c6ffffffff',
    'db7fffffff61',
    '9f01',
    'c1',
    '',
  ]) {
    expect(() => honestMsgpack(Buffer.from(claim, 'hex')), claim).toThrow('a length exceeds the remaining data');
  }
});

test('the handshake of peers', () => {
  let hello = Buffer.alloc(0);
  const options = {
    self: { nodeId: 1, name: 'n1', clusterId: 'c', incarnation: '01'.repeat(16), rejoining: false, machineVersion: 1 },
    secrets: ['a secret of the cluster'] as const,
    admit: () => undefined,
  };
  new Handshake(options, 2, (bytes) => (hello = Buffer.from(bytes)));
  tryMany(2, [hello], Nothing, (bytes) => {
    let said = 0;
    const outcome = new Handshake(options, 0, (answer) => (said += answer.length)).push(bytes);
    expect(outcome.kind).not.toBe('open');
    expect(said).toBeLessThan(1000);
  });
});

test('the configuration, with users', () => {
  const example = readFileSync(new URL('../../config/holdfast.conf', import.meta.url), 'utf8').replaceAll(
    /^# (?=[a-z-]+ )/gm,
    '',
  );
  const lines = example.split('\n').filter((line) => /^[a-z-]+ /.test(line));
  const parts = Array.from({ length: Math.ceil(lines.length / 8) }, (_, i) =>
    Buffer.from(lines.slice(8 * i, 8 * i + 8).join('\n')),
  );
  const users = Buffer.from(
    'user alice on >secret ~app:* %R~x &* +@all -@dangerous (+get ~y) +config|get\nuser default off resetpass\nbind "a\\x41" \'b\'',
  );
  tryMany(3, [...parts, users, Buffer.from(`port 1\n${'x'.repeat(100_000)}`)], OperationalError, (bytes) => {
    loadConfig(new MemoryFiles({ '/a.conf': bytes }), '/a.conf', []);
  });
});

test('keys of tokens, and tokens', async () => {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const pem = publicKey.export({ type: 'spki', format: 'pem' });
  const files = [
    Buffer.from(pem),
    Buffer.from(JSON.stringify({ keys: [publicKey.export({ format: 'jwk' })] })),
    Buffer.from(JSON.stringify({ a: pem })),
  ];
  tryMany(4, files, KeyFileError, (bytes) => readTokenKeys('keys', bytes));

  const dir = mkdtempSync(join(tmpdir(), 'holdfast-tokens-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, 'keys');
  writeFileSync(file, pem);
  const keys = new TokenKeys({ ...defaultValues(), 'token-key-file': file }, new StepClock());
  const token = await new SignJWT({ sub: 'alice', exp: 60 }).setProtectedHeader({ alg: 'EdDSA' }).sign(privateKey);
  const judge = (text: string): Promise<TokenVerdict> => new Promise((resolve) => keys.check(text, resolve));
  const alice = await judge(token);
  expect(alice).toEqual({ user: 'alice', expiresMs: 60_000 });
  const random = new Prng(seed, 5);
  const decoded = (text: string): string[] =>
    text.split('.').map((part) => Buffer.from(part, 'base64url').toString('hex'));
  for (const endMs = performance.now() + ROUND_MS; performance.now() < endMs;) {
    const text = almost(random, [Buffer.from(token)]).toString('latin1');
    const verdict = await judge(text);
    // Some ends of a text in base64 mean the same.
    if (!('fault' in verdict))
      expect([verdict, decoded(text)], `INPUT_SEED=${seed} ${text}`).toEqual([alice, decoded(token)]);
  }
});
