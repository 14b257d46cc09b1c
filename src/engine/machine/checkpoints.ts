// Payload of a checkpoint record, and what it means for the node that applies it. The record gives a verdict on the
// digests at the previous checkpoint, so a difference shows one checkpoint later, and apply waits for no other node.
//
//  offset size
//    0     8   previous: index of the previous checkpoint; 0 if the record confirms no digest
//    8     8   digest
//   16     4   basis, as its position in BASES
//   20     8   index of the previous checkpoint, also where `previous` is 0
//
// Releases before 0.13 write and read only the first 16 bytes. Their records have the basis `leader`.
import type { Digest } from '../../store/keyspace/types.ts';
import { PayloadReader, type RecordBuilder, type RecordView } from './record-codec.ts';

/**
 * How the leader arrived at the digest.
 * - leader: it is the leader's, which has asked nobody, as releases before 0.13 do.
 * - unopposed: the members that answered share it, but they are no majority.
 * - majority: a majority of the voters with data share it.
 * - disputed: no digest has a majority. This one is the leader's, which goes on serving.
 * - undecided: no digest has a majority, and the members with the leader's digest are too few to serve.
 */
export type Basis = (typeof BASES)[number];
const BASES = ['leader', 'unopposed', 'majority', 'disputed', 'undecided'] as const;

export interface Verdict {
  /** Index of the checkpoint that it is about; 0: none. */
  readonly index: number;
  readonly digest: Digest;
  readonly basis: Basis;
}

/**
 * Reasons not to trust a machine's data, the gravest last.
 * - undecided: the members differ, and any of them may be the wrong one.
 * - disputed: the data differ from the leader's, which had no majority.
 * - contradicted: the data differ from a digest that all members may have shared: the log does not say.
 * - outvoted: the data differ from the majority's.
 */
const KINDS = ['undecided', 'disputed', 'contradicted', 'outvoted'] as const;
const KIND_OF_MISMATCH = {
  undecided: 'undecided',
  disputed: 'disputed',
  unopposed: 'disputed',
  leader: 'contradicted',
  majority: 'outvoted',
} as const;

export interface Divergence {
  readonly kind: (typeof KINDS)[number];
  /** Index of the checkpoint at which the digests were taken. */
  readonly index: number;
  readonly own: Digest;
  readonly logged: Digest;
}

export const isSameDigest = (a: Digest, b: Digest): boolean => a.low === b.low && a.high === b.high;

/** Returns whether the verdict makes its digest the truth of the log, for snapshots and for replays. */
export const confirms = ({ basis }: Verdict): boolean => basis !== 'disputed' && basis !== 'undecided';

export function putVerdict(builder: RecordBuilder, verdict: Verdict): void {
  builder.uint53(confirms(verdict) ? verdict.index : 0);
  builder.uint32(verdict.digest.low);
  builder.uint32(verdict.digest.high);
  builder.uint32(BASES.indexOf(verdict.basis));
  builder.uint53(verdict.index);
}

export function verdictOf(record: RecordView): Verdict {
  const reader = new PayloadReader(record.bytes, record.payload, record.end);
  const previous = reader.uint53();
  const digest = { low: reader.uint32(), high: reader.uint32() };
  const basis = reader.position < record.end ? BASES[reader.uint32()] : undefined;
  return basis === undefined ? { index: previous, digest, basis: 'leader' } : { index: reader.uint53(), digest, basis };
}

/**
 * Returns a machine's divergence after a verdict on its last checkpoint, where its digest was `own`. Only a leader that
 * serves, or a majority, gives a digest that can be matched, so a match ends every doubt. An outvoted machine stays so,
 * since its node may have begun to replace it.
 */
export function divergenceAfter(before: Divergence | undefined, own: Digest, verdict: Verdict): Divergence | undefined {
  const { index, digest: logged, basis } = verdict;
  if (basis !== 'undecided' && isSameDigest(own, logged)) return before?.kind === 'outvoted' ? before : undefined;
  const kind = KIND_OF_MISMATCH[basis];
  return before !== undefined && KINDS.indexOf(before.kind) >= KINDS.indexOf(kind)
    ? before
    : { kind, index, own, logged };
}
