// Chunks of snapshots over the real peer port: who is asked, what is believed of the answers, and what a member takes
// as a request.
import { Packr } from 'msgpackr';
import { afterEach, describe, expect, test } from 'vitest';
import { OperationalError } from '../../../src/base/errors.ts';
import type { Logger } from '../../../src/base/interfaces/logger.ts';
import {
  SNAPSHOT_CHUNK_BYTES_MAX,
  type ChunkAnswer,
  type ChunkRequest,
} from '../../../src/base/interfaces/snapshot-chunks.ts';
import { Prng } from '../../../src/base/prng.ts';
import { decodeChunkAnswer, encodeChunkAnswer, encodeChunkRequest } from '../../../src/log/peers/chunk-messages.ts';
import { PeerChunks } from '../../../src/log/peers/peer-chunks.ts';
import { encodeMessage } from '../../../src/log/peers/peer-frame.ts';
import { TcpPeers } from '../../../src/log/peers/tcp-peers.ts';
import { NodeEntropy } from '../../../src/platform/node-entropy.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { rawObserver, SECRET, until } from './peer-node.ts';

const packr = new Packr({ useRecords: false, int64AsType: 'number' });
const silent: Logger = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };
const request: ChunkRequest = {
  manifestKey: 'cluster-c/snapshots/1/manifest.json',
  manifestSha256: 'ab'.repeat(32),
  part: 'data',
  from: 0,
  bytesMax: SNAPSHOT_CHUNK_BYTES_MAX,
};

const closers: (() => void)[] = [];
afterEach(() => {
  for (const close of closers.splice(0).reverse()) close();
});

class Member {
  readonly name: string;
  readonly host = '127.0.0.1';
  port = 0;
  readonly asked: ChunkRequest[] = [];
  /** undefined: it never answers. */
  answer: (asked: ChunkRequest) => ChunkAnswer | undefined;
  transport!: TcpPeers;

  constructor(name: string, answer: (asked: ChunkRequest) => ChunkAnswer | undefined) {
    this.name = name;
    this.answer = answer;
  }

  async start(): Promise<this> {
    this.transport = new TcpPeers({
      nodeId: 1,
      name: this.name,
      clusterId: 'c',
      incarnation: '01'.repeat(16),
      rejoining: false,
      machineVersion: 1,
      secrets: [SECRET],
      peers: new Map(),
      listenPort: 0,
      timings: { idleTimeoutMs: 600, handshakeTimeoutMs: 500 },
      entropy: new NodeEntropy(),
      logger: silent,
    });
    closers.push(() => this.transport.close());
    this.transport.observe({
      admit: () => undefined,
      fetch: () => expect.unreachable(),
      chunk: (observer, asked) => {
        this.asked.push(asked);
        const answer = this.answer(asked);
        if (answer !== undefined) this.transport.answerChunk(observer, answer);
      },
      gone: () => undefined,
    });
    this.port = await this.transport.listen();
    this.transport.start({
      admit: () => ({ code: 'wrong-node', text: 'no peers' }),
      connected: () => undefined,
      disconnected: () => undefined,
      message: () => undefined,
      refused: () => undefined,
    });
    return this;
  }
}

const started = (name: string, answer: Member['answer']): Promise<Member> => new Member(name, answer).start();
const nowhere = { name: 'gone', host: '127.0.0.1', port: 1 };
const from =
  (content: Uint8Array) =>
  ({ from: at, bytesMax }: ChunkRequest): ChunkAnswer => ({
    bytes: content.slice(at, at + bytesMax),
    totalBytes: content.length,
  });

function reader(members: readonly { name: string; host: string; port: number }[]): PeerChunks {
  const chunks = new PeerChunks({
    members: () => members,
    isAdmitted: (name) => name !== 'stranger',
    secrets: [SECRET],
    clusterId: 'c',
    name: 'node n9',
    logger: silent,
    timings: { handshakeTimeoutMs: 500, idleTimeoutMs: 400, answerTimeoutMs: 300 },
  });
  closers.push(() => chunks.close());
  return chunks;
}

