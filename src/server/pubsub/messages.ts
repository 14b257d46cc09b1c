// Messages between the engines of two nodes about publish and subscribe: msgpack arrays that begin with their kind.
//   [1, boot, floor, first, batch, relayed, acknowledged, answered]   publications `first`, `first` + 1, … of the
//                                    sender's boot; those before `floor` do not come any more. The last two are `Progress`
//       batch: msgpack of [index, shard, channel, message, …], four elements each; `shard` is null in a notice of lost
//                                    publications. An empty batch asks for a whole report
//       relayed: [at, count, sender, number, …], four elements for each run that comes from another cluster
//   [3, id, kind, names, glob]       asks for numbers of subscribers. names: an array or null; glob: a text or null;
//                                    texts as latin1 bytes
//   [4, id, [name, count, …]]        answers
//   [5, boot, received, after, delivered, [number, count, …]]   acknowledges publications (`Report`)
//   [6, sender, receiver, boot, acknowledged, last]             goes to `receiver` through a third node (`Rumour`)
// The peer is authenticated but may run another version: everything is checked, and unknown kinds are ignored.
import { Packr } from 'msgpackr';
import { isCount } from '../../base/checks.ts';
import { latin1Of } from '../../base/latin1.ts';
import { honestMsgpack } from '../../base/msgpack-claims.ts';
import type { PublicationKind, SubscriptionKind, SubscriptionQuery } from '../../commands/api.ts';

/** Batch in which a node of another cluster has sent a publication. Its numbers rise. */
export interface Relayed {
  readonly sender: string;
  readonly batch: number;
}

export interface Publication {
  /** Log index up to which, or into which, the sender had applied the log, or a higher one that it received. */
  readonly index: number;
  /** lost: no message, but the notice that another cluster has dropped some. */
  readonly kind: PublicationKind | 'lost';
  readonly channel: Uint8Array;
  readonly message: Uint8Array;
  readonly relayed?: Relayed | undefined;
}

export interface EncodedBatch {
  readonly bytes: Uint8Array;
  /** Field `relayed` of the message. */
  readonly runs: ReadonlyArray<string | number>;
}

/** Sender's view of the receiver. */
export interface Progress {
  /** Last number that the node has acknowledged, in any of its boots. Those between it and the floor were dropped. */
  readonly acknowledged: number;
  /** Number up to which the sender needs no counts. */
  readonly answered: number;
}

export interface Publications {
  readonly boot: number;
  readonly floor: number;
  readonly first: number;
  readonly publications: readonly Publication[];
  readonly progress: Progress;
}

/** Receiver's progress with the publications of one boot: after ≤ delivered ≤ received. */
export interface Report {
  readonly boot: number;
  readonly received: number;
  /** `delivered` of the report before; 0 in a whole report. */
  readonly after: number;
  readonly delivered: number;
  /** Numbers in (after, delivered] that had subscribers and are not answered, each followed by their count. */
  readonly counts: readonly number[];
}

/** News that `receiver` has not acknowledged the sender's publications in (acknowledged, last]. */
export interface Rumour {
  readonly sender: number;
  readonly receiver: number;
  readonly boot: number;
  readonly acknowledged: number;
  readonly last: number;
}

export type PubSubMessage =
  | ({ readonly type: 'publications' } & Publications)
  | ({ readonly type: 'report' } & Report)
  | ({ readonly type: 'rumour' } & Rumour)
  | { readonly type: 'count'; readonly id: number; readonly wanted: SubscriptionQuery }
  | { readonly type: 'counted'; readonly id: number; readonly counts: ReadonlyMap<string, number> };

const KINDS: readonly SubscriptionKind[] = ['channel', 'pattern', 'shard'];
const packr = new Packr({ useRecords: false, int64AsType: 'number' });
const bytesOf = (text: string): Uint8Array => Buffer.from(text, 'latin1');
export function encodeBatch(publications: readonly Publication[]): EncodedBatch {
  const runs: Array<string | number> = [];
  for (let at = 0, end = 1; at < publications.length; at = end++) {
    const { relayed } = publications[at]!;
    if (relayed === undefined) continue;
    while (publications[end]?.relayed === relayed) end++;
    runs.push(at, end - at, relayed.sender, relayed.batch);
  }
  const fields = publications.flatMap(({ index, kind, channel, message }) => [
    index,
    kind === 'lost' ? null : kind === 'shard',
    channel,
    message,
  ]);
  return { bytes: packr.pack(fields), runs };
}

export function encodePublications(
  boot: number,
  floor: number,
  first: number,
  { bytes, runs }: EncodedBatch,
  { acknowledged, answered }: Progress,
): Uint8Array {
  return packr.pack([1, boot, floor, first, bytes, runs, acknowledged, answered]);
}

