// Handshake on a new peer connection: proves to each side who the other is and that it knows the cluster secret. Pure
// over bytes; tcp-peers.ts owns the sockets and the time limit. Version 2, little-endian. D dials, A accepts:
//
//  D → A  1 hello      introduction of D
//  A → D  2 challenge  introduction of A             or 6 rejection: version
//  D → A  3 proof      HMAC(secret, D's label ‖ hello ‖ challenge)
//  A → D  4 welcome    HMAC(secret, A's label ‖ hello ‖ challenge), verdict     or 6 rejection: secret
//  D → A  5 verdict    and then frames (peer-frame.ts, peer-wire.ts), without waiting
//         7 code       follows a verdict of 2 at once, from the same side
//
//  each message:  u16 length of the bytes after the header, u8 kind, u8 zero, then
//  introduction:  8 magic, u16 version, u32 own node id, u32 node id meant, 16 incarnation, u8 flags (1 = rejoining, 2
//                 = observer; the other six bits: newest machine version that it runs, less 1), 32 nonce, u8 length of
//                 the cluster id, cluster id
//  proof:         32 bytes
//  welcome:       32 bytes of proof, verdict
//  verdict:       u8 (0 = admitted, 2 = refused, and a code follows; any other = refused), text of the refusal
//  code:          JSON (src/base/refusals/handshake.ts)
//  rejection:     u8 reason (1 = secret, 2 = version), u16 own version
//
// The HMACs (SHA-256) cover both introductions as sent. Fresh nonces from both sides make a replay worthless, the
// labels a reflection. D proves itself first, so a client that can merely connect to a node gets nothing computed from
// the secret. An attacker at a peer's address gets D's proof, against which it can test guesses: a cluster secret must
// be long and random. Neither side admits the other, or shows its texts, before its proof.
//
// A side says three things by fixed bytes in its nonce, whose other bytes, at least 12, are random:
//
//  offset size
//   0     8   SEALS: it has no TLS on this connection
//   8     8   HOLDS: it has machine-version-hold
//  16     4   ENCRYPTS: it can encrypt frames
//
// Frames are encrypted if both sides can, either has no TLS, and the secret is not empty. Otherwise they only get a MAC
// if neither has TLS, and else nothing. The key is HMAC(secret, the label for that protection and the frames' sender ‖
// hello ‖ challenge). The proofs cover the nonces, so an attacker between the nodes can't lower the protection, not even
// by adding TLS towards one side.
//
// While the secret is being replaced, A accepts a proof by either secret, and goes on with the one that D has used.
//
// An observer (the snapshotter) is no member: it has node id 0 and incarnation zero, and may accept any member that
// answers (node id meant: 0xffffffff). It proves the same secret, and is admitted by its own callback.
//
// Valid: all bytes of a side within HANDSHAKE_BYTES_MAX, messages in this order, of exactly these sizes.
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { assert } from '../../base/assert.ts';
import type { ClusterSecrets } from '../../base/cluster-secrets.ts';
import { KiB } from '../../base/limits.ts';
import type { PeerIdentity } from '../../base/interfaces/transport.ts';
import {
  decodeHandshakeCode,
  encodeHandshakeCode,
  type HandshakeRefusal,
  otherClusterRefusal,
} from '../../base/refusals/handshake.ts';
import { printable } from '../../base/quoted.ts';
import type { WireKeys } from './peer-wire.ts';

export const HANDSHAKE_BYTES_MAX = 1 * KiB;
export const CLUSTER_ID_BYTES_MAX = 64;

/** Node id with which an observer means any member that answers. */
export const ANY_MEMBER = 0xffff_ffff;
/** Node id of a node without a data directory. Its `admit` is asked about every member, and must refuse. */
export const NO_NODE = 0xffff_fffe;
/** Incarnation of an observer that only makes an inquiry (inquiries.ts). */
export const INQUIRER = 'f'.repeat(32);