const failure = async (reading: Promise<unknown>): Promise<OperationalError> => {
  const thrown: unknown = await reading.then(
    () => expect.unreachable(),
    (error: unknown) => error,
  );
  expect(thrown).toBeInstanceOf(OperationalError);
  return thrown as OperationalError;
};

describe('a node that asks its peers', () => {
  test('takes bytes that no checksum names only from a member that consensus has admitted', async () => {
    const members = [await started('stranger', from(Uint8Array.of(1))), await started('n2', from(Uint8Array.of(2)))];
    const chunks = reader(members);
    const answers = [await chunks.read(request), await chunks.read(request, true)];
    expect(answers.map(({ bytes }) => bytes[0])).toEqual([1, 2]);
  });

  test('gets all of a part, a chunk at a time, on one connection', async () => {
    const content = Buffer.alloc(3 * SNAPSHOT_CHUNK_BYTES_MAX + 17);
    for (let at = 0; at < content.length; at += 4)
      content.writeUInt32LE(at % 2 ** 32, Math.min(at, content.length - 4));
    const member = await started('n1', from(content));
    const chunks = reader([member]);
    expect(chunks.hasPeers).toBe(true);
    const got: Uint8Array[] = [];
    for (let at = 0; at < content.length; at += got.at(-1)!.length)
      got.push((await chunks.read({ ...request, from: at })).bytes);
    expect(Buffer.concat(got).equals(content)).toBe(true);
    expect(member.asked.map(({ from: at }) => at)).toEqual([0, 1, 2, 3].map((n) => n * SNAPSHOT_CHUNK_BYTES_MAX));
    expect((await chunks.read({ ...request, from: 5, bytesMax: 7 })).bytes).toEqual(content.subarray(5, 12));
  });

  test('goes on with the one that has it, past those that are gone, silent, or do not have it', async () => {
    const content = Buffer.from('0123456789');
    const [without, mute, has] = [
      await started('n1', () => ({ absent: 'it has not found this snapshot' })),
      await started('n2', () => undefined),
      await started('n3', from(content)),
    ];
    const chunks = reader([nowhere, without, mute, has]);
    expect(Buffer.from((await chunks.read(request)).bytes).toString()).toBe('0123456789');
    await chunks.read({ ...request, from: 5 });
    expect([without.asked.length, mute.asked.length, has.asked.length]).toEqual([1, 1, 2]);
    // Where it breaks off, whoever else has it goes on.
    has.transport.close();
    without.answer = from(content);
    expect(Buffer.from((await chunks.read({ ...request, from: 8 })).bytes).toString()).toBe('89');
  });

  test('hears that nobody has it, or that not all could be asked', async () => {
    const [a, b] = [await started('n1', () => ({ absent: 'no' })), await started('n2', () => ({ absent: 'nor here' }))];
    const nobody = await failure(reader([a, b]).read(request));
    expect([nobody.code, nobody.message]).toEqual(['OBJECT_NOT_FOUND', expect.stringMatching(/n1: no; n2: nor here/)]);
    expect((await failure(reader([a, nowhere]).read(request))).code).toBe('PEER');
    const alone = reader([]);
    expect(alone.hasPeers).toBe(false);
    expect((await failure(alone.read(request))).message).toMatch(/there is no peer to ask/);
  });

  test('does not ask again whom it distrusts, until it begins anew', async () => {
    const [bad, good] = [await started('n1', from(Buffer.from('bad'))), await started('n2', from(Buffer.from('yes')))];
    const chunks = reader([bad, good]);
    const text = async (): Promise<string> => Buffer.from((await chunks.read(request)).bytes).toString();
    expect(await text()).toBe('bad');
    chunks.distrust();
    expect([await text(), await text()]).toEqual(['yes', 'yes']);
    chunks.distrust();
    expect((await failure(chunks.read(request))).code).toBe('PEER');
    chunks.close();
    expect(await text()).toBe('bad');
  });

  test('another secret or cluster gives nothing', async () => {
    const member = await started('n1', from(Buffer.from('secret')));
    for (const wrong of [{ secrets: ['another long secret altogether'] as const }, { clusterId: 'other' }]) {
      const chunks = new PeerChunks({
        members: () => [member],
        secrets: [SECRET],
        clusterId: 'c',
        name: 'x',
        logger: silent,
        ...wrong,
      });
      expect((await failure(chunks.read(request))).code).toBe('PEER');
    }
    expect(member.asked).toEqual([]);
  });
});

