import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { BulkEncoder, encodeMessage, FrameDecoder, PING_FRAME } from '../../../src/log/peers/peer-frame.ts';
import {
  PeerWire,
  MAC_RECORD_BYTES_MAX,
  MAC_RECORD_HEADER_BYTES,
  RecordCipher,
  type WireKeys,
} from '../../../src/log/peers/peer-wire.ts';

/** One end: what it writes, a buffer for each write, and what it has understood. */
class End {
  readonly written: Buffer[] = [];
  readonly items: string[] = [];
  readonly wire: PeerWire;

  constructor(keys: WireKeys | undefined) {
    let corked: Uint8Array[] | undefined;
    const socket = {
      write: (bytes: Uint8Array) => (corked === undefined ? this.written.push(Buffer.from(bytes)) : corked.push(bytes)),
      cork: () => (corked = []),
      uncork: () => {
        this.written.push(Buffer.concat(corked!));
        corked = undefined;
      },
    };
    const decoder = new FrameDecoder({
      message: (head, body) =>
        this.items.push([head, ...body].map((bytes) => Buffer.from(bytes).toString('latin1')).join('|')),
      ping: () => this.items.push('ping'),
      pong: () => this.items.push('pong'),
    });
    this.wire = new PeerWire(socket as unknown as Socket, decoder, keys);
  }
}

const [one, other] = [randomBytes(32), randomBytes(32)];
const sender = (encrypts: boolean): End => new End({ sending: one, receiving: other, encrypts });
const receiver = (encrypts: boolean): End => new End({ sending: other, receiving: one, encrypts });

/** Four records. */
function say(end: End): Buffer[] {
  end.wire.write([encodeMessage(Buffer.from('first'))]);
  end.wire.write([PING_FRAME]);
  const bulk = new BulkEncoder(Buffer.from('entries'), [Buffer.alloc(5000, 'a'), Buffer.alloc(6000, 'b')]);
  end.wire.write(bulk.next());
  end.wire.write([encodeMessage(Buffer.from('last'))]);
  expect(end.written).toHaveLength(4);
  return end.written;
}
const SAID = ['first', 'ping', `entries|${'a'.repeat(5000)}|${'b'.repeat(6000)}`, 'last'];

describe.each([true, false])('frames that are sealed, with encryption: %s', (encrypts) => {
  test('can be read on their way only without encryption', () => {
    const bytes = Buffer.concat(say(sender(encrypts)));
    for (const text of ['first', 'entries', 'a'.repeat(8), 'b'.repeat(8), 'last'])
      expect(bytes.includes(text), text).toBe(!encrypts);
  });

  test('arrive in order when one record has several', () => {
    const [from, to] = [sender(encrypts), receiver(encrypts)];
    from.wire.write([encodeMessage(Buffer.from('one')), PING_FRAME, encodeMessage(Buffer.from('two'))]);
    expect(to.wire.push(from.written[0]!)).toBeUndefined();
    expect(to.items).toEqual(['one', 'ping', 'two']);
  });

  test('arrive whole, in one chunk, byte by byte, and in chunks of any size', () => {
    const bytes = Buffer.concat(say(sender(encrypts)));
    for (const size of [bytes.length, 1, 7, MAC_RECORD_HEADER_BYTES, 1000]) {
      const to = receiver(encrypts);
      for (let at = 0; at < bytes.length; at += size)
        expect(to.wire.push(Buffer.from(bytes.subarray(at, at + size)))).toBeUndefined();
      expect(to.items, `chunks of ${size}`).toEqual(SAID);
    }
  });

  test('may be as large as the largest frame', () => {
    const from = sender(encrypts);
    const bulk = new BulkEncoder(Buffer.from('h'), [Buffer.alloc(3 * MiB, 'x')]);
    while (!bulk.done) from.wire.write(bulk.next());
    expect(Math.max(...from.written.map(({ length }) => length))).toBe(MAC_RECORD_HEADER_BYTES + MAC_RECORD_BYTES_MAX);
    const to = receiver(encrypts);
    for (const bytes of from.written) expect(to.wire.push(bytes)).toBeUndefined();
    expect(to.items[0]).toHaveLength(2 + 3 * MiB);
  });

  test('end the connection where any byte was changed, and nothing of that record is handed on', () => {
    const bytes = Buffer.concat(say(sender(encrypts)).slice(0, 2));
    const second = MAC_RECORD_HEADER_BYTES + PING_FRAME.length;
    for (let at = 0; at < bytes.length; at++) {
      const changed = Buffer.from(bytes);
      changed[at]! ^= 1;
      const to = receiver(encrypts);
      // A length that has grown may ask for what comes after.
      const faults = [to.wire.push(changed), to.wire.push(Buffer.alloc(MiB)), to.wire.push(Buffer.alloc(MiB))];
      expect(faults.join(''), `byte ${at}`).toMatch(/MAC of a record is wrong|a record claims/);
      expect(to.items).toEqual(at < bytes.length - second ? [] : ['first']);
    }
  });

  test.each<[string, (records: Buffer[]) => Buffer[], string[]]>([
    ['left out', ([a, , c, d]) => [a!, c!, d!], ['first']],
    ['repeated', ([a, b, c, d]) => [a!, b!, b!, c!, d!], ['first', 'ping']],
    ['moved', ([a, b, c, d]) => [a!, c!, b!, d!], ['first']],
    [
      'of another connection',
      ([a]) => [a!, Buffer.from(say(new End({ sending: randomBytes(32), receiving: other, encrypts }))[1]!)],
      ['first'],
    ],
    ['the receiver’s own', () => [Buffer.from(say(receiver(encrypts))[0]!)], []],
  ])('end the connection where a record is %s', (_name, tamper, before) => {
    const to = receiver(encrypts);
    const faults = tamper(say(sender(encrypts))).map((record) => to.wire.push(record));
    expect(faults.find((fault) => fault !== undefined)).toBe('the MAC of a record is wrong');
    expect(to.items).toEqual(before);
  });
});

