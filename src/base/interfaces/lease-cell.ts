// Cell that the two threads of a node share (docs/architecture.md, "Threads"): consensus publishes to it, the
// engine loads it before it serves a read. Real: src/platform/shared-cell.ts. Simulated: test/simulation.
//
// What must hold: a load returns the fields of a single publication, and never an older one than before. Consensus
// publishes a commit index before any message or reply carries it, and gives up a lease here before it gives up
// leadership.

export interface LeaseCellWriter {
  /**
   * Publishes the fields. `leaseUntilMs` is on Clock.monotonicMs(), 0 without a lease; `leaderId` is 0 if no leader is
   * known.
   */
  publish(leaseUntilMs: number, term: number, commit: number, leaderId: number, selfIsLeader: boolean): void;
}

export interface LeaseCellReader {
  /** Copies the newest publication to the fields below. Allocates nothing and never waits for the writer. */
  load(): void;
  /** Time until which reads may be served from memory, on Clock.monotonicMs(); 0 before the first publication. */
  readonly leaseUntilMs: number;
  readonly term: number;
  readonly commit: number;
  /** Raft id of the leader, or 0. */
  readonly leaderId: number;
  readonly selfIsLeader: boolean;
}