const VERSION = 2;
const MAGIC = Buffer.from('HOLDPEER', 'latin1');
const HEADER_BYTES = 4;
const NONCE_BYTES = 32;
const PROOF_BYTES = 32;
const INTRODUCTION_BYTES = 8 + 2 + 4 + 4 + 16 + 1 + NONCE_BYTES + 1;
const TEXT_CHARS_MAX = 600;

const HELLO = 1;
const CHALLENGE = 2;
const PROOF = 3;
const WELCOME = 4;
const VERDICT = 5;
const REJECTION = 6;
const CODE = 7;
const ADMITTED = 0;
const REFUSED_WITH_CODE = 2;
const FLAG_REJOINING = 1;
const FLAG_OBSERVER = 2;
/** Position of the machine version in the flags. */
const MACHINE_VERSION_SHIFT = 2;
const MACHINE_VERSION_MAX = 64;
const REASON_SECRET = 1;
const REASON_VERSION = 2;

const HTTP_REQUEST = /^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS|CONNECT|TRACE) /;
const HTTP_METHOD_BYTES_MAX = 8;

const DIALER_LABEL = 'holdfast peer 1: dialer\n';
const ACCEPTOR_LABEL = 'holdfast peer 1: acceptor\n';
const framesLabel = (sender: 'dialer' | 'acceptor', encrypts: boolean): string =>
  `holdfast peer 1: ${encrypts ? 'encrypted frames' : 'frames'} of the ${sender}\n`;

const SEALS = Buffer.from('SEALED 1', 'latin1');
/** Offset of the nonce in the body of an introduction. */
const NONCE_AT = 35;
const HOLDS = Buffer.from('HOLDING1', 'latin1');
const HOLDS_AT = NONCE_AT + SEALS.length;
const ENCRYPTS = Buffer.from('GCM1', 'latin1');
const ENCRYPTS_AT = HOLDS_AT + HOLDS.length;

export interface HandshakeSelf {
  readonly nodeId: number;
  readonly name: string;
  /** Id of the cluster; empty while it is not known, and then ids are not compared. */
  readonly clusterId: string;
  readonly incarnation: string;
  readonly rejoining: boolean;
  /** Newest machine version that this build runs. */
  readonly machineVersion: number;
  readonly holdsVersion?: boolean | undefined;
  /** True for an observer, which tails the log without being a member; `nodeId` is 0 then. */
  readonly observer?: boolean;
}

export interface HandshakeOptions {
  readonly self: HandshakeSelf;
  /** A dialer proves only the first. */
  readonly secrets: ClusterSecrets;
  /** True if this side has TLS. If the other side has too, frames are not sealed. */
  readonly plainFrames?: boolean;
  /** Called once, after the peer's proof and the comparison of ids; a returned refusal is sent to the peer. */
  admit(peer: PeerIdentity): HandshakeRefusal | undefined;
  /** Called like admit, for an observer. Without it, observers are refused. */
  readonly admitObserver?: (isInquirer: boolean) => HandshakeRefusal | undefined;
}

/** Reason for a handshake that failed before the peer proved itself. */
type UnprovedFault = 'malformed' | 'version' | 'secret';
type RefusalFault = 'refused-by-us' | 'refused-by-peer';
export type HandshakeFault = UnprovedFault | RefusalFault;

export type HandshakeOutcome =
  | { readonly kind: 'pending' }
  | {
      readonly kind: 'open';
      readonly peer: PeerIdentity;
      readonly observer: boolean;
      readonly clusterId: string;
      /** True if the dialer has proved this acceptor's previous secret. */
      readonly isByPreviousSecret: boolean;
      readonly keys: WireKeys | undefined;
      readonly rest: Uint8Array;
    }
  | HandshakeFailure;

export type HandshakeFailure = { readonly kind: 'failed'; readonly nodeId: number; readonly text: string } & (
  | { readonly fault: UnprovedFault; readonly refusal?: undefined }
  | { readonly fault: RefusalFault; readonly refusal: HandshakeRefusal }
);

interface Introduction {
  readonly version: number;
  readonly nodeId: number;
  readonly meantId: number;
  readonly incarnation: string;
  readonly rejoining: boolean;
  readonly observer: boolean;
  readonly machineVersion: number;
  readonly holdsVersion: boolean;
  readonly seals: boolean;
  readonly encrypts: boolean;
  readonly clusterId: string;
}

