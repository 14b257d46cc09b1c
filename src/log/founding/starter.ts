// Decides what becomes of a node with an empty directory: it founds a cluster, finishes a founding, rejoins, joins, or
// waits. It works in rounds, each of which begins by asking all other nodes.
//
// What must hold:
// - [empty-twice] A cluster is founded only after all founders have answered twice that they are empty, with the same
//   incarnations. So there was a moment without any data directory, and the object store was read in between. Silence
//   is never a yes.
// - [overtaken-drops-round] A node that answers the second of these questions drops its round. It may have heard of an
//   earlier founding, whose last directory has been wiped since, and must not bring that one back to life.
// - [founder-named] A node votes from the start only under an incarnation that the founding names. Such an incarnation
//   was empty until now, so it has no vote and no entry to remember.
// - [newest-founding] A founding without a leader is finished only if it is the newest. Its volumes may come back after
//   a later one.
// - [restore-once] An operator's restore begins a cluster by the same rules, and only once: its copies may be put back
//   on lost volumes.
// - [leader-admits] A node enters a running cluster only if its leader answers. Without a majority it stays empty,
//   since nobody could admit it, and an empty directory leaves the way open for a restore.
// - [order-unanimous] A recovery order acts only if all founders have it, and only once if there is a store to remember
//   that. A node with a directory of the cluster that is replaced counts as empty, and does not serve from it
//   meanwhile.
// - [whole-data-stay] restore-if-empty does not act while a founder waits for a successor with the whole directory of
//   an older cluster. That successor may be a trial, whose backup lacks acknowledged writes.
// - [replaces-by-right] A new cluster takes the place of another only if an operator has named that one in
//   replaces-cluster, or a founder with a recovery order has its directory, or restore-if-empty finds it under this very
//   cluster-name. An idle cluster looks like a lost one, and a trial like a recovery.
// - [not-beside-redis] No cluster begins empty while a node has Redis's files, whose owner expects those data. They
//   stop neither a restore nor a node that enters a cluster.
import { assert } from '../../base/assert.ts';
import { placeAfter, type StoredCluster } from '../../base/cluster-record.ts';
import { OperationalError } from '../../base/errors.ts';
import { isWitness } from '../../base/incarnation.ts';
import {
  type BackupPoint,
  byName,
  type EmptyAnswer,
  type Founder,
  type Founding,
  type Inquiry,
  isMemberAnswer,
  mayBeSame,
  type MemberAnswer,
  type NodeAddress,
  noRoomText,
  type InquiryAnswer,
} from '../../base/inquiry.ts';
import { begun, type Job, runOn, sleepOn } from '../../base/job.ts';
import type { RecoveryOrder } from '../../base/recovery-order.ts';
import { sha256Hex } from '../../base/sha.ts';
import { descentOf, foundedAfter, isAbandoned, servingAt, wasReplaced } from './descent.ts';
import type { Backups, NewMember, StartOptions } from './start-options.ts';
import { Succession } from './succession.ts';

const ROUND_PAUSE_MS = 250;
/** Times for which an obstacle in the object store stands, before the store is read or restored again. */
const STORE_PAUSE_MS = 5000;
const RESTORE_PAUSE_MS = 60_000;
const OVERTAKEN = 'another member is founding the cluster';

/** Answers by the names in the configuration; a text says why there is none. */
type Answers = ReadonlyMap<string, InquiryAnswer | string>;

/** Predecessor of a new cluster, and its first state. */
interface Origin {
  /** Set if an operator's restore has chosen the id. */
  readonly clusterId?: string;
  readonly predecessor?: string | undefined;
  readonly copyOf?: string | undefined;
  readonly backup?: BackupPoint | undefined;
  /** Set if the new cluster comes from a recovery order. */
  readonly order?: RecoveryOrder;
}

/** Way in which a new cluster takes the place of an earlier one, which must have stopped. */
interface Takeover {
  /** Reason for waiting that the node gives meanwhile. */
  readonly progress: string;
  /** Undefined if the earlier cluster has left no backup. */
  readonly restore: (() => Job<BackupPoint>) | undefined;
  /** Returns the cluster that still runs, judging by a second look at the store. */
  readonly grownIn: (stored: readonly StoredCluster[]) => StoredCluster | undefined;
  /** End of the message about such a cluster. */
  readonly refusal: string;
}

/** Ends a round without a directory. */
const waiting = (reason: string): OperationalError => new OperationalError('PEER', reason);

