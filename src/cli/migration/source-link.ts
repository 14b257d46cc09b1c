// Connection to a redis-server or Valkey that treats this process as a replica: it sends all data as an RDB file, or
// only what is missing, and then every change.
//
// What must hold: the source is told what is applied, so that its WAIT is right; and at least every second, or it
// considers this replica lost.
import type net from 'node:net';
import { errorText, OperationalError } from '../../base/errors.ts';
import { MiB } from '../../base/limits.ts';
import { errorOf, RespClient, type RespAddress } from '../../client/resp-client.ts';
import { commandFrame } from '../../resp/frame.ts';

/**
 * Most bytes that wait here during the first sync. More stay at the source, up to its client-output-buffer-limit for
 * replicas.
 */
const HELD_BYTES_MAX = 1024 * MiB;
/**
 * Release that this replica names. Valkey then sends a file of RDB version 80, all of whose types are known here, and
 * Holdfast sends every stream inside its file.
 */
const VALKEY_VERSION_READ = '9.1.3';
const ACKNOWLEDGE_MS = 1000;
/** Longest silence of a source. It pings its replicas every 10 s by default, and sends newlines before a file. */
const SILENCE_MS_MAX = 60_000;
const LINE_BYTES_MAX = 1024;
const EOF_DELIMITER_BYTES = 40;
const LF = 0x0a;

/** Position in a source's history. */
export interface StreamPlace {
  readonly history: string;
  readonly offset: number;
}

/** The source lacks the commands of replication, or does not allow them to this user. */
export class ReplicationRefused extends OperationalError {}

function refusal(address: string, command: string, error: string): OperationalError {
  const text = `${address} answered ${command} with: ${error.trim().slice(0, 200)}`;
  return /^(NOPERM|ERR) /.test(error) ? new ReplicationRefused('PEER', text) : new OperationalError('PEER', text);
}

export class SourceLink {
  readonly address: string;
  readonly #socket: net.Socket;
  #chunks: Uint8Array[] = [];
  #heldBytes = 0;
  #ended: string | undefined;
  #wake: (() => void) | undefined;
  #acknowledged: number | undefined;
  readonly #timer: NodeJS.Timeout;
  /** Start of the stream. */
  place: StreamPlace = { history: '', offset: 0 };
  /** The source sends all data first. */
  isFull = false;

