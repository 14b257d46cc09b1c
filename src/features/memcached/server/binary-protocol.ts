// memcached's binary protocol, with SASL PLAIN. Errors and their order are those of memcached 1.6.18.
//
// What must hold: a packet is judged by its header, before its body is kept. So a client can make the node keep no
// more than one item, and before its login no more than LOGIN_BYTES_MAX.
import { ITEM_BYTES_MAX } from '../../../store/keyspace/item.ts';
import { Status } from '../machine/outcomes.ts';
import {
  type Failure,
  failureOf,
  Failures,
  type Header,
  HEADER_BYTES,
  readHeader,
  REQUEST_MAGIC,
  respond,
  respondFailure,
  type Response,
} from './binary-packets.ts';
import type { Input } from './input.ts';
import { FAILED, type Outcome } from './outcome.ts';
import {
  type Answer,
  DISCOVERY_KEY,
  flushArgs,
  inTurn,
  KEY_BYTES_MAX,
  LOGIN_BYTES_MAX,
  MEMCACHED_VERSION,
  type Protocol,
  QUIT,
  type Request,
  type RequestHost,
  statsArgs,
  storeArgs,
  tooLarge,
} from './request.ts';

interface Packet {
  readonly header: Header;
  /** A quiet request gets no response for success; a quiet get none for a miss. */
  readonly isQuiet: boolean;
  readonly extras: Buffer;
  readonly key: string;
  readonly value: Buffer;
}

interface Operation {
  /** Allowed lengths of the extras. */
  readonly extras: readonly number[];
  readonly key: 'needed' | 'none' | 'optional';
  /** Longest value. */
  readonly valueMax: number;
  /** The request is served before the login. */
  readonly isOpen?: true;
  readonly request: (packet: Packet, host: RequestHost) => Request;
}

/** Exptime with which a counter is not created. */
const NOT_CREATED = 0xffff_ffff;
const SET = 0x01;

const fails =
  (header: Header, failure: Failure): Answer =>
  (_outcome, output) =>
    respondFailure(output, header, failure);

const responds =
  (header: Header, response: () => Response): Answer =>
  (_outcome, output) =>
    respond(output, header, response());

const nothing: Answer = () => undefined;

function failureIn({ status, error }: Outcome, notStored: Failure): Failure | undefined {
  switch (status) {
    case Status.ok:
      return undefined;
    case Status.notFound:
      return Failures.notFound;
    case Status.exists:
      return Failures.exists;
    case Status.notStored:
      return notStored;
    case Status.notNumber:
      return Failures.notNumber;
    default:
      return failureOf(error);
  }
}

/** Returns the answer of a write. `valueOf` gives the value of a response for success. */
function changed(
  { header, isQuiet }: Packet,
  notStored: Failure = Failures.notStored,
  valueOf: (outcome: Outcome) => string | Uint8Array = () => '',
): Answer {
  return (outcome, output) => {
    const failure = failureIn(outcome, notStored);
    if (failure !== undefined) respondFailure(output, header, failure);
    else if (!isQuiet) respond(output, header, { cas: outcome.cas, value: valueOf(outcome) });
  };
}

function got({ header, isQuiet }: Packet, key: string): Answer {
  return ({ status, error, cas, flags, bytes, start, end }, output) => {
    if (status === Status.ok) respond(output, header, { cas, flags, key, value: bytes.subarray(start, end) });
    else if (status === FAILED) respondFailure(output, header, failureOf(error));
    else if (isQuiet) return;
    else if (key === '') respondFailure(output, header, Failures.notFound);
    else respond(output, header, { status: Failures.notFound[0], key });
  };
}

const discovered = (header: Header, key: string, host: RequestHost): Request =>
  inTurn(responds(header, () => ({ flags: 0, key, value: host.nodes() })));

const OF_KEY = { extras: [0], key: 'needed', valueMax: 0 } as const;
const BARE = { extras: [0], key: 'none', valueMax: 0 } as const;

const get = (returnsKey: boolean): Operation => ({
  ...OF_KEY,
  request: (packet, host) => {
    const key = returnsKey ? packet.key : '';
    if (packet.key === DISCOVERY_KEY) return discovered(packet.header, key, host);
    return { kind: 'get', args: ['MEMCACHED', 'READ', packet.key, 'v', 'c'], answer: got(packet, key) };
  },
});

