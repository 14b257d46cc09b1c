// Seeded bugs, which test the simulation itself. A bug either wraps the product's interfaces and inputs, or edits its
// source in the bundle that runs (scripts/simulation.mjs). `hunt` must find each within a minute, from any seed.
import type { Edit } from '../../scripts/simulation.mjs';
import { EntryKind, entryKind, entryRecordCount, ENTRY_HEADER_BYTES } from '../../src/base/entry.ts';
import type { LeaseCellReader } from '../../src/base/interfaces/lease-cell.ts';
import type { ConsensusLink } from '../../src/base/interfaces/link.ts';
import { writeUint32 } from '../../src/base/uint.ts';
import type { Machine } from '../../src/engine/machine/machine.ts';
import { loadParts } from '../../src/engine/machine/parts.ts';
import { MEMBERSHIP_BUGS } from '../log/raft/membership-bugs.ts';
import { SEARCH_BUGS } from './documents/seeded-bugs.ts';
import { FOUNDING_BUGS } from './founding/seeded-bugs.ts';
import { MEMBER_CLOCK_BUGS } from './member-clock-bugs.ts';
import { STALE } from './member-clocks.ts';
import { ORDER_BUGS } from './order/seeded-bugs.ts';
import { PAUSE_BUGS } from './pauses/seeded-bugs.ts';
import { POPS_BUGS } from './pops/seeded-bugs.ts';
import { RESTART_BUGS } from './restart-bugs.ts';
import { SHARD_BUGS } from './shards/seeded-bugs.ts';
import type { RunOptions, SeededBugs } from './simulator.ts';
import { ODD_MEMBER_BUGS } from './odd-member-bugs.ts';
import { SNAPSHOT_DAMAGE_BUGS } from './snapshot-damage-bugs.ts';
import { STANDBY_BUGS } from './standby/seeded-bugs.ts';
import { SUBSCRIBER_BUGS } from './subscriber-bugs.ts';
import { TRY_BUGS } from './try-bugs.ts';
import { UNDO_BUGS } from './undo-bugs.ts';
import { WATCH_BUGS } from './watch-bugs.ts';

export interface SeededBug {
  readonly name: string;
  readonly edits?: readonly Edit[];
  readonly bugs?: SeededBugs;
  readonly options: Partial<RunOptions>;
  /** The run must fail with one of these rules. */
  readonly rules: readonly string[];
  /** True if the first few runs find the bug. `npm run test:all` searches only for these. */
  readonly isQuick?: boolean;
}

/** Rules for lost data that is visible to clients or between nodes, for bugs whose direct checks are off. */
const LOST_DATA = [
  'durability',
  'recognition',
  'linearizability',
  'log matching',
  'leader completeness',
  'state machine safety',
  'election safety',
  'assertion',
  'monotonic reads',
  'WATCH',
  'real time',
  'session order',
  'liveness',
  'applied once',
];
const UNCLAIMED_POPS = 'src/server/sessions/unclaimed-pops.ts';
const APPLY_MARKS = 'src/log/disk/apply-marks.ts';
const WORKERS_LEAVE: Partial<RunOptions> = {
  faults: ['transfer'],
  snapshots: false,
  fatalRecords: false,
  workload: { clients: 8, thinkMs: 2, readShare: 0.1, variety: 0.9 },
};

/** Turns a letter of the values in an entry's records into another, on one node only. */
function flipValue(entry: Uint8Array, index: number): Uint8Array {
  if (index < 40 || entryKind(entry) !== EntryKind.commands || entryRecordCount(entry) === 0) return entry;
  const at = Buffer.from(entry).indexOf('\r\nv', ENTRY_HEADER_BYTES, 'latin1');
  if (at < 0) return entry;
  const altered = entry.slice();
  altered[at + 2] = 'w'.charCodeAt(0);
  return altered;
}

/** Duplicates an entry's records when a restarted node applies it again. */
function appliedTwice(entry: Uint8Array, index: number, life: number): Uint8Array {
  const count = entryRecordCount(entry);
  if (life === 1 || index < 10 || entryKind(entry) !== EntryKind.commands || count === 0) return entry;
  const records = entry.subarray(ENTRY_HEADER_BYTES);
  const doubled = new Uint8Array(entry.length + records.length);
  doubled.set(entry);
  doubled.set(records, entry.length);
  writeUint32(doubled, 32, 2 * count);
  writeUint32(doubled, 36, 2 * records.length);
  return doubled;
}