/** Returns true if the member has its directory from this founding. An operator's restore keeps its id over several. */
const isFoundedBy = (member: MemberAnswer, { clusterId, founders }: Founding): boolean =>
  member.clusterId === clusterId &&
  (member.founding?.founders ?? founders).every(({ incarnation }, i) => incarnation === founders[i]?.incarnation);

const mayReplace = (founders: readonly EmptyAnswer[], clusterId: string): boolean =>
  founders.some((founder) => founder.mayReplace?.includes(clusterId) === true);

export class Starter {
  readonly #options: StartOptions;
  readonly #succession: Succession;
  readonly #founders: readonly NodeAddress[];
  /** Field that tells other nodes of the recovery order. */
  readonly #order: Pick<Inquiry, 'order'>;
  /** Members that others have named, beyond the configuration. One of them may lead. */
  #named: readonly NodeAddress[] = [];
  /** True once the running round must not make a directory. */
  #isOvertaken = false;
  #hasTriedBackup = false;
  /** Clusters in the store at the last look. Every founding looks before it writes its record. */
  #listed: readonly StoredCluster[] = [];
  #obstacle = { reason: '', untilMs: 0, mayRestore: false };

  constructor(options: StartOptions) {
    this.#options = options;
    this.#succession = new Succession(options);
    this.#founders = options.peers.toSorted(byName).slice(0, options.size);
    this.#order = options.order === undefined ? {} : { order: options.order.text };
  }

