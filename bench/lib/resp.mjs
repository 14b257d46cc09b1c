// A small pipelined RESP2 client, without promises on its hot path.
//
// Replies are delivered in the order of the commands, each once and complete. An error reply fails the bench unless the
// caller expects it, because a figure that counts refused commands would be wrong.
import net from 'node:net';

const CR = 13;
const MINUS = 0x2d;
const DOLLAR = 0x24;
const STAR = 0x2a;
const COLON = 0x3a;

/** Encodes a command of string arguments as RESP. */
export function encode(args) {
  let text = `*${args.length}\r\n`;
  for (const arg of args) text += `$${Buffer.byteLength(arg)}\r\n${arg}\r\n`;
  return text;
}

/** Returns the end of the reply that begins at `at`, or −1 if it is incomplete. */
export function replyEnd(bytes, at) {
  const line = bytes.indexOf(CR, at);
  if (line < 0 || line + 1 >= bytes.length) return -1;
  const next = line + 2;
  const type = bytes[at];
  if (type !== DOLLAR && type !== STAR) return next;
  const count = integerAt(bytes, at);
  if (count < 0) return next;
  if (type === DOLLAR) return next + count + 2 <= bytes.length ? next + count + 2 : -1;
  let end = next;
  for (let i = 0; i < count; i++) {
    end = replyEnd(bytes, end);
    if (end < 0) return -1;
  }
  return end;
}

/** Parses the integer after the type byte at `at`. */
export function integerAt(bytes, at) {
  let i = at + 1;
  const negative = bytes[i] === MINUS;
  if (negative) i++;
  let value = 0;
  for (; bytes[i] !== CR; i++) value = value * 10 + bytes[i] - 48;
  return negative ? -value : value;
}

/** Parses a complete reply. An error reply becomes an Error. */
export function parseReply(bytes, at = 0) {
  const line = bytes.indexOf(CR, at);
  const head = bytes.toString('utf8', at + 1, line);
  switch (bytes[at]) {
    case MINUS:
      return new Error(head);
    case COLON:
      return Number(head);
    case DOLLAR:
      return head === '-1' ? null : bytes.toString('utf8', line + 2, line + 2 + Number(head));
    case STAR: {
      if (head === '-1') return null;
      const list = [];
      for (let i = 0, from = line + 2; i < Number(head); i++, from = replyEnd(bytes, from))
        list.push(parseReply(bytes, from));
      return list;
    }
    default:
      return head;
  }
}

export class Connection {
  #socket;
  #rest = undefined;
  /** Finds the end of a reply; another protocol replaces it. */
  replyEnd = replyEnd;
  /**
   * Called for each whole reply; the bytes are valid during the call only.
   * @type {(bytes: Buffer, start: number) => void}
   */
  onReply = () => {};
  /**
   * Called once if the connection fails, or a reply is an error.
   * @type {(error: Error) => void}
   */
  onFailure = (error) => {
    throw error;
  };

  static async open(port) {
    const socket = net.connect({ port, host: '127.0.0.1', noDelay: true });
    await new Promise((resolve, reject) => socket.once('connect', resolve).once('error', reject));
    return new Connection(socket, port);
  }

  constructor(socket, port) {
    this.#socket = socket;
    socket.removeAllListeners('error');
    socket.on('data', (chunk) => this.#data(chunk));
    socket.on('error', (error) => this.onFailure(error));
    socket.on('close', () => this.onFailure(new Error(`port ${port} closed the connection`)));
  }

  send(data) {
    return this.#socket.write(data);
  }

  close() {
    this.onFailure = () => {};
    this.#socket.destroy();
  }

  #data(chunk) {
    const bytes = this.#rest === undefined ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    while (at < bytes.length) {
      const end = this.replyEnd(bytes, at);
      if (end < 0) break;
      if (bytes[at] === MINUS) {
        this.onFailure(parseReply(bytes, at));
        return;
      }
      this.onReply(bytes, at);
      at = end;
    }
    this.#rest = at < bytes.length ? bytes.subarray(at) : undefined;
  }
}

/** A connection for single commands, such as INFO and CONFIG. */
export class Client {
  #connection;
  #waiting = [];

  static async open(port) {
    return new Client(await Connection.open(port));
  }

  constructor(connection) {
    this.#connection = connection;
    connection.onReply = (bytes, at) => this.#waiting.shift().resolve(parseReply(bytes, at));
    connection.onFailure = (error) => {
      for (const { reject } of this.#waiting.splice(0)) reject(error);
    };
  }

  call(...args) {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      this.#connection.send(encode(args));
    });
  }

  /** Returns the fields of the given INFO sections. */
  async info(...sections) {
    const text = await this.call('INFO', ...sections);
    return new Map(
      text
        .split('\r\n')
        .flatMap((line) =>
          /^[^#:]+:/.test(line) ? [[line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 1)]] : [],
        ),
    );
  }

  close() {
    this.#connection.close();
  }
}

/**
 * Sends a command whose reply may be very long, and resolves once all of it has arrived. The reply is not parsed, since
 * that would add to the time. An error reply throws.
 */
export function callUnread(port, words) {
  const marker = 'the reply before this one has ended';
  const end = `$${marker.length}\r\n${marker}\r\n`;
  return new Promise((resolve, reject) => {
    const socket = net.connect(port, '127.0.0.1', () => socket.write(encode(words) + encode(['ECHO', marker])));
    let isFirst = true;
    let tail = '';
    socket.on('error', reject);
    socket.on('close', () => reject(new Error(`the connection ended in the reply to ${words[0]}`)));
    socket.on('data', (data) => {
      if (isFirst && data[0] === 0x2d) reject(new Error(data.toString('latin1').split('\r\n')[0].slice(1)));
      isFirst = false;
      tail = (tail + data.subarray(Math.max(0, data.length - end.length)).toString('latin1')).slice(-end.length);
      if (tail !== end) return;
      resolve();
      socket.destroy();
    });
  });
}