const touch = (options: readonly string[], returnsKey: boolean): Operation => ({
  ...OF_KEY,
  extras: [4],
  request: (packet) => ({
    kind: 'touch',
    args: ['MEMCACHED', 'FETCH', packet.key, `T${packet.extras.readUInt32BE(0)}`, ...options],
    answer: got(packet, returnsKey ? packet.key : ''),
  }),
});

const store = (given: string, notStored: Failure): Operation => ({
  extras: [8],
  key: 'needed',
  valueMax: ITEM_BYTES_MAX,
  request: (packet) => {
    const { header, extras, key, value } = packet;
    const mode = header.cas === 0n ? given : 'C';
    const args = storeArgs(key, value, mode, extras.readUInt32BE(0), extras.readUInt32BE(4), header.cas);
    return { kind: mode === 'C' ? 'cas' : 'set', args, answer: changed(packet, notStored) };
  },
});

const extend = (mode: string): Operation => ({
  ...OF_KEY,
  valueMax: ITEM_BYTES_MAX,
  request: (packet) => ({
    kind: 'set',
    args: storeArgs(packet.key, packet.value, mode, 0, 0, packet.header.cas),
    answer: changed(packet),
  }),
});

function counterOf({ bytes, start, end }: Outcome): Uint8Array {
  const counter = Buffer.alloc(8);
  counter.writeBigUInt64BE(BigInt(Buffer.from(bytes.subarray(start, end)).toString('latin1')));
  return counter;
}

const count = (kind: 'incr' | 'decr'): Operation => ({
  ...OF_KEY,
  extras: [20],
  request: (packet) => {
    const { header, extras, key } = packet;
    const args = ['MEMCACHED', 'COUNT', key, kind === 'incr' ? 'MI' : 'MD', `D${extras.readBigUInt64BE(0)}`];
    const exptime = extras.readUInt32BE(16);
    if (exptime !== NOT_CREATED) args.push(`N${exptime}`, `J${extras.readBigUInt64BE(8)}`);
    if (header.cas !== 0n) args.push(`C${header.cas}`);
    return { kind, args, answer: changed(packet, Failures.notStored, counterOf) };
  },
});

const remove: Operation = {
  ...OF_KEY,
  request: (packet) => {
    const { cas } = packet.header;
    const args = ['MEMCACHED', 'REMOVE', packet.key, ...(cas === 0n ? [] : [`C${cas}`])];
    return { kind: 'delete', args, answer: changed(packet) };
  },
};

const flush: Operation = {
  ...BARE,
  extras: [0, 4],
  request: (packet, host) => {
    const exptime = packet.extras.length === 0 ? 0 : packet.extras.readUInt32BE(0);
    return { kind: 'flush', args: flushArgs(exptime, host), answer: changed(packet) };
  },
};

const constant = (value: string): Operation => ({
  ...BARE,
  request: ({ header }) => inTurn(responds(header, () => ({ value }))),
});

const quit: Operation = {
  ...BARE,
  request: ({ header, isQuiet }) => inTurn(isQuiet ? nothing : responds(header, () => ({})), QUIT),
};

const stats: Operation = {
  ...OF_KEY,
  key: 'optional',
  request: ({ header, key: asked }, host) => {
    const group = asked.split(' ')[0]!;
    const fields = host.stats(group);
    if (fields === undefined) return inTurn(fails(header, Failures.notFound));
    return inTurn(({ status, error }, output) => {
      if (status === FAILED) return respondFailure(output, header, failureOf(error));
      for (const [key, value] of fields()) respond(output, header, { key, value: String(value) });
      respond(output, header, {});
    }, statsArgs(group));
  },
};

const config: Operation = {
  ...OF_KEY,
  request: ({ header, key }, host) =>
    key === 'cluster' ? discovered(header, '', host) : inTurn(fails(header, Failures.notFound)),
};

const AUTHENTICATED = (): string => 'Authenticated';