  private constructor(socket: net.Socket, address: string) {
    this.#socket = socket;
    this.address = address;
    const end = (reason: string): void => {
      this.#ended ??= reason;
      this.#wake?.();
    };
    socket.on('data', (chunk: Buffer) => {
      this.#chunks.push(chunk);
      this.#heldBytes += chunk.length;
      if (this.#heldBytes > HELD_BYTES_MAX) socket.pause();
      this.#wake?.();
    });
    socket.on('error', (error) => end(errorText(error)));
    socket.on('close', () => end('the connection ended'));
    socket.on('timeout', () => socket.destroy(new Error('timed out waiting for data')));
    socket.setTimeout(SILENCE_MS_MAX);
    this.#timer = setInterval(() => this.#notify(), ACKNOWLEDGE_MS);
  }

  /** `from` is the position of data that exist already. */
  static async open(address: RespAddress, from: StreamPlace | undefined): Promise<SourceLink> {
    const client = await RespClient.connect(address);
    try {
      // Valkey writes its file for the version that a replica names. Without one it assumes an old version, without
      // fields that expire. Other servers do not know the option.
      const version = client.send(['REPLCONF', 'version', VALKEY_VERSION_READ]);
      const capabilities = client.sendNow(['REPLCONF', 'capa', 'eof', 'capa', 'psync2']);
      const error = errorOf((await Promise.all([version, capabilities]))[1]);
      if (error !== undefined) throw refusal(client.address, 'REPLCONF', error);
    } catch (thrown) {
      client.close();
      throw thrown;
    }
    const link = new SourceLink(client.handOver(), client.address);
    try {
      link.#socket.write(commandFrame(['PSYNC', from?.history ?? '?', from === undefined ? -1 : from.offset + 1]));
      const answer = await link.line();
      const [status, history, offset] = answer.split(' ');
      if (status === '+FULLRESYNC' && history !== undefined) {
        link.isFull = true;
        link.place = { history, offset: Number(offset) };
      } else if (status === '+CONTINUE' && from !== undefined)
        link.place = { history: history ?? from.history, offset: from.offset };
      else throw refusal(link.address, 'PSYNC', answer.replace(/^-/, ''));
      return link;
    } catch (thrown) {
      link.close();
      throw thrown;
    }
  }

  get hasMore(): boolean {
    return this.#chunks.length > 0;
  }

  get isLost(): boolean {
    return this.#ended !== undefined;
  }

  get lossText(): string {
    return `the connection to ${this.address} is lost: ${this.#ended}`;
  }

  async more(msMax: number): Promise<void> {
    if (this.#chunks.length > 0) return;
    if (this.#ended !== undefined) throw new OperationalError('PEER', this.lossText);
    this.#socket.resume();
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, msMax);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  async chunk(): Promise<Uint8Array> {
    while (this.#chunks.length === 0) await this.more(SILENCE_MS_MAX);
    const chunk = this.#chunks.shift()!;
    this.#heldBytes -= chunk.length;
    if (this.#heldBytes < HELD_BYTES_MAX / 2) this.#socket.resume();
    return chunk;
  }

  #giveBack(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    this.#chunks.unshift(chunk);
    this.#heldBytes += chunk.length;
  }

  /** Reads a line. Skips empty ones, which only show that the source is alive. */
  async line(): Promise<string> {
    let text = '';
    for (;;) {
      const chunk = await this.chunk();
      const end = chunk.indexOf(LF);
      text += Buffer.from(chunk.subarray(0, end < 0 ? chunk.length : end)).toString('latin1');
      if (text.length > LINE_BYTES_MAX)
        throw new OperationalError('PEER', `${this.address} did not answer like a redis-server`);
      if (end < 0) continue;
      this.#giveBack(chunk.subarray(end + 1));
      text = text.trim();
      if (text !== '') return text;
    }
  }

  /** Reads the file before the stream. `total` is 0 if the source does not state it. */
  async file(take: (chunk: Uint8Array, done: number, total: number) => void): Promise<void> {
    const head = await this.line();
    if (!/^\$(\d+|EOF:[^]{40})$/.test(head))
      throw new OperationalError('PEER', `${this.address} sent no file: ${head.slice(0, 200)}`);
    if (head.startsWith('$EOF:')) await this.#delimitedFile(Buffer.from(head.slice(5), 'latin1'), take);
    else await this.#sizedFile(Number(head.slice(1)), take);
    this.acknowledge(this.place.offset);
  }

  async #sizedFile(total: number, take: (chunk: Uint8Array, done: number, total: number) => void): Promise<void> {
    for (let done = 0; done < total;) {
      const chunk = await this.chunk();
      const part = chunk.subarray(0, total - done);
      done += part.length;
      take(part, done, total);
      this.#giveBack(chunk.subarray(part.length));
    }
  }

  /** Reads up to the delimiter. The stream may follow directly. */
  async #delimitedFile(
    delimiter: Buffer,
    take: (chunk: Uint8Array, done: number, total: number) => void,
  ): Promise<void> {
    let rest = Buffer.alloc(0);
    for (let done = 0; ;) {
      const bytes = Buffer.concat([rest, await this.chunk()]);
      const end = bytes.indexOf(delimiter);
      const part = bytes.subarray(0, end < 0 ? Math.max(0, bytes.length - EOF_DELIMITER_BYTES) : end);
      done += part.length;
      if (part.length > 0) take(part, done, 0);
      if (end >= 0) return this.#giveBack(bytes.subarray(end + EOF_DELIMITER_BYTES));
      rest = bytes.subarray(part.length);
    }
  }

  acknowledge(offset: number, atOnce = false): void {
    const isFirst = this.#acknowledged === undefined;
    this.#acknowledged = offset;
    if (isFirst || atOnce) this.#notify();
  }

  #notify(): void {
    if (this.#acknowledged !== undefined && this.#ended === undefined)
      this.#socket.write(commandFrame(['REPLCONF', 'ACK', this.#acknowledged]));
  }

  close(): void {
    clearInterval(this.#timer);
    this.#socket.destroy();
  }
}