const PENDING: HandshakeOutcome = { kind: 'pending' };

/** Makes a peer's text fit for a log line: printable ASCII of bounded length. */
function cleanText(text: string): string {
  return printable(text, TEXT_CHARS_MAX);
}

function encode(kind: number, ...pieces: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat(pieces);
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUInt16LE(body.length, 0);
  header[2] = kind;
  return Buffer.concat([header, body]);
}

function encodeIntroduction(kind: number, { self, plainFrames }: HandshakeOptions, meantId: number): Buffer {
  const fixed = Buffer.alloc(INTRODUCTION_BYTES);
  const clusterId = Buffer.from(self.clusterId, 'utf8');
  assert(
    self.machineVersion >= 1 && self.machineVersion <= MACHINE_VERSION_MAX,
    () => `machine version ${self.machineVersion} does not fit in the handshake`,
  );
  MAGIC.copy(fixed, 0);
  fixed.writeUInt16LE(VERSION, 8);
  fixed.writeUInt32LE(self.nodeId, 10);
  fixed.writeUInt32LE(meantId, 14);
  Buffer.from(self.incarnation, 'hex').copy(fixed, 18);
  fixed[34] =
    (self.rejoining ? FLAG_REJOINING : 0) |
    (self.observer === true ? FLAG_OBSERVER : 0) |
    ((self.machineVersion - 1) << MACHINE_VERSION_SHIFT);
  randomBytes(NONCE_BYTES).copy(fixed, NONCE_AT);
  if (plainFrames !== true) SEALS.copy(fixed, NONCE_AT);
  if (self.holdsVersion === true) HOLDS.copy(fixed, HOLDS_AT);
  ENCRYPTS.copy(fixed, ENCRYPTS_AT);
  fixed[67] = clusterId.length;
  return encode(kind, fixed, clusterId);
}

/**
 * Returns the introduction in the body of a message, or undefined if the bytes are none. Fields of another version are
 * not checked.
 */
function decodeIntroduction(body: Buffer): Introduction | undefined {
  if (body.length < INTRODUCTION_BYTES || !MAGIC.equals(body.subarray(0, 8))) return undefined;
  const version = body.readUInt16LE(8);
  if (version === VERSION) {
    const clusterIdBytes = body[67] ?? 0;
    if (clusterIdBytes > CLUSTER_ID_BYTES_MAX || body.length !== INTRODUCTION_BYTES + clusterIdBytes) return undefined;
  }
  const flags = body[34] ?? 0;
  const says = (bytes: Buffer, at: number): boolean => bytes.equals(body.subarray(at, at + bytes.length));
  return {
    version,
    nodeId: body.readUInt32LE(10),
    meantId: body.readUInt32LE(14),
    incarnation: body.toString('hex', 18, 34),
    rejoining: (flags & FLAG_REJOINING) !== 0,
    observer: (flags & FLAG_OBSERVER) !== 0,
    machineVersion: (flags >>> MACHINE_VERSION_SHIFT) + 1,
    holdsVersion: says(HOLDS, HOLDS_AT),
    seals: says(SEALS, NONCE_AT),
    encrypts: says(ENCRYPTS, ENCRYPTS_AT),
    clusterId: body.toString('utf8', INTRODUCTION_BYTES),
  };
}

/** Returns the message that ends with the verdict, and after a refusal the message with its code. */
function encodeVerdict(
  kind: number,
  refusal: HandshakeRefusal | undefined,
  proof: Uint8Array = Buffer.alloc(0),
): Buffer {
  if (refusal === undefined) return encode(kind, proof, Buffer.of(ADMITTED));
  return Buffer.concat([
    encode(kind, proof, Buffer.of(REFUSED_WITH_CODE), Buffer.from(cleanText(refusal.text), 'latin1')),
    encode(CODE, Buffer.from(encodeHandshakeCode(refusal))),
  ]);
}