describe('the cipher of one direction', () => {
  const zeros = Buffer.alloc(100);
  const recordsOf = (cipher: RecordCipher): Buffer[] =>
    Array.from({ length: 300 }, () => Buffer.concat(cipher.seal([zeros])));
  const opened = (cipher: RecordCipher, record: Buffer): Uint8Array | undefined =>
    cipher.open(record.subarray(MAC_RECORD_HEADER_BYTES), record.subarray(4, MAC_RECORD_HEADER_BYTES));

  test.each([undefined, 250])('never encrypts with the same key stream; bytes for a key: %s', (keyBytesMax) => {
    const records = recordsOf(new RecordCipher(one, true, keyBytesMax));
    expect(new Set(records.map((record) => record.toString('hex', MAC_RECORD_HEADER_BYTES))).size).toBe(records.length);
  });

  test('changes its key after a number of bytes, on both sides at the same record', () => {
    const records = recordsOf(new RecordCipher(one, true, 250));
    const [changing, unchanging] = [new RecordCipher(one, true, 250), new RecordCipher(one, true)];
    for (const record of records) expect(opened(changing, record)).toEqual(zeros);
    expect(records.findIndex((record) => opened(unchanging, record) === undefined)).toBe(3);
  });
});

test('without keys the frames stand there as they are', () => {
  const from = new End(undefined);
  from.wire.write([PING_FRAME]);
  expect(from.written).toEqual([Buffer.from(PING_FRAME)]);
  const to = new End(undefined);
  expect(to.wire.push(from.written[0]!)).toBeUndefined();
  expect(to.items).toEqual(['ping']);
});

test('frames stay whole and in order when the kernel takes only a part of them', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [[accepted]] = (await Promise.all([once(server, 'connection'), once(socket, 'connect')])) as [[Socket], []];
  onTestFinished(() => {
    socket.destroy();
    accepted.destroy();
    server.close();
  });
  const ignored = new FrameDecoder({ message: () => undefined, ping: () => undefined, pong: () => undefined });
  const wire = new PeerWire(socket, ignored, { sending: one, receiving: other, encrypts: true });
  const sent: string[] = [];
  const send = (done?: () => void): boolean => {
    const part = Buffer.alloc(100_003, `${sent.length},`);
    sent.push(`head|${part.toString('latin1')}`);
    return wire.write(new BulkEncoder(Buffer.from('head'), [part]).next(), done);
  };
  // Nobody reads yet, so the kernel's buffers fill. It may make room again between a short write and that of the rest.
  while (send() || socket.writableLength === 0);
  expect(sent.length).toBeGreaterThan(1);
  const written = new Promise<void>((resolve) => expect(send(resolve)).toBe(false));
  const to = receiver(true);
  const faults: unknown[] = [];
  accepted.on('data', (chunk: Buffer) => faults.push(to.wire.push(chunk)));
  await written;
  send();
  socket.end();
  await once(accepted, 'end');
  expect(faults.filter(Boolean)).toEqual([]);
  expect(to.items.map((item, i) => item === sent[i])).toEqual(sent.map(() => true));
});
