// Members of a group that decide on a record: real PoisonRecords, marks and refusals each; the log, the engine and the
// messages between them are the test's.
import type { Configuration } from '../../../src/base/configuration.ts';
import { sealEntry } from '../../../src/base/entry.ts';
import type { LogPlace } from '../../../src/base/log-place.ts';
import { entryOf } from '../../../src/log/consensus/cached-log.ts';
import { PoisonRecords, type PoisonMessage } from '../../../src/log/consensus/poison-records.ts';
import { PoisonRefusals } from '../../../src/log/consensus/poison-refusals.ts';
import { type ApplyMarks, type EngineMarks, nameCurrent } from '../../../src/log/disk/apply-marks.ts';
import { initialConfiguration } from '../../../src/log/raft/membership.ts';
import type { Entry } from '../../../src/log/raft/types.ts';
import { StepClock } from '../../engine/step-clock.ts';
import { MarksComputer, MarksFile } from '../../lib/marks-file.ts';

const LAST_INDEX = 100;
const CHECKS_MS = 1000;
/** Time between two checks of a member. */
export const POLL_MS = 250;

export interface Sent {
  readonly from: number;
  readonly to: number;
  readonly message: PoisonMessage;
}

export class Member {
  readonly id: number;
  readonly #group: Group;
  readonly #computer = new MarksComputer();
  delivered = 0;
  /** Number of times that consensus was told to deliver more. */
  releases = 0;
  /** It can't be reached. */
  isAway = false;
  isRejoining = false;
  marks!: ApplyMarks;
  poison!: PoisonRecords;
  refusals!: PoisonRefusals;
  #engine!: EngineMarks;
  readonly #store = new MarksFile();

  constructor(group: Group, id: number) {
    this.#group = group;
    this.id = id;
    this.start(0);
  }

  start(lastIndex = LAST_INDEX): void {
    const { clock, raftOf, sent } = this.#group;
    this.marks = this.#computer.open(this.#store, lastIndex);
    this.#engine = this.#computer.engineMarks(this.marks, this.#store);
    this.refusals = new PoisonRefusals({ meta: () => undefined, hardState: { term: 0, vote: 0, commit: 0 } });
    this.refusals.settledIndex = () => this.#group.commit;
    for (const entry of this.#group.log) void this.refusals.appended([entry], 0);
    this.delivered = 0;
    const silent = (): void => undefined;
    this.poison = new PoisonRecords({
      id: this.id,
      raft: raftOf(this.id),
      marks: this.marks,
      refusals: this.refusals,
      clock,
      logger: { debug: silent, info: silent, warn: silent, error: silent },
      memberName: (id) => `n${id}`,
      canAsk: (id) => !this.#group.member(id).isAway,
      isRejoining: (id) => this.#group.member(id).isRejoining,
      hasLostMember: (since) => this.#group.lostMemberAt > since,
      send: (to, message) => void sent.push({ from: this.id, to, message }),
      isHandover: () => this.#group.isHandover,
      readIndex: (done) => done(this.#group.readIndex),
      delivered: () => this.delivered,
      released: () => {
        this.releases++;
        // Consensus delivers at once; the tests need that only of an engine that waits right before a record.
        const { ended } = this.marks;
        if (ended !== undefined && this.delivered === ended.index - 1 && this.poison.deliverTo >= ended.index)
          this.delivered = ended.index;
      },
    });
  }

  /** The member's computer loses power, and starts again with a log that ends at this entry. */
  reboots(lastIndex = LAST_INDEX): void {
    this.#store.loseCache();
    this.#computer.reboot();
    this.start(lastIndex);
  }

  /** Applies all records before this place, and tells clients. */
  applies(index: number, record = 0): void {
    this.delivered = Math.max(this.delivered, record === 0 ? index - 1 : index);
    this.#engine.shown(index, record);
  }

  /** This record ends its process, and the next one starts. */
  endsAt({ index, record }: LogPlace): void {
    this.#engine.begins(index, record);
    nameCurrent(this.marks.forEngine(0), this.#store);
    this.start();
  }

  /** Lets time pass in which only this member runs, and hears nothing. */
  runsAlone(ms: number): void {
    for (let passed = 0; passed < ms; passed += POLL_MS) {
      this.#group.clock.pass(POLL_MS);
      this.poison.tick();
    }
  }
}

/** The core of Raft, as one member sees it. */
class GroupRaft {
  readonly configuration: Configuration;
  readonly #group: Group;
  readonly #id: number;

  constructor(group: Group, id: number, configuration: Configuration) {
    this.#group = group;
    this.#id = id;
    this.configuration = configuration;
  }

  get role(): 'leader' | 'follower' {
    return this.#group.leader === this.#id ? 'leader' : 'follower';
  }

  get leader(): number {
    return this.#group.leader;
  }

  get term(): number {
    return this.#group.term;
  }

  get commit(): number {
    return this.#group.commit;
  }

  get committedInTerm(): boolean {
    return this.#group.committedInTerm;
  }

  hasData(id: number): boolean {
    return !this.#group.witnesses.includes(id);
  }

  propose(bytes: Uint8Array): ReturnType<Group['propose']> {
    return this.#group.propose(bytes);
  }
}

export class Group {
  readonly clock = new StepClock();
  readonly sent: Sent[] = [];
  /** The entries that refuse. */
  readonly log: Entry[] = [];
  commit = LAST_INDEX;
  /** Answer to a request for a read index; undefined: it fails. */
  readIndex: number | undefined = LAST_INDEX;
  /** What is proposed is committed at once. */
  commits = true;
  committedInTerm = true;
  /** Returns true for messages that the network loses. */
  loses: (sent: Sent) => boolean = () => false;
  leader = 1;
  term = 1;
  lostMemberAt = 0;
  /** The fatal record is a step of a move of slots. */
  isHandover = false;
  readonly members: readonly Member[];
  readonly #configuration: Configuration;

  readonly witnesses: readonly number[];

  constructor(count: number, witnesses: readonly number[] = []) {
    this.witnesses = witnesses;
    const ids = Array.from({ length: count }, (_, i) => i + 1);
    this.#configuration = initialConfiguration(
      ids.map((id) => ({ id, name: `n${id}`, host: 'h', peerPort: id, clientPort: id })),
    );
    this.members = ids.map((id) => new Member(this, id));
  }

  member(id: number): Member {
    return this.members[id - 1]!;
  }

  readonly raftOf = (id: number): GroupRaft => new GroupRaft(this, id, this.#configuration);

  /** Appends an entry on all members. */
  propose(bytes: Uint8Array): { readonly ok: true; readonly term: number; readonly index: number } {
    const index = LAST_INDEX + 1 + this.log.length;
    sealEntry(bytes, this.term, index, 0);
    this.log.push(entryOf(bytes));
    for (const { refusals } of this.members) void refusals.appended([entryOf(bytes)], 0);
    if (this.commits) this.commit = index;
    return { ok: true, term: this.term, index };
  }

  /** Time passes, and what members say to one another arrives. */
  talk(ms = CHECKS_MS): void {
    for (let passed = 0; passed < ms; passed += 50) {
      this.clock.pass(50);
      for (const member of this.members) if (!member.isAway) member.poison.tick();
      for (const { from, to, message } of this.sent.splice(0).filter((sent) => !this.loses(sent))) {
        if (!this.member(from).isAway && !this.member(to).isAway) this.member(to).poison.receive(from, message);
      }
    }
  }

  /** What was refused, as entry and record. */
  get refused(): string[] {
    return this.member(this.leader).refusals.all.map(({ index, record }) => `${index} ${record}`);
  }
}