/** The cell without its commit index. */
function withoutCommit(reader: LeaseCellReader): LeaseCellReader {
  return {
    load: () => reader.load(),
    get leaseUntilMs() {
      return reader.leaseUntilMs;
    },
    get term() {
      return reader.term;
    },
    commit: 0,
    get leaderId() {
      return reader.leaderId;
    },
    get selfIsLeader() {
      return reader.selfIsLeader;
    },
  };
}

/**
 * Isolates leaders from their followers but not from their clients, who write and read a few keys as fast as they can.
 * Transfers are needed because elections favour the fastest clock, whose lease is the shortest.
 */
const STALE_READS: Partial<RunOptions> = {
  faults: ['isolate-leader', 'transfer'],
  faultGapMs: 700,
  chaosMs: 15_000,
  timing: { readConsistency: 'lease', electionTicks: 12, heartbeatTicks: 1 },
  workload: {
    clients: 10,
    registers: 2,
    readShare: 0.8,
    thinkMs: 1,
    pipelineMax: 1,
    expiryShare: 0,
    eventualShare: 0,
    sessionOperationsMax: 60,
  },
};

/** Isolates nodes while the others write and compact their logs at once, so that a returning node needs a snapshot. */
const BEHIND: Partial<RunOptions> = {
  nodes: 3,
  snapshots: true,
  snapshotProfile: { gapMs: 120, slowMs: 30, keepBytes: 0, keepBytesMax: 0, tidy: false },
  faultGapMs: 400,
  chaosMs: 12_000,
  timing: { electionTicks: 6 },
};

/**
 * Gives an isolated leader more entries than the others write before they compact: its clients send large pipelines,
 * and each command is an entry.
 */
const DIVERGED_AND_BEHIND: Partial<RunOptions> = {
  ...BEHIND,
  snapshotProfile: { ...BEHIND.snapshotProfile, gapMs: 40 },
  faults: ['isolate-leader', 'crash'],
  crashAt: 'a reset is on disk',
  workload: {
    clients: 9,
    registers: 2,
    counters: 1,
    readShare: 0,
    thinkMs: 300,
    pipelineMax: 40,
    bulkShare: 1,
    eventualShare: 0,
    expiryShare: 0,
    variety: 0,
  },
};

/** Commands that crash nodes, which restart while the others decide. */
const FATAL_RECORDS: Partial<RunOptions> = {
  nodes: 3,
  fatalRecords: true,
  snapshots: true,
  faults: ['stall-engine', 'disconnect', 'single-link'],
  faultGapMs: 500,
  chaosMs: 12_000,
};

function withoutPublishedInDigest(machine: Machine): void {
  const digest = machine.digest.bind(machine);
  machine.digest = () => {
    const { newest } = machine.publishing;
    machine.publishing.beginCluster();
    const without = digest();
    loadParts([machine.publishing], { fields: { published: newest } });
    return without;
  };
}

/** Consensus accepts every machine that was restored. */
function acceptAll(link: ConsensusLink): ConsensusLink {
  return {
    send: (message) => link.send(message.type === 'installed' ? { ...message, accepted: true } : message),
    onMessage: (handler) => link.onMessage(handler),
  };
}

/** A machine that takes over another one's state whatever it has applied. */
function goesBack(machine: Machine): void {
  const adopt = machine.adopt.bind(machine);
  machine.adopt = (other) => {
    machine.appliedIndex = Math.min(machine.appliedIndex, other.appliedIndex - 1);
    adopt(other);
  };
}

/** Makes the machine change its state between two turns of one entry. */
function changesWhilePaused(machine: Machine): void {
  const proceed = machine.proceed.bind(machine);
  machine.proceed = (sink, bytes) => {
    const isDone = proceed(sink, bytes);
    if (!isDone) machine.settings['proto-max-bulk-len']++;
    return isDone;
  };
}

/** Node 1 sometimes leads, and its clock is slow, so its lease ends late. */
const SLOW_LEADER: Pick<RunOptions, 'nodes' | 'transferTo'> & { readonly bugs: SeededBugs } = {
  nodes: 3,
  transferTo: 1,
  bugs: { clockRate: (id) => (id === 1 ? 0.4 : 1.4) },
};