  /** Runs rounds until `create` has returned, or the node has gone back to its former directory. */
  start(): void {
    runOn(this.#options.clock, this.#rounds());
  }

  answer({ wish, order }: Inquiry): EmptyAnswer {
    if (wish === 'found') this.#isOvertaken = true;
    // Releases without such orders would take this node for an empty one, but they heed an objection.
    if (order === undefined && this.#order.order !== undefined)
      return { ...this.#ownAnswer, objection: otherOrderText(this.#order.order) };
    return this.#ownAnswer;
  }

  get #ownAnswer(): EmptyAnswer {
    const { self, label, incarnation, mayRestore, clusterId, objection, backups, restored, former } = this.#options;
    const redisFiles = this.#options.redisFiles();
    const replaceable = [...this.#options.replaced, ...(former === undefined ? [] : [former.clusterId])];
    return {
      kind: 'empty',
      name: self.name,
      label,
      incarnation,
      founders: this.#founders.map(({ name }) => name),
      store: backups?.location ?? '',
      mayRestore,
      restoredAs: restored?.clusterId ?? '',
      ...this.#order,
      ...(replaceable.length > 0 && { mayReplace: replaceable }),
      ...(former?.successor !== undefined && { waitsFor: former.successor }),
      ...(redisFiles !== '' && { redisFiles }),
      objection:
        clusterId === '' || clusterId === restored?.clusterId
          ? objection()
          : `it has cluster-id ${clusterId}, and no member of that cluster answers; a new cluster needs a new id, so remove the directive to found one`,
      obstacle: this.#obstacle.reason,
    };
  }

  *#rounds(): Job {
    for (;;) {
      try {
        if (yield* this.#succession.mayResume()) return this.#options.former!.resume();
        this.#isOvertaken = false;
        const answers = yield* this.#askAll('look');
        const members = this.#withFuture(
          yield* this.#succession.withoutDisowned([...answers.values()].filter(isMemberAnswer)),
        );
        const member = members.length > 0 ? yield* this.#enter(members, answers) : yield* this.#found(answers);
        yield* this.#succession.demandNotDisowned();
        this.#mayGoOn();
        if (member.way === 'founds') this.#assertNamedIn(member);
        return this.#options.create(member);
      } catch (thrown) {
        if (!(thrown instanceof OperationalError)) throw thrown;
        this.#options.waits(this.#succession.explained(thrown.message));
      }
      yield* sleepOn(this.#options.clock, ROUND_PAUSE_MS);
    }
  }

  /** Leaves out the members of a cluster that is replaced. Waits while there are no others. */
  #withFuture(members: readonly MemberAnswer[]): readonly MemberAnswer[] {
    const { order, former } = this.#options;
    const replaced = [order?.clusterId, former?.clusterId, ...members.map((one) => (one.leads ? one.replaces : ''))];
    const rest = members.filter(({ clusterId }) => !replaced.includes(clusterId));
    if (rest.length > 0 || members.length === 0) return rest;
    const { clusterId } = members[0]!;
    const advice =
      order?.clusterId === clusterId
        ? `restart them by holdfast start with ${order.text}. To call the recovery off, remove that setting, and restart this node`
        : 'restart them, since another cluster has replaced it';
    throw waiting(`cluster ${clusterId} still runs on ${members.map(({ name }) => name).join(', ')}: ${advice}`);
  }

  #mayGoOn(): void {
    if (this.#isOvertaken) throw waiting(OVERTAKEN);
  }

  #assertNamedIn({ clusterId, founding }: NewMember): void {
    const { self, incarnation } = this.#options;
    assert(
      founding?.founders.some((named) => named.name === self.name && named.incarnation === incarnation),
      `[founder-named] the founding of cluster ${clusterId} does not name ${self.name} with incarnation ${incarnation}`,
    );
  }

  #ask(to: NodeAddress, wish: Pick<Inquiry, 'wish' | 'clusterId'>): Job<InquiryAnswer | string> {
    const { self, incarnation, ask } = this.#options;
    return begun((done) => ask(to, { from: self, incarnation, ...wish, ...this.#order }, done));
  }

  *#askAll(wish: Inquiry['wish']): Job<Answers> {
    const { self, peers } = this.#options;
    const others = new Map([...this.#named, ...peers].map((node) => [node.name, node]));
    others.delete(self.name);
    const asked = [...others.values()].map((node) => [node.name, this.#ask(node, { wish })] as const);
    const answers = new Map<string, InquiryAnswer | string>();
    for (const [name, job] of asked) answers.set(name, yield* job);
    return answers.set(self.name, this.#ownAnswer);
  }

  // --- A cluster exists

  *#enter(members: readonly MemberAnswer[], answers: Answers): Job<NewMember> {
    const { self, label, clusterId, incarnation, restored } = this.#options;
    const stranger = members.find((one) => !mayBeSame(one.label, label) || ![one.clusterId, ''].includes(clusterId));
    if (stranger !== undefined)
      throw waiting(
        `${stranger.name} belongs to cluster ${stranger.clusterId}, which has another cluster-name, shard or cluster-id than this node: correct these, or peers`,
      );
    if (restored !== undefined && !members.some((one) => one.clusterId === restored.clusterId))
      throw waiting(
        `this node has a restore for cluster ${restored.clusterId}, but ${members[0]!.name} has data of cluster ${members[0]!.clusterId}: ` +
          'put the restore on all members, or remove it here, and restart them',
      );
    const known = members.toSorted((a, b) => b.committed.index - a.committed.index);
    this.#named = known[0]!.committed.configuration.members;
    const leaders = known.filter((one) => one.leads && one.clusterId === (restored ?? one).clusterId);
    const founding = known.find(
      ({ founding: own }) =>
        own?.founders.some((founder) => founder.name === self.name && founder.incarnation === incarnation) === true &&
        leaders.every((one) => isFoundedBy(one, own)),
    )?.founding;
    if (founding !== undefined && leaders.length === 0) yield* this.#demandNewest(founding, answers);
    try {
      if (founding !== undefined) return yield* this.#finish(founding);
    } catch (thrown) {
      // The backup may be gone by now, but a running cluster can send its data.
      if (leaders.length === 0 || !(thrown instanceof OperationalError)) throw thrown;
    }
    const [leader] = leaders;
    if (leader === undefined) throw waiting(noLeaderText(known));
    const rival = leaders.find((other) => other.clusterId !== leader.clusterId);
    if (rival !== undefined)
      throw waiting(`${leader.name} and ${rival.name} lead different clusters: correct peers, or set cluster-id`);
    const { index, configuration } = leader.committed;
    if (!configuration.members.some(({ name }) => name === self.name)) return yield* this.#askToJoin(leader);
    const way = leader.askerIncarnation === incarnation ? 'joins' : 'rejoins';
    const { replaces } = leader;
    return { way, clusterId: leader.clusterId, members: configuration.members, isLate: index > 0, replaces };
  }

  /**
   * Waits if a later cluster may have replaced this founding, to which this node might give a majority again. The store
   * has a record of every founding. Without it, only the other founders can tell.
   */
  *#demandNewest(founding: Founding, answers: Answers): Job {
    const { backups } = this.#options;
    const replies = [...answers.values()].filter((answer) => typeof answer !== 'string');
    const empty = replies.flatMap((reply) => (reply.kind === 'empty' ? [reply.incarnation] : []));
    if (backups !== undefined && (yield* this.#isNewestIn(backups, founding, empty))) return;
    const other = replies.find((reply) => reply.kind === 'member' && !isFoundedBy(reply, founding));
    if (other !== undefined) throw waiting(staleText(founding, `${other.name} has a directory from another founding`));
    this.#demandAnswers(answers);
  }

  /** Returns false if the store has no record of the founding, and so can't tell. Waits if it shows a later one. */
  *#isNewestIn(backups: Backups, founding: Founding, empty: readonly string[]): Job<boolean> {
    this.#demandNoObstacle(false);
    const stored = yield* this.#list(false);
    const own = stored.find(({ id, record }) => id === founding.clusterId && record !== undefined);
    if (own === undefined) return false;
    const first = firstOf(founding.founders, founding.by)?.incarnation ?? '';
    const later = foundedAfter(own, first, stored, empty);
    if (later === undefined) return true;
    const reason = staleText(founding, `${backups.location} shows that cluster ${later.id} was founded later`);
    throw this.#blocked(reason, STORE_PAUSE_MS, false);
  }

  *#finish(founding: Founding): Job<NewMember> {
    const { backups, incarnation, order, restored } = this.#options;
    const { clusterId, founders, backup, replaces, isFromSurvivor = false } = founding;
    if (backup !== undefined && !isFromSurvivor && !isWitness(incarnation) && restored?.clusterId !== clusterId) {
      this.#mayGoOn();
      if (backups === undefined)
        throw waiting(
          `cluster ${clusterId} begins with a backup, and this node has no object-store: set it as on the others`,
        );
      if (this.#hasTriedBackup) this.#demandNoObstacle(false);
      this.#hasTriedBackup = true;
      this.#waitFor(restoringText(backup.clusterId), 0, false);
      // An order that has stayed set since an earlier recovery does not apply to this backup.
      const ignoresCheckpoints = order !== undefined && order.clusterId === replaces && order.ignoresCheckpoints;
      const moment = { kind: 'index', index: backup.index } as const;
      const restore = (): Job<BackupPoint> =>
        backups.restore(backup.clusterId, moment, { ignoresCheckpoints }, backup.protection ?? {});
      const { digest } = yield* this.#attempt(restore, RESTORE_PAUSE_MS, false);
      if (digest !== backup.digest) throw this.#blocked(otherBackupText(backups), RESTORE_PAUSE_MS, false);
    }
    return { way: 'founds', clusterId, members: founders, isLate: false, founding, replaces };
  }

  *#askToJoin({ name, clusterId, committed }: MemberAnswer): Job<never> {
    const { self, peers } = this.#options;
    const { members, size = members.length } = committed.configuration;
    // A cluster shrinks from its highest name, so a gap below that would outlast a StatefulSet's smaller size.
    const next = peers.toSorted(byName).find((node) => !members.some((member) => member.name === node.name));
    // Only the next one may ask, even while there is no room: the cluster may be resized before the question arrives.
    if (next !== undefined && next.name !== self.name)
      throw waiting(
        members.length < size
          ? `nodes join in the order of their names, and ${next.name} comes first: start it, or take it out of peers`
          : `cluster ${clusterId} does not add this node: ${noRoomText(size, members.length)}`,
      );
    const address = [...peers, ...members].find((node) => node.name === name);
    const answer = address && (yield* this.#ask(address, { wish: 'join', clusterId }));
    const refusal = answer !== undefined && isMemberAnswer(answer) ? answer.refusal : '';
    throw waiting(
      refusal === ''
        ? `cluster ${clusterId} is adding this node`
        : `cluster ${clusterId} does not add this node: ${refusal}`,
    );
  }

  // --- No cluster is known

  *#found(answers: Answers): Job<NewMember> {
    const { self, backups, label, order } = this.#options;
    const replies = this.#agreed(answers);
    const by = order?.survivor;
    const first = firstOf(replies, by);
    if (first === undefined)
      throw waiting(
        by === undefined
          ? 'all founders have member-data no: a cluster needs members with data'
          : `restore-from-survivor names ${by}, which is no founder with data. Remove the setting if it has acted before. If only a witness is left, run holdfast restore --from-node`,
      );
    if (first.name !== self.name) throw waiting(first.obstacle || `${first.name} is founding the cluster`);
    const incarnations = replies.map(({ incarnation }) => incarnation);
    const mayRestore = replies.some((reply) => reply.mayRestore);
    const origin = replies.some(({ restoredAs }) => restoredAs !== '')
      ? yield* this.#restoredOrigin(replies)
      : ((order && (yield* this.#orderedOrigin(order, replies, mayRestore))) ??
        (backups && (yield* this.#storedOrigin(backups, replies, mayRestore))));
    const { predecessor, copyOf, backup, order: obeyed } = origin ?? {};
    if (backup === undefined) this.#demandNoRedisFiles(answers, mayRestore);
    yield* this.#succession.demandNotDisowned();
    const again = this.#agreed(yield* this.#askAll('found'));
    if (again.some(({ incarnation }, i) => incarnation !== incarnations[i]))
      throw waiting('a founder has lost its directory during the founding, which begins again');
    const clusterId = origin?.clusterId ?? sha256Hex(JSON.stringify([incarnations, predecessor, backup])).slice(0, 16);
    const record = {
      ...label,
      clusterId,
      predecessor,
      copyOf,
      founders: incarnations,
      ...(obeyed && { isOrdered: true }),
    };
    if (backups !== undefined) yield* backups.record({ ...record, ...placeAfter(this.#listed, predecessor) });
    const founders = this.#founders.map((node, i): Founder => ({ ...node, id: i + 1, incarnation: incarnations[i]! }));
    const founding: Founding = {
      clusterId,
      founders,
      ...(backup && { backup }),
      ...(copyOf !== undefined && { isCopy: true }),
      ...(by === undefined ? {} : { by }),
      ...(obeyed && { replaces: obeyed.clusterId, isFromSurvivor: by !== undefined }),
      ...(backup?.hasLaterUsers === true && { by: this.#options.self.name, isFromSurvivor: true }),
    };
    return { way: 'founds', clusterId, members: founders, isLate: false, founding, replaces: founding.replaces };
  }

  /** Makes the files an obstacle, so that the other founders give the same reason. */
  #demandNoRedisFiles(answers: Answers, mayRestore: boolean): void {
    const holders = [...answers.values()]
      .flatMap((answer) => (typeof answer !== 'string' && answer.kind === 'empty' ? [answer] : []))
      .filter(({ redisFiles }) => redisFiles !== undefined)
      .toSorted(byName);
    if (holders.length === 0) return;
    const names = holders.map(({ name }) => name).join(', ');
    const reason = `no cluster is founded because of ${names}: ${holders[0]!.redisFiles}`;
    throw this.#blocked(reason, STORE_PAUSE_MS, mayRestore);
  }

  #demandAnswers(answers: Answers): void {
    const names = this.#founders.map(({ name }) => name);
    const silent = names.flatMap((name) => {
      const answer = answers.get(name);
      return typeof answer === 'string' ? [`${name} (${answer})`] : [];
    });
    if (silent.length === 0) return;
    const { former, order, restored } = this.#options;
    const [own, wanted] =
      restored === undefined ? ['is empty', 'are empty'] : ['has restored data', 'have the same restore'];
    throw waiting(
      `this node ${former === undefined ? own : 'keeps its old data'}, and gets no answer from ${silent.join(', ')}. ` +
        `A cluster is founded only once all of ${names.join(', ')} answer that they ${order === undefined ? wanted : `have ${order.text}`}: ` +
        'start them, or correct peers and cluster-secret',
    );
  }

  /** Returns the founders' answers if all are empty and agree, and no other node has data. */
  #agreed(answers: Answers): EmptyAnswer[] {
    this.#demandAnswers(answers);
    const names = this.#founders.map(({ name }) => name);
    for (const [name, answer] of answers) {
      if (typeof answer === 'string') continue;
      if (answer.kind === 'member') throw waiting(OVERTAKEN);
      const error = this.#disagreement(name, answer, names);
      if (error !== '') throw waiting(`no cluster is founded because of ${name}: ${error}`);
    }
    return names.map((name) => answers.get(name) as EmptyAnswer);
  }

  #disagreement(name: string, reply: EmptyAnswer, founders: readonly string[]): string {
    const { label, backups, incarnation } = this.#options;
    if (reply.name !== name) return `${reply.name} answers at its address; correct peers`;
    if (!founders.includes(name)) return reply.objection;
    if (reply.founders.join() !== founders.join())
      return `its founders are ${reply.founders.join(', ')}, not ${founders.join(', ')}; set the same peers and cluster-size on all nodes`;
    if (reply.order !== this.#order.order) return otherOrderText(reply.order);
    if (reply.label.name !== label.name || reply.label.shard !== label.shard)
      return 'it has another cluster-name or shard; set the same on all nodes';
    // Only one founder reads the store, and it must be the one that has the backups.
    if (reply.store !== (backups?.location ?? '') && !isWitness(reply.incarnation) && !isWitness(incarnation))
      return 'it has another object-store; set the same on all nodes';
    return reply.objection;
  }

  /** Returns the origin of a cluster that an operator has restored into the directories. */
  *#restoredOrigin(replies: readonly EmptyAnswer[]): Job<Origin> {
    const { restored, backups } = this.#options;
    const wanted = replies.find(({ restoredAs }) => restoredAs !== '')!.restoredAs;
    const lacking = replies.find(
      ({ restoredAs, incarnation }) => restoredAs !== wanted && !(restoredAs === '' && isWitness(incarnation)),
    );
    if (lacking !== undefined || restored === undefined)
      throw waiting(
        `${lacking?.name} lacks the restore for cluster ${wanted}: copy the same restore to all members with data, and restart them`,
      );
    const { clusterId, backup } = restored;
    const parent = backup.clusterId || undefined;
    const origin = {
      clusterId,
      backup,
      ...(mayReplace(replies, backup.clusterId) ? { predecessor: parent } : { copyOf: parent }),
    };
    if (backups === undefined) return origin;
    this.#demandNoObstacle(false);
    const stored = yield* this.#list(false);
    const empty = replies.map(({ incarnation }) => incarnation);
    if (!stored.some((cluster) => cluster.id === clusterId && !isAbandoned(cluster, stored, empty))) return origin;
    throw this.#blocked(
      `cluster ${clusterId} has run already, and this restore lacks its writes: remove the folder restore on all members, or run holdfast restore again`,
      STORE_PAUSE_MS,
      false,
    );
  }

  /** Carries out a recovery order. Returns undefined if the store shows that this was done before. */
  *#orderedOrigin(
    order: RecoveryOrder,
    founders: readonly EmptyAnswer[],
    mayRestore: boolean,
  ): Job<Origin | undefined> {
    const { self } = this.#options;
    const empty = founders.map(({ incarnation }) => incarnation);
    const { clusterId } = order;
    this.#demandNoObstacle(mayRestore);
    const stored = yield* this.#list(mayRestore);
    if (wasReplaced(clusterId, stored, empty)) return undefined;
    const named = (all: readonly StoredCluster[]): StoredCluster | undefined => all.find(({ id }) => id === clusterId);
    // A survivor has the directory, and an order for an unknown cluster fails with an error of its own.
    if (order.survivor === undefined && named(stored) !== undefined && !mayReplace(founders, clusterId))
      throw this.#blocked(unprovenText(clusterId), STORE_PAUSE_MS, mayRestore);
    const backup = yield* this.#takeOver(mayRestore, {
      progress: `${self.name} is carrying out ${order.text}`,
      restore: () => this.#restoreFor(order, stored),
      grownIn: (later) => ifChanged(named(stored), named(later)),
      refusal: `is not replaced. Stop its members and snapshotters, and restart ${self.name}`,
    });
    return { predecessor: clusterId, backup, order };
  }

  *#restoreFor(order: RecoveryOrder, stored: readonly StoredCluster[]): Job<BackupPoint> {
    const { clusterId, survivor, moment } = order;
    const { backups, former } = this.#options;
    if (survivor !== undefined) {
      if (former?.clusterId === clusterId) return yield* former.restore(moment, order);
      throw waiting(`restore-from-survivor names ${survivor}, which has no directory of cluster ${clusterId}`);
    }
    const named = stored.find(({ id }) => id === clusterId);
    if (backups !== undefined && named !== undefined && moment !== undefined) {
      const source = yield* servingAt(moment, named, stored, backups, this.#options.timeText);
      return yield* backups.restore(source.id, moment, order);
    }
    throw waiting(
      `restore-to-moment names cluster ${clusterId}, and the object store has none with that id and this cluster-name`,
    );
  }

  /** Returns the origin that the store shows, if no operator has chosen one. */
  *#storedOrigin(backups: Backups, founders: readonly EmptyAnswer[], mayRestore: boolean): Job<Origin> {
    const empty = founders.map(({ incarnation }) => incarnation);
    this.#demandNoObstacle(mayRestore);
    const descent = descentOf(yield* this.#list(mayRestore), empty);
    if (descent.kind === 'none') return {};
    const keepers = founders.filter(({ waitsFor }) => waitsFor !== undefined);
    if (descent.kind === 'several')
      throw this.#blocked(severalText(backups, keepers, descent.ids), STORE_PAUSE_MS, mayRestore);
    const { last, source } = descent;
    if (keepers.length > 0) throw this.#blocked(keptText(backups, keepers, source ?? last), STORE_PAUSE_MS, mayRestore);
    const nobody = this.#options.former === undefined ? 'all members are empty' : 'no member has a newer directory';
    const { name } = this.#options.label;
    if ((name === '' || last.record?.name !== name) && !mayReplace(founders, last.id))
      throw this.#blocked(unnamedText(backups, nobody, last, source, mayRestore), STORE_PAUSE_MS, mayRestore);
    if (!mayRestore) throw this.#blocked(unwantedText(backups, nobody, last, source), STORE_PAUSE_MS, mayRestore);
    const backup = yield* this.#takeOver(mayRestore, {
      progress: restoringText((source ?? last).id),
      restore: source && (() => backups.restore(source.id, undefined)),
      grownIn: (later) => {
        const now = descentOf(later, empty);
        return now.kind === 'one' ? (ifChanged(last, now.last) ?? ifChanged(source, now.source)) : (source ?? last);
      },
      refusal: `is not restored. Stop it and restart ${this.#options.self.name}, or ${ELSEWHERE}`,
    });
    return { predecessor: last.id, backup };
  }

  /** Restores an earlier cluster. Waits for good unless its archive stays as it is for the store's quiet time. */
  *#takeOver(mayRestore: boolean, { progress, restore, grownIn, refusal }: Takeover): Job<BackupPoint | undefined> {
    const { backups, clock } = this.#options;
    const beganMs = clock.monotonicMs();
    this.#waitFor(progress, 0, mayRestore);
    const backup = restore && (yield* this.#attempt(restore, RESTORE_PAUSE_MS, mayRestore));
    if (backups === undefined) return backup;
    yield* sleepOn(clock, Math.max(0, beganMs + backups.quietMs - clock.monotonicMs()));
    const grown = grownIn(yield* this.#list(mayRestore));
    if (grown === undefined) return backup;
    // An instance that runs may fall idle, so a later quiet time would prove nothing.
    throw this.#blocked(
      `the archive of cluster ${grown.id} in ${backups.location} still grows, so that cluster runs elsewhere, and ${refusal}`,
      Infinity,
      mayRestore,
    );
  }

  // --- Obstacles

  /** Returns the clusters in the store; none without a store. */
  *#list(mayRestore: boolean): Job<readonly StoredCluster[]> {
    const { backups } = this.#options;
    if (backups !== undefined) this.#listed = yield* this.#attempt(() => backups.list(), STORE_PAUSE_MS, mayRestore);
    return this.#listed;
  }

  /** Runs a job whose failure becomes the obstacle. */
  *#attempt<Result>(job: () => Job<Result>, pauseMs: number, mayRestore: boolean): Job<Result> {
    try {
      return yield* job();
    } catch (thrown) {
      if (thrown instanceof OperationalError) this.#waitFor(thrown.message, pauseMs, mayRestore);
      throw thrown;
    }
  }

  /** Sets the obstacle, and returns the error that ends the round. */
  #blocked(reason: string, pauseMs: number, mayRestore: boolean): OperationalError {
    this.#waitFor(reason, pauseMs, mayRestore);
    return waiting(reason);
  }

  /** An obstacle stands for a while, since reading the store costs; but not once restore-if-empty has changed. */
  #demandNoObstacle(mayRestore: boolean): void {
    const { reason, untilMs } = this.#obstacle;
    if (
      untilMs === Infinity ||
      (this.#options.clock.monotonicMs() < untilMs && mayRestore === this.#obstacle.mayRestore)
    )
      throw waiting(reason);
  }

  #waitFor(reason: string, pauseMs: number, mayRestore: boolean): void {
    this.#obstacle = { reason, untilMs: this.#options.clock.monotonicMs() + pauseMs, mayRestore };
    this.#options.waits(this.#succession.explained(reason));
  }
}

/** Returns the founder that reads the store and decides: the one with this name, or else the first. It must have data. */
const firstOf = <T extends Pick<Founder, 'name' | 'incarnation'>>(founders: readonly T[], by?: string): T | undefined =>
  founders.find(({ name, incarnation }) => !isWitness(incarnation) && name === (by ?? name));

const otherOrderText = (order: string | undefined): string =>
  `it has ${order ?? 'neither restore-to-moment nor restore-from-survivor'}; set the same on all nodes, and restart them`;

/** Returns the cluster if a second look at the store shows another one in its place, or more of its log. */
const ifChanged = (before: StoredCluster | undefined, now: StoredCluster | undefined): StoredCluster | undefined =>
  before?.id === now?.id && before?.lastIndex === now?.lastIndex ? undefined : (before ?? now);

function noLeaderText(members: readonly MemberAnswer[]): string {
  const { clusterId } = members[0]!;
  // The founders of such a cluster elect no leader without this node (first-meeting.ts), so each side waits for the other.
  const mayBeNew = members.every(({ founding, committed }) => founding === undefined && committed.index === 0);
  return (
    `cluster ${clusterId} exists on ${members.map(({ name }) => name).join(', ')}, but has no leader that could take this node in. ` +
    (mayBeNew
      ? 'If holdfast init has just made or restored it, run holdfast init for this node too. Otherwise start'
      : 'Start') +
    ' its other members. If most of their directories are lost, go on from one that is left: ' +
    `set restore-from-survivor ${clusterId} NAME on all nodes, or run holdfast restore --from-node`
  );
}

const staleText = ({ clusterId }: Founding, reason: string): string =>
  `this node does not finish the founding of cluster ${clusterId}: ${reason}. ` +
  'Mount the volumes of the newer cluster, or empty the directories of the older one';

const ELSEWHERE = 'use another prefix in object-store';

const restoringText = (clusterId: string): string => `the backup of cluster ${clusterId} is being restored`;

const otherBackupText = ({ location }: Backups): string =>
  `the backup in ${location} differs from the one that the other members have restored`;

function severalText({ location }: Backups, keepers: readonly EmptyAnswer[], ids: readonly string[]): string {
  const several = `${location} has backups of several clusters that may be this one (${ids.join(', ')})`;
  if (keepers.length > 0)
    return (
      `data are left on ${keepers.map(({ name }) => name).join(', ')}, and no member has a newer directory. ${several}, ` +
      'and none of them is restored. Disown the successor if it was a trial; otherwise bring its directories back, or ' +
      'restore its backup with restore-to-moment if they are lost'
    );
  return (
    `all members are empty, and ${several}. ` +
    'If one was a trial, run holdfast disown with its id. Otherwise choose one: set both restore-to-moment ID MOMENT and ' +
    `replaces-cluster ID. To begin empty, ${ELSEWHERE}`
  );
}

const keptText = ({ location }: Backups, keepers: readonly EmptyAnswer[], { id }: StoredCluster): string =>
  `no member has a newer directory, and ${location} has a backup of cluster ${id}. restore-if-empty does not act while ` +
  `older data are left on ${keepers.map(({ name }) => name).join(', ')}. Bring the directories of cluster ${id} back, ` +
  'choose a moment with restore-to-moment, or disown that cluster if it was a trial';

const unwantedText = (
  { location }: Backups,
  nobody: string,
  last: StoredCluster,
  source: StoredCluster | undefined,
): string =>
  source === undefined
    ? `${nobody}, but ${location} shows that cluster ${last.id} has run, and may have taken writes that were never archived. ` +
      'Bring its directories back, or accept the loss with restore-if-empty yes'
    : `${nobody}, and ${location} has a backup of cluster ${source.id}. Bring its directories back, or restore it with ` +
      `restore-if-empty yes, or choose a moment with restore-to-moment ${last.id} MOMENT and replaces-cluster ${last.id}. ` +
      `To begin empty, ${ELSEWHERE}`;

function unnamedText(
  { location }: Backups,
  nobody: string,
  { id, record }: StoredCluster,
  source: StoredCluster | undefined,
  mayRestore: boolean,
): string {
  const found = source === undefined ? `a record of cluster ${id}` : `a backup of cluster ${source.id}`;
  const [why, setting] = record?.name
    ? ['these nodes have no cluster-name', `cluster-name ${record.name} on all nodes`]
    : ['it has no name', `replaces-cluster ${id}`];
  return (
    `${nobody}, and ${location} has ${found}, which may or may not be this one, since ${why}. If it is, bring its ` +
    `directories back, or set ${mayRestore ? '' : 'restore-if-empty yes and '}${setting}. To begin empty, ${ELSEWHERE}`
  );
}

const unprovenText = (clusterId: string): string =>
  `restore-to-moment names cluster ${clusterId}, but no founder has a directory of it, so it may still run elsewhere. ` +
  `If it is gone for good, set replaces-cluster ${clusterId} too: its nodes then never serve again. For a trial, use ` +
  'holdfast restore, or a copy of the object store';