/** Either side of a handshake. The caller pushes bytes until it is open or has failed. */
export class Handshake {
  readonly #options: HandshakeOptions;
  readonly #write: (bytes: Uint8Array) => void;
  /** Node that a dialer wants to reach, or ANY_MEMBER; 0 for an acceptor. */
  readonly #meantId: number;
  readonly #received = Buffer.allocUnsafe(HANDSHAKE_BYTES_MAX);
  #fill = 0;
  /** Number of bytes in #received that were handled as messages. */
  #at = 0;
  #expected: number;
  #hello: Buffer | undefined;
  #challenge: Buffer | undefined;
  #peer: Introduction | undefined;
  /** Secret of this connection. */
  #secret: string;
  /** Text of the peer's refusal, while its code is awaited. */
  #refusalText = '';

  constructor(options: HandshakeOptions, meantId: number, write: (bytes: Uint8Array) => void) {
    this.#options = options;
    this.#write = write;
    this.#meantId = meantId;
    this.#secret = options.secrets[0];
    this.#expected = meantId === 0 ? HELLO : CHALLENGE;
    if (meantId !== 0) {
      this.#hello = encodeIntroduction(HELLO, options, meantId);
      write(this.#hello);
    }
  }

  push(chunk: Uint8Array): HandshakeOutcome {
    const room = HANDSHAKE_BYTES_MAX - this.#fill;
    const taken = Math.min(room, chunk.length);
    this.#received.set(chunk.subarray(0, taken), this.#fill);
    this.#fill += taken;
    for (;;) {
      if (this.#fill - this.#at < HEADER_BYTES) break;
      const length = this.#received.readUInt16LE(this.#at);
      const kind = this.#received.readUInt16LE(this.#at + 2);
      const end = this.#at + HEADER_BYTES + length;
      if (kind < HELLO || kind > CODE || end > HANDSHAKE_BYTES_MAX) {
        const speaksHttp = HTTP_REQUEST.test(
          this.#received.toString('latin1', 0, Math.min(this.#fill, HTTP_METHOD_BYTES_MAX)),
        );
        return this.#fail(
          'malformed',
          speaksHttp
            ? 'possible attack: it speaks HTTP, as a web page would'
            : 'it does not speak the Holdfast peer protocol',
        );
      }
      if (end > this.#fill) break;
      const message = Buffer.from(this.#received.subarray(this.#at, end));
      this.#at = end;
      const outcome = this.#step(kind, message);
      if (outcome.kind !== 'open') {
        if (outcome.kind === 'failed') return outcome;
        continue;
      }
      const rest = this.#fill - this.#at + (chunk.length - taken);
      return { ...outcome, rest: chunk.subarray(chunk.length - rest) };
    }
    if (this.#fill === HANDSHAKE_BYTES_MAX) {
      return this.#fail('malformed', `it sent ${HANDSHAKE_BYTES_MAX} bytes without completing the handshake`);
    }
    return PENDING;
  }

  #step(kind: number, message: Buffer): HandshakeOutcome {
    const body = message.subarray(HEADER_BYTES);
    if (kind === REJECTION && (this.#expected === CHALLENGE || this.#expected === WELCOME))
      return this.#onRejection(body);
    if (kind !== this.#expected)
      return this.#fail('malformed', `it sent message ${kind} where ${this.#expected} belongs`);
    switch (kind) {
      case HELLO:
      case CHALLENGE:
        return this.#onIntroduction(kind, message, body);
      case PROOF:
        return this.#onProof(body);
      case WELCOME:
        return this.#onWelcome(body);
      case CODE:
        return this.#refused('refused-by-peer', { ...decodeHandshakeCode(body.toString()), text: this.#refusalText });
      default:
        return this.#onVerdict(body);
    }
  }

  #onIntroduction(kind: number, message: Buffer, body: Buffer): HandshakeOutcome {
    const peer = decodeIntroduction(body);
    if (peer === undefined) return this.#fail('malformed', 'it does not speak the Holdfast peer protocol');
    this.#peer = peer;
    if (peer.version !== VERSION) {
      if (kind === HELLO) this.#reject(REASON_VERSION);
      return this.#fail('version', versionText(peer.version));
    }
    if (kind === HELLO) {
      this.#hello = message;
      this.#challenge = encodeIntroduction(CHALLENGE, this.#options, peer.nodeId);
      this.#write(this.#challenge);
      this.#expected = PROOF;
    } else {
      this.#challenge = message;
      this.#write(encode(PROOF, this.#proof(DIALER_LABEL)));
      this.#expected = WELCOME;
    }
    return PENDING;
  }

  #onProof(body: Buffer): HandshakeOutcome {
    const secret = this.#options.secrets.find((each) => this.#proves(body, DIALER_LABEL, each));
    if (secret === undefined) {
      this.#reject(REASON_SECRET);
      return this.#fail('secret', secretText(this.#options.self.name));
    }
    this.#secret = secret;
    const refusal = this.#refusal();
    this.#write(encodeVerdict(WELCOME, refusal, this.#proof(ACCEPTOR_LABEL)));
    if (refusal !== undefined) return this.#refused('refused-by-us', refusal);
    this.#expected = VERDICT;
    return PENDING;
  }

  #onWelcome(body: Buffer): HandshakeOutcome {
    if (!this.#proves(body.subarray(0, PROOF_BYTES), ACCEPTOR_LABEL)) {
      return this.#fail('secret', secretText(this.#options.self.name));
    }
    if (body[PROOF_BYTES] !== ADMITTED) return this.#onRefusal(body.subarray(PROOF_BYTES));
    const ours = this.#refusal();
    this.#write(encodeVerdict(VERDICT, ours));
    return ours === undefined ? this.#opened() : this.#refused('refused-by-us', ours);
  }

  #onVerdict(body: Buffer): HandshakeOutcome {
    return body[0] === ADMITTED ? this.#opened() : this.#onRefusal(body);
  }

  #onRefusal(verdict: Buffer): HandshakeOutcome {
    const text = cleanText(verdict.toString('latin1', 1)) || 'no reason given';
    if (verdict[0] !== REFUSED_WITH_CODE) return this.#refused('refused-by-peer', { code: 'unknown', text });
    this.#refusalText = text;
    this.#expected = CODE;
    return PENDING;
  }

