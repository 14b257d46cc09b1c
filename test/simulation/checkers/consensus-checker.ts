// Checks the safety rules of consensus at every step. It sees every update of a node's shared cell, every outgoing
// message, and every applied entry. A life is one run of a node's process.
//   election safety       at most one leader per term
//   log matching          an index committed anywhere has the same bytes everywhere, for ever
//   leader completeness   a new leader has everything committed in earlier terms
//   state machine safety  each index has the same entry and the same digest after it on every node
//   commit                never decreases within a life; nothing beyond it is applied
//   persist before send   no vote, acknowledgement, request for votes or promise for a lease is sent before it is on disk
//   cell first            the shared cell has a commit index before a message carries it, and has lost a lease before a
//                         message lets another node lead
//   promise               a promise about a poison record is synced before it is sent
//   one vote              a data directory votes for one candidate per term; a node that lost its log for none
//   forgotten vote        a vote that a node has sent is on its disk whenever it starts
//   forgotten promise     a promise for a lease is on the node's disk at each start, for as long as it holds
//   counting              a leader commits entries of earlier terms only along with one of its own
//   applied once          a life never applies an entry twice
//   one change            a leader's log has at most one uncommitted membership change
//   durability            a committed entry is on the disks of a quorum of voters, unless a disk was lost
//   lease                 while a lease is valid, no other node leads or commits
//   digest                the digest covers the record of the published snapshot
import { crc32 } from '../../../src/base/crc32.ts';
import { ENTRY_HEADER_BYTES } from '../../../src/base/entry.ts';
import type { ConsensusLink, ConsensusMessage } from '../../../src/base/interfaces/link.ts';
import type { LogBase } from '../../../src/base/log-base.ts';
import { recordsOf, REFUSED_KIND, SERVES_NOBODY, SERVING, withRefused } from '../../../src/base/record-envelope.ts';
import { digestText, type Machine } from '../../../src/engine/machine/machine.ts';
import { loadParts } from '../../../src/engine/machine/parts.ts';
import { decodePeerMessage } from '../../../src/log/consensus/peer-message.ts';
import { RecordStatus, type PoisonMessage } from '../../../src/log/consensus/poison-records.ts';
import { storedPromiseMs } from '../../../src/log/consensus/stored-promise.ts';
import { quorumOf } from '../../../src/log/raft/membership.ts';
import { quorumHas } from '../../../src/log/raft/quorum.ts';
import { MessageType, type Message } from '../../../src/log/raft/types.ts';
import { MarksComputer, MarksFile } from '../../lib/marks-file.ts';
import type { Publication } from '../link.ts';
import type { Life, SimNode } from '../node.ts';
import { Violation } from '../trace.ts';

interface Committed {
  readonly term: number;
  readonly entry: Uint8Array;
  /** Term of the first node that saw the commit: the entry was committed in this term or earlier. */
  readonly inTerm: number;
}

const NO_BODY: readonly Uint8Array[] = [];

/** Compares two entries, allowing for records that were refused since. */
function isSameEntry(entry: Uint8Array, other: Uint8Array): boolean {
  if (crc32(entry, 4) === crc32(other, 4)) return true;
  const refused = [...recordsOf(other)].flatMap((record, number) =>
    record[4] === REFUSED_KIND ? [number] : (record[4]! & SERVES_NOBODY) === 0 ? [] : [number + SERVING],
  );
  return refused.length > 0 && crc32(withRefused(entry, refused), 4) === crc32(other, 4);
}

const promiseOnDiskMs = ({ disk }: SimNode): number => storedPromiseMs({ meta: (name) => disk.durable.meta.get(name) });

const recordsCrc = (entry: Uint8Array): number => crc32(entry, ENTRY_HEADER_BYTES);

export class ConsensusChecker {
  /** Entries of this run: entry i is at [i − base.index − 1]. */
  readonly committed: Committed[] = [];
  readonly #base: LogBase;
  readonly #digests = new Map<number, string>();
  readonly #leaders = new Map<number, string>();
  /** `incarnation/term` → candidate. */
  readonly #votes = new Map<string, number>();
  /** Incarnation → the last vote that it has sent. */
  readonly #lastVotes = new Map<string, { readonly term: number; readonly candidate: number }>();
  /** Incarnation → the end of its promises for a lease, on its own clock. */
  readonly #promisedUntilMs = new Map<string, number>();
  /** Life → its last applied index, and the index of its newest configuration. */
  readonly #applied = new WeakMap<Life, number>();
  readonly #changes = new WeakMap<Life, number>();
  readonly #nodes: () => readonly SimNode[];
  readonly #onCommitted: (entry: Uint8Array) => void;
  leadersElected = 0;
  /** Switches for tests of the simulation in which the end-to-end checks alone must find a bug. */
  persistChecks = true;
  leaseChecks = true;
  /** Set once a node has come back with an empty disk: its earlier entries no longer count. */
  diskLost = false;