/** A few nodes that are slow in turn, with continuous membership changes. */
const MEMBERS_COME_AND_GO: Partial<RunOptions> = {
  nodes: 4,
  membership: true,
  hastyMembers: { gapMs: 150, votersMin: 3 },
  snapshots: false,
  faults: ['isolate-leader', 'partition', 'slow-disk', 'single-link'],
  faultGapMs: 250,
  chaosMs: 4000,
  timing: { electionTicks: 6, heartbeatTicks: 1 },
  workload: { clients: 3, thinkMs: 10, pipelineMax: 1 },
};

/** An isolated leader that is asked for one membership change after another. */
const MEMBERS_IN_HASTE: Partial<RunOptions> = {
  ...MEMBERS_COME_AND_GO,
  nodes: 3,
  hastyMembers: { gapMs: 25, votersMin: 2 },
  faults: ['isolate-leader'],
  faultGapMs: 400,
  timing: { electionTicks: 25, heartbeatTicks: 1 },
};

const E = (file: string, from: string, to: string): Edit => ({ file, from, to });
const SMALL_BATCHES = E('src/base/limits.ts', 'BATCH_TARGET_BYTES = 256 * KiB;', 'BATCH_TARGET_BYTES = 200;');

/** Frequent leader changes that leave uncommitted entries behind. */
const LEADERS_CHANGE: Partial<RunOptions> = {
  faults: ['isolate-leader', 'transfer', 'crash', 'pause'],
  faultGapMs: 250,
  chaosMs: 8000,
  timing: { electionTicks: 6 },
  workload: { thinkMs: 3, readShare: 0.3, variety: 0.2 },
};

/** Isolated leaders with several uncommitted entries, whose successor transfers leadership before they return. */
const LEADERS_DIVERGE: Partial<RunOptions> = {
  nodes: 3,
  faults: ['isolate-leader', 'transfer'],
  faultGapMs: 150,
  chaosMs: 10_000,
  timing: { electionTicks: 6 },
  workload: {
    clients: 6,
    registers: 2,
    thinkMs: 40,
    readShare: 0.05,
    variety: 0,
    bulkShare: 0.8,
    pipelineMax: 4,
    eventualShare: 0,
    expiryShare: 0,
  },
};