  #onRejection(body: Buffer): HandshakeOutcome {
    if (body.length !== 3) return this.#fail('malformed', 'it sent a rejection that has no reason');
    return body[0] === REASON_VERSION
      ? this.#fail('version', versionText(body.readUInt16LE(1)))
      : this.#fail('secret', secretText(this.#options.self.name));
  }

  #reject(reason: number): void {
    this.#write(encode(REJECTION, Buffer.from([reason, VERSION & 0xff, VERSION >>> 8])));
  }

  /** Returns why a peer that has proved itself is refused, or undefined. */
  #refusal(): HandshakeRefusal | undefined {
    const { self } = this.#options;
    const peer = this.#peer;
    if (peer === undefined) return wrongNode('the peer has not introduced itself');
    if (self.observer !== true && peer.observer) return this.#observerRefusal(peer);
    if (self.nodeId === NO_NODE) return this.#options.admit(identityOf(peer));
    if (peer.nodeId === self.nodeId) {
      return wrongNode(
        `both sides are node ${self.nodeId}: two nodes were started with one node id, or node ${self.nodeId}'s peers name its own address for another node`,
      );
    }
    if (this.#meantId === 0 && peer.meantId !== self.nodeId) {
      return wrongNode(
        `node ${peer.nodeId} meant to reach node ${peer.meantId}, but this is node ${self.nodeId} (${self.name}): correct the address of node ${peer.meantId} in the peers of node ${peer.nodeId}`,
      );
    }
    if (this.#meantId !== 0 && this.#meantId !== ANY_MEMBER && peer.nodeId !== this.#meantId) {
      return wrongNode(
        `node ${self.nodeId} meant to reach node ${this.#meantId}, but node ${peer.nodeId} answered: correct the address of node ${this.#meantId} in the peers of node ${self.nodeId}`,
      );
    }
    return this.#clusterRefusal(peer) ?? this.#options.admit(identityOf(peer));
  }

  #observerRefusal(peer: Introduction): HandshakeRefusal | undefined {
    const { self, admitObserver } = this.#options;
    if (peer.nodeId !== 0) return wrongNode(`an observer has no node id, and this one says ${peer.nodeId}`);
    if (peer.meantId !== ANY_MEMBER && peer.meantId !== self.nodeId) {
      return wrongNode(
        `the observer meant to reach node ${peer.meantId}, but this is node ${self.nodeId} (${self.name})`,
      );
    }
    if (admitObserver === undefined)
      return { code: 'no-observers', text: `node ${self.nodeId} (${self.name}) takes no observers` };
    return this.#clusterRefusal(peer) ?? admitObserver(peer.incarnation === INQUIRER);
  }

  #clusterRefusal(peer: Introduction): HandshakeRefusal | undefined {
    const { self } = this.#options;
    if (peer.clusterId === self.clusterId || peer.clusterId === '' || self.clusterId === '') return undefined;
    const called = (observer: boolean | undefined, nodeId: number): string =>
      observer === true ? 'the observer' : `node ${nodeId}`;
    return otherClusterRefusal(
      `${called(self.observer, self.nodeId)} (${self.name}) belongs to cluster ${self.clusterId}, ${called(peer.observer, peer.nodeId)} to cluster ${peer.clusterId}: one of them has the data directory or the peers of another cluster`,
    );
  }

  #opened(): HandshakeOutcome {
    const peer = this.#peer;
    if (peer === undefined) return this.#fail('malformed', 'the peer has not introduced itself');
    return {
      kind: 'open',
      peer: identityOf(peer),
      observer: peer.observer,
      clusterId: peer.clusterId,
      isByPreviousSecret: this.#secret !== this.#options.secrets[0],
      keys: this.#keys(peer),
      rest: new Uint8Array(0),
    };
  }

  /** Returns the keys to seal frames with; undefined: they are not sealed. */
  #keys(peer: Introduction): WireKeys | undefined {
    const seals = this.#options.plainFrames !== true;
    const encrypts = peer.encrypts && (seals || peer.seals) && this.#secret !== '';
    if (!encrypts && !(seals && peer.seals)) return undefined;
    const dialer = this.#proof(framesLabel('dialer', encrypts));
    const acceptor = this.#proof(framesLabel('acceptor', encrypts));
    return this.#meantId === 0
      ? { sending: acceptor, receiving: dialer, encrypts }
      : { sending: dialer, receiving: acceptor, encrypts };
  }

  #proof(label: string, secret = this.#secret): Buffer {
    const hmac = createHmac('sha256', secret).update(label);
    return hmac
      .update(this.#hello ?? '')
      .update(this.#challenge ?? '')
      .digest();
  }

  #proves(proof: Buffer, label: string, secret = this.#secret): boolean {
    return proof.length === PROOF_BYTES && timingSafeEqual(proof, this.#proof(label, secret));
  }

  #refused(fault: RefusalFault, refusal: HandshakeRefusal): HandshakeOutcome {
    return { kind: 'failed', fault, nodeId: this.#peer?.nodeId ?? this.#meantId, text: refusal.text, refusal };
  }

  #fail(error: UnprovedFault, text: string): HandshakeOutcome {
    return { kind: 'failed', fault: error, nodeId: this.#peer?.nodeId ?? this.#meantId, text };
  }
}

function identityOf({ nodeId, incarnation, rejoining, machineVersion, holdsVersion }: Introduction): PeerIdentity {
  return { nodeId, incarnation, rejoining, machineVersion, ...(holdsVersion ? { holdsVersion } : {}) };
}

const wrongNode = (text: string): HandshakeRefusal => ({ code: 'wrong-node', text });

function secretText(selfName: string): string {
  return `cluster-secret differs between ${selfName} and this peer: set the same cluster-secret on every node; to replace it, keep the old one in cluster-secret-previous`;
}

function versionText(theirs: number): string {
  return `peer protocol version ${theirs} is not ${VERSION}: the nodes run releases that cannot talk with each other`;
}