  constructor(base: LogBase, nodes: () => readonly SimNode[], onCommitted: (entry: Uint8Array) => void) {
    this.#base = base;
    this.#nodes = nodes;
    this.#onCommitted = onCommitted;
  }

  /** Index of the last committed entry. */
  get lastIndex(): number {
    return this.#base.index + this.committed.length;
  }

  #committedAt(index: number): Committed | undefined {
    return this.committed[index - this.#base.index - 1];
  }

  /** Called when a node opens its log. */
  started(node: SimNode): void {
    const { id, incarnation, disk, time } = node;
    const leftMs = (this.#promisedUntilMs.get(incarnation) ?? 0) - time.monotonicMs();
    if (!this.diskLost && leftMs > promiseOnDiskMs(node))
      throw new Violation('forgotten promise', `node ${id} owes ${leftMs} ms, and has stored ${promiseOnDiskMs(node)}`);
    const vote = this.#lastVotes.get(incarnation);
    const { hardState } = disk.durable;
    if (
      vote === undefined ||
      this.diskLost ||
      hardState.term > vote.term ||
      (hardState.term === vote.term && hardState.vote === vote.candidate)
    )
      return;
    throw new Violation(
      'forgotten vote',
      `node ${id} voted for ${vote.candidate} in term ${vote.term}, and starts with ${JSON.stringify(hardState)}`,
    );
  }

  published(life: Life, now: Publication, before: Publication): void {
    if (now.commit < before.commit)
      throw new Violation('commit', `node ${life.node.id} went back from ${before.commit} to ${now.commit}`);
    if (now.term < before.term)
      throw new Violation('term', `node ${life.node.id} went back from ${before.term} to ${now.term}`);
    if (now.selfIsLeader && !(before.selfIsLeader && before.term === now.term)) this.#elected(life, now);
    const { base } = life.consensus.raft;
    const known = base.index === this.#base.index ? this.#base : this.#committedAt(base.index);
    if (base.index > 0 && known?.term !== base.term) {
      throw new Violation(
        'log matching',
        `node ${life.node.id} has a log behind ${base.index}/${base.term}, which was never committed`,
      );
    }
    for (let next = Math.max(before.commit, base.index) + 1; next <= now.commit;) {
      for (const entry of life.consensus.raft.entries(next, now.commit, 1 << 30)) {
        this.#commits(life, entry.index, entry.term, entry.bytes, now);
        next = entry.index + 1;
      }
    }
    if (!now.selfIsLeader || !before.selfIsLeader || now.term !== before.term) return;
    if (now.commit > before.commit && life.consensus.raft.entryTerm(now.commit) !== now.term) {
      throw new Violation(
        'counting',
        `node ${life.node.id}, which leads term ${now.term}, commits up to ${now.commit}, which is of term ${life.consensus.raft.entryTerm(now.commit)}`,
      );
    }
    this.#oneChange(life, now.commit);
  }

  #oneChange(life: Life, commit: number): void {
    const { configurationIndex } = life.consensus.raft.status();
    const before = this.#changes.get(life) ?? 0;
    if (configurationIndex === before) return;
    this.#changes.set(life, configurationIndex);
    if (before > commit && configurationIndex > before) {
      throw new Violation(
        'one change',
        `node ${life.node.id} begins a change of members at ${configurationIndex}; the one at ${before} is not committed`,
      );
    }
  }