describe('answers that are not believed', () => {
  const answered = (answer: ChunkAnswer, asked: Partial<ChunkRequest> = {}): ChunkAnswer | string => {
    const { head, body } = encodeChunkAnswer(answer);
    return decodeChunkAnswer(head, body, { ...request, ...asked });
  };

  test('more than was asked for, beyond the end, nothing where there is something', () => {
    expect(answered({ bytes: new Uint8Array(11), totalBytes: 100 }, { bytesMax: 10 })).toMatch(/it sent 11 bytes/);
    expect(answered({ bytes: new Uint8Array(11), totalBytes: 100 }, { from: 90 })).toMatch(/from 90 of 100/);
    expect(answered({ bytes: new Uint8Array(0), totalBytes: 100 })).toMatch(/it sent 0 bytes/);
    expect(answered({ bytes: new Uint8Array(0), totalBytes: 0 })).toEqual({ bytes: new Uint8Array(0), totalBytes: 0 });
    expect(answered({ bytes: new Uint8Array(10), totalBytes: 100 }, { from: 90 })).toEqual({
      bytes: new Uint8Array(10),
      totalBytes: 100,
    });
  });

  test('a flipped bit, and what is no answer', () => {
    const { head, body } = encodeChunkAnswer({ bytes: Uint8Array.of(1, 2, 3), totalBytes: 3 });
    expect(decodeChunkAnswer(head, [Uint8Array.of(1, 2, 2)], request)).toMatch(/CRC-32/);
    expect(decodeChunkAnswer(head, [], request)).toMatch(/0 bytes/);
    for (const fields of [[9], [6, 1, 1, ''], [9, -1, 0, ''], [9, 1.5, 0, ''], [9, 3, 'x', ''], [9, 3, 0, 7], 'text']) {
      expect(typeof decodeChunkAnswer(packr.pack(fields), body, request)).toBe('string');
    }
    const seed = freshSeed();
    const prng = new Prng(seed);
    for (let i = 0; i < 500; i++) {
      const bytes = Uint8Array.from({ length: prng.below(30) }, () => prng.below(256));
      const answer = decodeChunkAnswer(bytes, [bytes], request);
      expect(typeof answer === 'string' || 'absent' in answer, `seed ${seed}`).toBe(true);
    }
  });
});

describe('a member ends the connection of whoever asks', () => {
  const SHA = 'ab'.repeat(32);
  const heads: [string, unknown[]][] = [
    ['for a path', [8, '../../identity.json', SHA, 2, 0, 10]],
    ['for an absolute path', [8, '/etc/passwd', SHA, 2, 0, 10]],
    ['with no checksum', [8, 'k', 'ab', 2, 0, 10]],
    ['for a part that there is not', [8, 'k', SHA, 3, 0, 10]],
    ['from below 0', [8, 'k', SHA, 2, -1, 10]],
    ['from 2^53', [8, 'k', SHA, 2, 2 ** 53, 10]],
    ['for nothing', [8, 'k', SHA, 2, 0, 0]],
    ['for too much', [8, 'k', SHA, 2, 0, SNAPSHOT_CHUNK_BYTES_MAX + 1]],
    ['for a fraction', [8, 'k', SHA, 2, 0.5, 10]],
    ['with more fields', [8, 'k', SHA, 2, 0, 10, 1]],
    ['with a long key', [8, 'k'.repeat(600), SHA, 2, 0, 10]],
  ];
  test.each(heads)('%s', async (_what, fields) => {
    const member = await started('n1', () => expect.unreachable());
    const { send, closed } = await rawObserver(member.port);
    send(encodeMessage(packr.pack(fields)));
    await until(closed, 'the end');
    expect(member.asked).toEqual([]);
  });

  test('a second time before the answer', async () => {
    const member = await started('n1', () => undefined);
    const { send, closed } = await rawObserver(member.port);
    send(encodeMessage(encodeChunkRequest(request)));
    send(encodeMessage(encodeChunkRequest(request)));
    await until(closed, 'the end');
    expect(member.asked).toHaveLength(1);
  });
});