export const encodeReport = ({ boot, received, after, delivered, counts }: Report): Uint8Array =>
  packr.pack([5, boot, received, after, delivered, counts]);

export const encodeRumour = ({ sender, receiver, boot, acknowledged, last }: Rumour): Uint8Array =>
  packr.pack([6, sender, receiver, boot, acknowledged, last]);

export function encodeCount(id: number, { kind, names, glob }: SubscriptionQuery): Uint8Array {
  return packr.pack([
    3,
    id,
    KINDS.indexOf(kind),
    names?.map(bytesOf) ?? null,
    glob === undefined ? null : bytesOf(glob),
  ]);
}

export function encodeCounted(id: number, counts: ReadonlyMap<string, number>): Uint8Array {
  return packr.pack([4, id, Array.from(counts, ([name, count]) => [bytesOf(name), count]).flat()]);
}

/** Undefined for a malformed message. */
export function decodePubSubMessage(bytes: Uint8Array): PubSubMessage | undefined {
  const fields = unpackedArray(bytes);
  if (fields === undefined) return undefined;
  const [kind, a, b, c, d, e, acknowledged, answered] = fields;
  if (!isCount(a)) return undefined;
  switch (kind) {
    case 1: {
      const publications = isBytes(d) && Array.isArray(e) ? decodeBatch(d, e) : undefined;
      return isCount(b) && isCount(c) && isCount(acknowledged) && isCount(answered) && publications !== undefined
        ? { type: 'publications', boot: a, floor: b, first: c, publications, progress: { acknowledged, answered } }
        : undefined;
    }
    case 3: {
      const wanted = decodeQuery(b, c, d);
      return wanted === undefined ? undefined : { type: 'count', id: a, wanted };
    }
    case 4: {
      const counts = decodeCounts(b);
      return counts === undefined ? undefined : { type: 'counted', id: a, counts };
    }
    case 5:
      return isCount(b) && isCount(c) && isCount(d) && d <= b && isPairs(e)
        ? { type: 'report', boot: a, received: b, after: c, delivered: d, counts: e }
        : undefined;
    case 6:
      return isCount(b) && isCount(c) && isCount(d) && isCount(e)
        ? { type: 'rumour', sender: a, receiver: b, boot: c, acknowledged: d, last: e }
        : undefined;
    default:
      return undefined;
  }
}

const isBytes = (value: unknown): value is Uint8Array => value instanceof Uint8Array;
const isPairs = (value: unknown): value is number[] =>
  Array.isArray(value) && value.length % 2 === 0 && value.every(isCount);

function unpackedArray(bytes: Uint8Array): unknown[] | undefined {
  try {
    const value: unknown = packr.unpack(honestMsgpack(bytes));
    return Array.isArray(value) ? (value as unknown[]) : undefined;
  } catch {
    return undefined;
  }
}

function decodeBatch(bytes: Uint8Array, runs: readonly unknown[]): Publication[] | undefined {
  const fields = unpackedArray(bytes);
  if (fields === undefined || fields.length % 4 !== 0) return undefined;
  const publications: Publication[] = [];
  for (let i = 0; i < fields.length; i += 4) {
    const [index, isShard, channel, message] = fields.slice(i, i + 4);
    const kind = isShard === null ? 'lost' : isShard === true ? 'shard' : isShard === false ? 'channel' : undefined;
    if (!isCount(index) || kind === undefined || !isBytes(channel) || !isBytes(message)) return undefined;
    publications.push({ index, kind, channel, message });
  }
  for (let i = 0, end = 0; i < runs.length; i += 4) {
    const [at, count, sender, batch] = runs.slice(i, i + 4);
    if (!isCount(at) || !isCount(count) || typeof sender !== 'string' || !isCount(batch)) return undefined;
    if (at < end || at + count > publications.length) return undefined;
    const relayed = { sender, batch };
    for (end = at; end < at + count; end++) publications[end] = { ...publications[end]!, relayed };
  }
  return publications;
}

function decodeQuery(kind: unknown, names: unknown, glob: unknown): SubscriptionQuery | undefined {
  const known = isCount(kind) ? KINDS[kind] : undefined;
  if (known === undefined) return undefined;
  if (Array.isArray(names))
    return names.every(isBytes) ? { kind: known, names: names.map((each) => latin1Of(each)) } : undefined;
  return { kind: known, ...(isBytes(glob) ? { glob: latin1Of(glob) } : {}) };
}

function decodeCounts(value: unknown): Map<string, number> | undefined {
  if (!Array.isArray(value) || value.length % 2 !== 0) return undefined;
  const counts = new Map<string, number>();
  for (let i = 0; i < value.length; i += 2) {
    const [name, count] = [value[i] as unknown, value[i + 1] as unknown];
    if (!isBytes(name) || !isCount(count)) return undefined;
    counts.set(latin1Of(name), count);
  }
  return counts;
}