  #elected(life: Life, now: Publication): void {
    const who = `node ${life.node.id} (life ${life.number})`;
    // No earlier lease outlasts an election, so a new leader owes nothing.
    this.#promisedUntilMs.delete(life.node.incarnation);
    const other = this.#leaders.get(now.term);
    if (other !== undefined && other !== who)
      throw new Violation('election safety', `${other} and ${who} both lead term ${now.term}`);
    if (other === undefined) {
      this.leadersElected++;
      this.#leaders.set(now.term, who);
    }
    const { raft } = life.consensus;
    // Search from the end: by log matching, one matching entry implies all before it.
    for (let index = this.lastIndex; index > this.#base.index; index--) {
      const entry = this.#committedAt(index)!;
      if (entry.inTerm >= now.term) continue;
      if (index < raft.base.index) break;
      if (raft.entryTerm(index) === entry.term) break;
      throw new Violation(
        'leader completeness',
        `${who} leads term ${now.term} with term ${raft.entryTerm(index)} at ${index}, where term ${entry.term} was committed in term ${entry.inTerm}`,
      );
    }
    this.#nobodyElseHasLease(life, now, 'was elected');
  }

  #commits(life: Life, index: number, term: number, bytes: Uint8Array, now: Publication): void {
    const known = this.#committedAt(index);
    if (known === undefined) {
      if (index !== this.lastIndex + 1)
        throw new Violation('log matching', `${index} is committed after ${this.lastIndex}`);
      this.committed.push({ term, entry: bytes.slice(), inTerm: now.term });
      this.#nobodyElseHasLease(life, now, `committed ${index}`);
      if (now.selfIsLeader && this.persistChecks && !this.diskLost) this.#isDurable(life, index, term);
      this.#onCommitted(bytes);
    } else if (known.term !== term || !isSameEntry(known.entry, bytes)) {
      throw new Violation(
        'log matching',
        `node ${life.node.id} commits another entry at ${index}: term ${term} in place of ${known.term}`,
      );
    }
  }

  #isDurable(life: Life, index: number, term: number): void {
    const quorum = quorumOf(life.consensus.raft.configuration);
    const holds = (id: number): boolean => {
      const disk = this.#nodes().find((node) => node.id === id)?.disk.durable;
      return disk !== undefined && (disk.base.index >= index || disk.term(index) === term);
    };
    if (quorumHas(quorum, holds)) return;
    throw new Violation(
      'durability',
      `node ${life.node.id} commits ${index}/${term}, which is on the disks of ${quorum.flat().filter(holds).join()} of ${JSON.stringify(quorum)}`,
    );
  }

  #nobodyElseHasLease(life: Life, now: Publication, what: string): void {
    if (!this.leaseChecks) return;
    for (const node of this.#nodes()) {
      const other = node.life;
      if (other === undefined || other === life) continue;
      const cell = other.cell.current;
      if (cell.selfIsLeader && cell.term < now.term && node.time.monotonicMs() < cell.leaseUntilMs) {
        throw new Violation(
          'lease',
          `node ${life.node.id} ${what} in term ${now.term} while node ${node.id} has the lease of term ${cell.term}`,
        );
      }
    }
  }

  /** Called when a machine was restored from a snapshot. */
  restored(life: Life, index: number, digest: string): void {
    const known = this.#digests.get(index);
    if (known !== undefined && !known.endsWith(digest))
      throw new Violation(
        'state machine safety',
        `node ${life.node.id} starts from state ${digest} after ${index}, others had ${known}`,
      );
  }

  expectPublishedInDigest(life: Life, machine: Machine): void {
    const { newest } = machine.publishing;
    const digest = digestText(machine.digest());
    machine.publishing.beginCluster();
    const without = digestText(machine.digest());
    loadParts([machine.publishing], { fields: { published: newest } });
    if (digest === without)
      throw new Violation(
        'digest',
        `on node ${life.node.id} it does not tell that a snapshot at ${newest?.index} is published`,
      );
  }

  /**
   * Checks an applied entry, and returns the fingerprint for `shown`. `published` is passed separately, so that a
   * digest that omits it cannot hide a difference between nodes.
   */
  applied(life: Life, index: number, entry: Uint8Array, digest: string, published: string): string {
    const known = this.#committedAt(index);
    const { commit } = life.cell.current;
    if (index > commit || known === undefined)
      throw new Violation('commit', `node ${life.node.id} applies ${index} with commit ${commit}`);
    const last = this.#applied.get(life) ?? 0;
    if (index <= last) throw new Violation('applied once', `node ${life.node.id} applies ${index} after ${last}`);
    this.#applied.set(life, index);
    return `${recordsCrc(entry)} ${published} ${digest}`;
  }

  /** Called once clients may hear of the entry. Until then a record may still crash the process and be refused. */
  shown(life: Life, index: number, fingerprint: string): void {
    const before = this.#digests.get(index);
    if (before === undefined) this.#digests.set(index, fingerprint);
    else if (before !== fingerprint) {
      throw new Violation(
        'state machine safety',
        `node ${life.node.id} has state ${fingerprint} after ${index}, others ${before}`,
      );
    }
  }

  /** Returns the link of a node's consensus, with checks of what it tells the engine. */
  watched(life: Life, link: ConsensusLink): ConsensusLink {
    return {
      onMessage: (handler) => link.onMessage(handler),
      send: (message) => {
        this.#telling(life, message);
        link.send(message);
      },
    };
  }

  /** The engine runs on another thread, and may read the cell as soon as it has the message. */
  #telling({ node, cell }: Life, message: ConsensusMessage): void {
    const { commit, leaseUntilMs, selfIsLeader } = cell.current;
    const index = message.type === 'committed' ? message.entries.at(-1)!.index : 0;
    if (index > commit)
      throw new Violation('cell first', `[cell-first] node ${node.id} delivers ${index}, its cell has ${commit}`);
    const hasResigned = message.type === 'log-failed' || (message.type === 'state' && message.role !== 'leader');
    if (hasResigned && (selfIsLeader || leaseUntilMs > 0))
      throw new Violation(
        'cell first',
        `node ${node.id} tells its engine ${message.type}, and still leads in its cell`,
      );
  }

  #cellIsAhead({ node, cell }: Life, message: Message): void {
    const { commit, leaseUntilMs } = cell.current;
    const sent = message.type === MessageType.readIndexResponse ? message.index : message.commit;
    if (sent > commit)
      throw new Violation('cell first', `node ${node.id} sends commit ${sent}, its cell has ${commit}`);
    if (message.type === MessageType.timeoutNow && leaseUntilMs > 0 && this.leaseChecks)
      throw new Violation('cell first', `node ${node.id} hands over, and still has a lease in its cell`);
  }

  #promisedLease(node: SimNode, ms: number): void {
    if (ms > promiseOnDiskMs(node))
      throw new Violation('persist before send', `node ${node.id} promises ${ms} ms, and has ${promiseOnDiskMs(node)}`);
    const untilMs = Math.max(this.#promisedUntilMs.get(node.incarnation) ?? 0, node.time.monotonicMs() + ms);
    this.#promisedUntilMs.set(node.incarnation, untilMs);
  }

  #promised(node: SimNode, message: PoisonMessage): void {
    if (message.what !== 'status' || message.status !== RecordStatus.waits) return;
    const file = new MarksFile();
    file.write(node.marks.synced, 0);
    const afterReboot = new MarksComputer().open(file, 0);
    if (!afterReboot.promises.some(({ index }) => index === message.index))
      throw new Violation('promise', `[promise-on-disk] node ${node.id} promises ${message.index} without a sync`);
  }

  sending(life: Life, to: number, head: Uint8Array): void {
    const { node } = life;
    const decoded = decodePeerMessage(node.id, to, head, NO_BODY);
    if (typeof decoded === 'string') return;
    if (decoded.kind === 'poison') this.#promised(node, decoded.message);
    if (decoded.kind !== 'raft') return;
    this.#cellIsAhead(life, decoded.message);
    const { type, term, index, reject, timeMs } = decoded.message;
    if (type === MessageType.heartbeatResponse && this.persistChecks) this.#promisedLease(node, timeMs);
    if (reject) return;
    const promisesVote = type === MessageType.voteResponse || type === MessageType.vote;
    if (!promisesVote && type !== MessageType.appendResponse) return;
    const candidate = type === MessageType.vote ? node.id : to;
    if (promisesVote) this.#voted(node, term, candidate);
    if (!this.persistChecks) return;
    const { hardState, lastIndex } = node.disk.durable;
    if (hardState.term < term)
      throw new Violation(
        'persist before send',
        `node ${node.id} speaks in term ${term}, its disk is in ${hardState.term}`,
      );
    if (hardState.term > term) return;
    if (promisesVote && hardState.vote !== candidate) {
      throw new Violation(
        'persist before send',
        `node ${node.id} votes for ${candidate} in term ${term}, its disk says ${hardState.vote}`,
      );
    }
    if (type === MessageType.appendResponse) this.#agrees(life, to, term, index);
    if (type === MessageType.appendResponse && lastIndex < index) {
      throw new Violation(
        'persist before send',
        `node ${node.id} acknowledges ${index}, its disk ends at ${lastIndex}`,
      );
    }
  }

  /**
   * Checks that a node's log equals the leader's up to the index that it acknowledges, if that leader still leads. A
   * node that has since seen a later term is exempt: it has the new leader's entries, and may still report older
   * writes.
   */
  #agrees({ node, consensus }: Life, to: number, term: number, index: number): void {
    if (consensus.raft.term > term) return;
    const leader = this.#nodes().find(({ id }) => id === to)?.life;
    if (leader === undefined || !leader.cell.current.selfIsLeader || leader.cell.current.term !== term) return;
    const { raft } = leader.consensus;
    for (let at = Math.max(consensus.raft.commit, raft.base.index, consensus.raft.base.index) + 1; at <= index; at++) {
      const [own, sent] = [consensus.raft.entryTerm(at), raft.entryTerm(at)];
      if (own !== sent)
        throw new Violation(
          'log matching',
          `node ${node.id} acknowledges ${index} to node ${to}, and has term ${own} at ${at} in place of ${sent}`,
        );
    }
  }

  #voted(node: SimNode, term: number, candidate: number): void {
    if (node.rejoining && node.sim.faults.forgotten === 0)
      throw new Violation(
        'one vote',
        `node ${node.id}, which has lost its log, votes for ${candidate} in term ${term}`,
      );
    if (this.persistChecks) this.#lastVotes.set(node.incarnation, { term, candidate });
    const key = `${node.incarnation}/${term}`;
    const before = this.#votes.get(key);
    if (before === undefined) this.#votes.set(key, candidate);
    else if (before !== candidate)
      throw new Violation('one vote', `node ${node.id} votes for ${before} and ${candidate} in term ${term}`);
  }
}