export const SEEDED_BUGS: readonly SeededBug[] = [
  // --- the log and its votes
  {
    name: 'writes are acknowledged before they are synced (found by the check at the disk)',
    bugs: { disk: { reportEarly: true } },
    options: { faults: [] },
    rules: ['persist before send'],
  },
  {
    name: 'writes are acknowledged before they are synced (found by what clients and nodes see)',
    bugs: { disk: { reportEarly: true }, withoutPersistChecks: true },
    options: { faults: ['crash', 'crash-all'], faultGapMs: 300, chaosMs: 10_000 },
    rules: LOST_DATA,
  },
  {
    name: 'a vote is forgotten in a crash',
    bugs: { disk: { dropVote: true } },
    options: { ...LEADERS_CHANGE, faults: ['crash', 'isolate-leader'] },
    rules: ['forgotten vote', 'one vote'],
  },
  {
    name: 'an entry of an earlier term is committed by counting',
    edits: [E('src/log/raft/replication.ts', ' || core.log.term(index) !== core.term', '')],
    options: LEADERS_CHANGE,
    rules: ['counting'],
    isQuick: true,
  },
  {
    name: 'an append is accepted whatever the term of the entry before it',
    edits: [E('src/log/raft/follower.ts', 'if (!log.matches(m.index, m.logTerm)) {', 'if (m.index > log.lastIndex) {')],
    options: LEADERS_DIVERGE,
    rules: LOST_DATA,
  },
  {
    name: 'a node that has lost its log votes',
    edits: [E('src/log/raft/election.ts', 'if (core.rejoining || core.voteBlockedTicks > 0) return;', '')],
    options: { ...LEADERS_CHANGE, faults: ['replace', 'isolate-leader', 'transfer'] },
    rules: ['one vote'],
    isQuick: true,
  },
  {
    name: 'a damaged log is used',
    bugs: { disk: { trustDamage: true } },
    options: { faults: ['bit-flip'], faultGapMs: 500, chaosMs: 8000 },
    rules: ['log on disk', 'machine', ...LOST_DATA],
    isQuick: true,
  },
  // --- reads
  {
    name: 'the leader serves reads after its lease',
    edits: [E('src/engine/reads.ts', 'if (nowMs >= cell.leaseUntilMs) return false;', '')],
    options: STALE_READS,
    rules: STALE,
  },
  {
    name: 'a round confirms reads that came after it began',
    edits: [E('src/engine/reads.ts', 'if (ticket.number > round.lastTicket) break;', '')],
    options: { ...STALE_READS, timing: { readConsistency: 'quorum' } },
    rules: STALE,
  },
  {
    name: 'the leader confirms reads without a round',
    edits: [E('src/log/raft/reads.ts', 'isConfirmedByAsker(core, leadership, from)) {', 'true) {')],
    options: { ...STALE_READS, timing: { readConsistency: 'quorum', electionTicks: 12 } },
    rules: STALE,
  },
  {
    name: 'a lease is kept while leadership is handed over',
    edits: [E('src/log/raft/reads.ts', 'leadership.timeoutNowSent || ', '')],
    options: {
      faults: ['transfer'],
      faultGapMs: 200,
      timing: { readConsistency: 'lease', electionTicks: 12 },
      chaosMs: 8000,
    },
    rules: ['cell first'],
    isQuick: true,
  },
  {
    name: 'clocks drift apart further than the lease allows for (found by the check of leases)',
    ...SLOW_LEADER,
    options: { ...STALE_READS, nodes: 3, transferTo: 1 },
    rules: ['lease'],
  },
  {
    name: 'clocks drift apart further than the lease allows for (found by what clients see)',
    bugs: { ...SLOW_LEADER.bugs, withoutLeaseChecks: true },
    options: { ...STALE_READS, nodes: 3, transferTo: 1 },
    rules: STALE,
  },
  {
    name: 'a read on the leader does not look at the commit index',
    bugs: { node: () => ({ cell: withoutCommit }) },
    options: {
      faults: ['transfer', 'stall-engine'],
      faultGapMs: 300,
      chaosMs: 10_000,
      timing: { readConsistency: 'lease' },
    },
    rules: STALE,
  },
  {
    name: 'a read on the leader does not look at the commit index (found by what clients see, without the log)',
    bugs: { node: () => ({ cell: withoutCommit }), withoutHistoryChecks: true },
    options: {
      faults: ['transfer', 'stall-engine'],
      faultGapMs: 300,
      chaosMs: 6000,
      timing: { readConsistency: 'lease' },
      workload: {
        clients: 8,
        registers: 4,
        readShare: 0.7,
        thinkMs: 4,
        pipelineMax: 1,
        expiryShare: 0,
        eventualShare: 0,
        variety: 0,
      },
    },
    rules: ['history'],
  },
  {
    name: 'a follower serves reads before it has applied what they must see',
    edits: [
      E('src/engine/reads.ts', 'ticket.index <= applied ? due', 'ticket.index <= applied + 10 ? due'),
      E(
        'src/engine/reads.ts',
        'this.#state.appliedIndex >= ticket.index;',
        'this.#state.appliedIndex + 10 >= ticket.index;',
      ),
    ],
    options: { faults: ['stall-engine'], faultGapMs: 300 },
    rules: STALE,
  },
  {
    name: 'messages come before what was written before them',
    edits: [E('src/server/pubsub/inbound-publications.ts', 'index > appliedIndex && ', 'false && ')],
    options: {
      faults: ['stall-engine', 'slow-link'],
      faultGapMs: 200,
      workload: { variety: 0.5, eventualShare: 0.6, thinkMs: 3, registers: 2 },
      chaosMs: 8000,
    },
    rules: STALE,
  },
  // --- the machine
  {
    name: 'those who wait are forgotten when the leader changes',
    edits: [
      E(
        'src/engine/machine/machine.ts',
        '    this.#openTerm = term;\n',
        '    this.#openTerm = term;\n    if (term !== this.appliedTerm) this.waiters.clear();\n',
      ),
    ],
    options: { ...LEADERS_CHANGE, workload: { variety: 0.6, thinkMs: 3, readShare: 0.2 } },
    rules: ['waiting'],
  },
  {
    name: 'keys expire by the clock of each node',
    edits: [
      E(
        'src/engine/machine/machine.ts',
        '    context.nowMs = this.timeMs;\n',
        '    context.nowMs = this.timeMs + Math.floor(this.#accessClockMs() % 1000);\n',
      ),
    ],
    options: { faults: [], workload: { expiryShare: 0.5 } },
    rules: ['state machine safety', 'machine'],
    isQuick: true,
  },
  {
    name: 'a write that was forwarded twice is applied twice',
    edits: [
      E('src/engine/forward-deduplicator.ts', "    if (id <= (this.#newest.get(sender) ?? 0)) return 'old';\n", ''),
    ],
    options: { faults: [], network: { duplicateChance: 0.3 } },
    rules: ['exactly once'],
    isQuick: true,
  },
  {
    name: 'a node applies entries twice after it has started again',
    bugs: { node: (id) => (id === 2 ? { entry: appliedTwice } : {}) },
    options: { faults: ['crash'], faultGapMs: 300, snapshots: false },
    rules: ['state machine safety', 'assertion'],
  },
  {
    name: 'the last command of a transaction is dropped',
    edits: [
      E(
        'src/engine/machine/transactions.ts',
        '      if (spec === undefined || !makesFinal(',
        '      if (number > 1 && at === record.end) context.reply.ok();\n      else if (spec === undefined || !makesFinal(',
      ),
    ],
    options: { faults: [], workload: { readShare: 0.4 } },
    rules: ['machine', ...STALE],
  },
  {
    name: 'a change of a user comes to all nodes but one',
    bugs: { node: (id) => (id === 2 ? { machine: ({ users }) => void (users.set = () => undefined) } : {}) },
    options: { faults: [], workload: { variety: 0.5 } },
    rules: ['state machine safety'],
    isQuick: true,
  },
  {
    name: 'an engine that stops within an entry does not go on from the same state',
    bugs: { node: (id) => (id === 2 ? { machine: changesWhilePaused } : {}) },
    options: { faults: [], chaosMs: 10_000 },
    rules: ['state machine safety'],
  },
  {
    name: 'one node applies another value',
    bugs: { node: (id) => (id === 2 ? { entry: flipValue } : {}) },
    options: { faults: [] },
    rules: ['state machine safety'],
  },
  {
    name: 'writes are taken until the disks are full',
    bugs: { disk: { hidesSpace: true } },
    options: { snapshots: true, filling: true, faults: ['store-outage'], chaosMs: 10_000 },
    rules: ['liveness'],
  },
  // --- snapshots
  {
    name: 'who starts from a snapshot lacks a key',
    bugs: { snapshotsLose: 'key' },
    options: { snapshots: true, faults: ['crash', 'replace'], faultGapMs: 400, chaosMs: 10_000 },
    rules: ['state machine safety'],
  },
  {
    name: 'who starts from a snapshot skips the first entry behind it',
    edits: [
      E(
        'src/log/consensus/consensus.ts',
        'this.#delivery.skipTo(base.index);',
        'this.#delivery.skipTo(base.index + 1);',
      ),
    ],
    options: { snapshots: true, faults: ['crash', 'replace'], faultGapMs: 400, chaosMs: 10_000 },
    rules: ['assertion'],
  },
  {
    name: 'who starts from a snapshot does not know what is published',
    bugs: { snapshotsLose: 'published' },
    options: { snapshots: true, faults: ['crash', 'replace'], faultGapMs: 400, chaosMs: 10_000 },
    rules: ['state machine safety'],
  },
  {
    name: 'the published record is not part of the digest',
    bugs: { node: () => ({ machine: withoutPublishedInDigest }) },
    options: { snapshots: true, faults: [] },
    rules: ['digest'],
  },
  {
    name: 'a log is cut beyond the published snapshot (found by the check of cuts)',
    bugs: { disk: { cutTooFar: true } },
    options: { snapshots: true, faults: [] },
    rules: ['cut'],
  },
  {
    name: 'a log is cut beyond the published snapshot (found by what nodes see)',
    bugs: { disk: { cutTooFar: true }, withoutCutChecks: true },
    options: { snapshots: true, faults: ['crash', 'crash-all'], faultGapMs: 400, chaosMs: 10_000 },
    rules: LOST_DATA,
  },
  {
    name: 'a made-up record of a published snapshot is taken at its word',
    bugs: { blindTrust: true },
    options: { snapshots: true, faults: [] },
    rules: ['cut'],
  },
  {
    name: 'a log that starts behind a snapshot keeps what it had behind that',
    edits: [SMALL_BATCHES],
    bugs: { disk: { resetKeepsSuffix: true } },
    options: DIVERGED_AND_BEHIND,
    rules: ['log on disk', ...LOST_DATA],
  },
  {
    name: 'the term of the entry that a log begins behind is forgotten',
    bugs: { disk: { forgetBaseTerm: true } },
    options: { snapshots: true, faults: ['crash'], faultGapMs: 400, chaosMs: 8000 },
    rules: LOST_DATA,
  },
  {
    name: 'a snapshot that is older than what is applied takes over',
    bugs: { node: () => ({ link: acceptAll, machine: goesBack }) },
    options: {
      ...BEHIND,
      faults: ['isolate-leader', 'one-way', 'partition', 'single-link'],
      snapshotProfile: { ...BEHIND.snapshotProfile, slowMs: 1500 },
      workload: { clients: 4, thinkMs: 20, readShare: 0.1 },
    },
    rules: LOST_DATA,
  },
  // --- pops for clients that have left
  {
    name: 'an element that was popped for a closed connection is dropped',
    edits: [
      E(UNCLAIMED_POPS, 'if (session === undefined || session.closing) return true;', 'if (!session) return false;'),
    ],
    options: WORKERS_LEAVE,
    rules: ['liveness'],
  },
  {
    name: 'every node puts an element back',
    edits: [E(UNCLAIMED_POPS, "sink.isForOwnClient ? 'this process' : undefined", "'this process'")],
    options: WORKERS_LEAVE,
    rules: ['doubled'],
  },
  {
    name: 'a restarted node puts back what it had delivered',
    edits: [E('src/engine/record-replies.ts', ', previous.unanswered);', ', { index: 0, record: 0 });')],
    options: { ...WORKERS_LEAVE, faults: ['crash'] },
    rules: ['doubled'],
  },
  {
    name: 'the marks are trusted whenever the boot id is the same',
    edits: [E(APPLY_MARKS, 'isSameBoot && this.doubt === undefined', 'isSameBoot')],
    options: { ...WORKERS_LEAVE, faults: ['crash'], crashes: ['remount'] },
    rules: ['doubled'],
    isQuick: true,
  },
  {
    name: 'the memo stays behind the marks',
    edits: [E(APPLY_MARKS, 'if (isFurther) this.#writeMemo(this.#memoBytes);', '')],
    options: { ...WORKERS_LEAVE, faults: ['crash'], crashes: ['dropped pages'] },
    rules: ['doubled'],
  },
  {
    name: 'a new container trusts the marks under any mount',
    edits: [E(APPLY_MARKS, ' && seal.readUIntLE(MOUNT_AT, NUMBER_BYTES) === mountHash(computer)', '')],
    options: { ...WORKERS_LEAVE, faults: ['crash'], crashes: ['remount'] },
    rules: ['doubled'],
  },
  // --- records that end the processes that apply them
  {
    name: 'a record is refused though not everybody was asked',
    edits: [
      E(
        'src/log/consensus/poison-records.ts',
        'if (!haveAllPromised || ended.length < endedMin)',
        'if (ended.length < endedMin)',
      ),
    ],
    options: FATAL_RECORDS,
    rules: ['state machine safety', 'log matching'],
  },
  ...FOUNDING_BUGS,
  ...SHARD_BUGS,
  ...STANDBY_BUGS,
  ...SEARCH_BUGS,
  ...SNAPSHOT_DAMAGE_BUGS,
  ...RESTART_BUGS,
  ...MEMBER_CLOCK_BUGS,
  ...ODD_MEMBER_BUGS,
  ...SUBSCRIBER_BUGS,
  ...WATCH_BUGS,
  ...TRY_BUGS,
  ...UNDO_BUGS,
  ...ORDER_BUGS,
  ...POPS_BUGS,
  ...PAUSE_BUGS,
  // --- members
  ...MEMBERSHIP_BUGS.map(({ name, breaks }): SeededBug => ({
    name,
    bugs: { membership: breaks },
    rules: ['one change', 'counting', ...LOST_DATA.filter((rule) => rule !== 'liveness' && rule !== 'assertion')],
    options: name.startsWith('a change begins') ? MEMBERS_IN_HASTE : MEMBERS_COME_AND_GO,
  })),
];
