// Chunks of snapshots from the peers of this node: one connection at a time, as an observer, to the first member that
// has the chunk.
//
// What must hold: each returned chunk has the CRC and lengths that its sender states. One read at a time.
import { assert } from '../../base/assert.ts';
import type { ClusterSecrets } from '../../base/cluster-secrets.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { Chunk, ChunkReader, ChunkRequest } from '../../base/interfaces/snapshot-chunks.ts';
import { decodeChunkAnswer, encodeChunkRequest } from './chunk-messages.ts';
import { ObserverConnection, type FeedMember, type ObserverTimings } from './observer-connection.ts';
import type { PeerTls } from './peer-dial.ts';

export interface ChunkTimings extends ObserverTimings {
  /** Time after which a member that gives no chunk is left for another: its object store may not answer. */
  readonly answerTimeoutMs: number;
}

const TIMINGS_DEFAULT: ChunkTimings = { handshakeTimeoutMs: 5000, idleTimeoutMs: 15_000, answerTimeoutMs: 20_000 };

export interface PeerChunksOptions {
  /** Returns the members that may be asked now, in order. */
  readonly members: () => readonly FeedMember[];
  /** Returns whether consensus is connected to this member. Absent: all count as admitted. */
  readonly isAdmitted?: (name: string) => boolean;
  readonly secrets: ClusterSecrets;
  readonly clusterId: string;
  /** Name of this node, for members' messages. */
  readonly name: string;
  readonly tls?: PeerTls | undefined;
  /** Gets a line for each connection. */
  readonly logger?: Logger;
  readonly timings?: ChunkTimings;
}

export class PeerChunks implements ChunkReader {
  readonly #options: PeerChunksOptions;
  #connection: ObserverConnection | undefined;
  /** Names of members whose chunks proved wrong. */
  readonly #distrusted = new Set<string>();
  #reading = false;

  constructor(options: PeerChunksOptions) {
    this.#options = options;
  }

  async read(request: ChunkRequest, isUnchecked = false): Promise<Chunk> {
    assert(!this.#reading, 'only one read may be pending');
    this.#reading = true;
    try {
      return await this.#read(request, isUnchecked);
    } finally {
      this.#reading = false;
    }
  }

  get hasPeers(): boolean {
    return this.#options.members().length > 0;
  }

  distrust(): void {
    if (this.#connection !== undefined) this.#distrusted.add(this.#connection.member.name);
    this.#drop();
  }

  close(): void {
    this.#distrusted.clear();
    this.#drop();
  }

  #drop(): void {
    this.#connection?.end({ kind: 'lost', text: 'the reader is closed' });
    this.#connection = undefined;
  }

  async #read(request: ChunkRequest, isUnchecked: boolean): Promise<Chunk> {
    const all = this.#options.members();
    const members = all.filter(({ name }) => !this.#distrusted.has(name));
    const reasons: string[] = [];
    let absent = 0;
    const now = this.#connection;
    // Start with the member that gave the last chunk.
    const order = now === undefined ? members : [now.member, ...members.filter(({ name }) => name !== now.member.name)];
    for (const member of order) {
      const isStranger = isUnchecked && this.#options.isAdmitted?.(member.name) === false;
      const answer = isStranger ? 'it is not connected as a member' : await this.#ask(member, request);
      if (typeof answer === 'object' && 'bytes' in answer) return answer;
      if (typeof answer === 'object') absent++;
      reasons.push(`${member.name}: ${typeof answer === 'object' ? answer.absent : answer}`);
    }
    const cause = reasons.join('; ') || 'there is no peer to ask';
    const text = `no peer can serve the snapshot ${request.manifestKey}: ${cause}`;
    throw new OperationalError(absent === all.length ? 'OBJECT_NOT_FOUND' : 'PEER', text, { cause });
  }

  /** Returns the chunk, that this member lacks it (`absent`), or what went wrong. */
  async #ask(member: FeedMember, request: ChunkRequest): Promise<Chunk | { readonly absent: string } | string> {
    const connection = await this.#connected(member);
    if (typeof connection === 'string') return connection;
    const { answerTimeoutMs } = this.#options.timings ?? TIMINGS_DEFAULT;
    const timer = setTimeout(
      () => connection.end({ kind: 'lost', text: `no answer within ${answerTimeoutMs} ms` }),
      answerTimeoutMs,
    );
    const outcome = await connection.ask(encodeChunkRequest(request));
    clearTimeout(timer);
    const answer = 'failure' in outcome ? outcome.failure.text : decodeChunkAnswer(outcome.head, outcome.body, request);
    if (typeof answer === 'object' && 'bytes' in answer) return answer;
    this.#drop();
    return answer;
  }

  async #connected(member: FeedMember): Promise<ObserverConnection | string> {
    const { secrets, clusterId, name, tls, logger, timings = TIMINGS_DEFAULT } = this.#options;
    if (this.#connection?.member.name === member.name) return this.#connection;
    this.#drop();
    const connection = new ObserverConnection(member, { name, secrets, clusterId, tls, timings });
    this.#connection = connection;
    const failure = await connection.opened;
    if (failure === undefined) {
      logger?.info(
        { member: member.name, address: `${member.host}:${member.port}` },
        'asking this member for a snapshot',
      );
      return connection;
    }
    this.#drop();
    return failure.text;
  }
}