/** The value of PLAIN is an identity to act as, which is ignored, the user and the password, with NULs between. */
const logIn: Operation = {
  ...OF_KEY,
  valueMax: LOGIN_BYTES_MAX,
  isOpen: true,
  request: (packet) => {
    const { header, key, value } = packet;
    const user = value.indexOf(0) + 1;
    const password = value.indexOf(0, user) + 1;
    if (key !== 'PLAIN' || password === 0) return inTurn(fails(header, Failures.auth));
    const args = ['AUTH', value.subarray(user, password - 1), value.subarray(password)];
    return { kind: 'auth', args, answer: changed(packet, Failures.auth, AUTHENTICATED) };
  },
};

/** Operations by opcode, each with the opcode of its quiet form. */
const TABLE: ReadonlyArray<readonly [opcode: number, quiet: number | undefined, Operation]> = [
  [0x00, 0x09, get(false)],
  [SET, 0x11, store('S', Failures.notStored)],
  [0x02, 0x12, store('E', Failures.exists)],
  [0x03, 0x13, store('R', Failures.notFound)],
  [0x04, 0x14, remove],
  [0x05, 0x15, count('incr')],
  [0x06, 0x16, count('decr')],
  [0x07, 0x17, quit],
  [0x08, 0x18, flush],
  [0x0a, undefined, constant('')],
  [0x0b, undefined, { ...constant(MEMCACHED_VERSION), isOpen: true }],
  [0x0c, 0x0d, get(true)],
  [0x0e, 0x19, extend('A')],
  [0x0f, 0x1a, extend('P')],
  [0x10, undefined, stats],
  [0x1c, undefined, touch(['c'], false)],
  [0x1d, 0x1e, touch(['c', 'v'], false)],
  [0x20, undefined, { ...constant('PLAIN'), isOpen: true }],
  [0x21, undefined, logIn],
  [0x22, undefined, logIn],
  [0x23, 0x24, touch(['c', 'v'], true)],
  [0x60, undefined, config],
];

const ROWS = new Map(TABLE.flatMap((row) => [[row[0], row] as const, [row[1] ?? row[0], row] as const]));

function fits({ extras, key, valueMax }: Operation, { extrasLength, keyLength, bodyLength }: Header): boolean {
  if (key !== 'optional' && (key === 'needed') !== keyLength > 0) return false;
  return extras.includes(extrasLength) && (valueMax > 0 || bodyLength === extrasLength + keyLength);
}

export class BinaryProtocol implements Protocol {
  readonly #input: Input;
  readonly #host: RequestHost;

  constructor(input: Input, host: RequestHost) {
    this.#input = input;
    this.#host = host;
  }

  next(): Request | undefined {
    const input = this.#input;
    if (input.length < HEADER_BYTES) return undefined;
    if (input.bytes[input.at] !== REQUEST_MAGIC) return inTurn(nothing, QUIT);
    const header = readHeader(input.bytes, input.at);
    const { opcode, extrasLength, keyLength, bodyLength } = header;
    const [loud, quiet, operation] = ROWS.get(opcode) ?? [];
    const valueLength = bodyLength - extrasLength - keyLength;
    if (valueLength < 0) return inTurn(fails(header, Failures.unknown), QUIT);
    if (!this.#host.isLoggedIn && operation?.isOpen !== true) {
      const { noUsersError } = this.#host;
      return inTurn(fails(header, noUsersError === undefined ? Failures.auth : failureOf(noUsersError)), QUIT);
    }
    if (keyLength > KEY_BYTES_MAX || (operation !== undefined && !fits(operation, header)))
      return inTurn(fails(header, Failures.invalid), QUIT);
    if (operation === undefined) {
      input.skip(HEADER_BYTES + bodyLength);
      return inTurn(fails(header, Failures.unknown));
    }
    const isTooLarge = valueLength > operation.valueMax;
    if (input.length < HEADER_BYTES + bodyLength - (isTooLarge ? valueLength : 0)) return undefined;
    input.skip(HEADER_BYTES);
    const extras = input.take(extrasLength);
    const key = input.take(keyLength).toString('latin1');
    if (!isTooLarge)
      return operation.request(
        { header, isQuiet: opcode === quiet, extras, key, value: input.take(valueLength) },
        this.#host,
      );
    input.skip(valueLength);
    return tooLarge(key, loud === SET, fails(header, Failures.tooLarge));
  }
}
