// Logs the confirmations and returns of the pops that the machine keeps (`reliable-pops`, src/commands/pops).
//
// What must hold:
// - Each kept pop ends, whatever was lost. This process knows the pops of its own clients until their record is
//   applied, and regularly returns all others of this node: those of an earlier process, and those that a snapshot has
//   skipped. The leader returns the pops of silent members.
// - A pop that has been confirmed here is never returned by this process.
// - Confirmations ride with batches that leave anyway. A batch of their own leaves once a second at most, unless the
//   node stops, or a hold waits for them.
// - A clean stop waits for the records, so that a rolling restart doubles nothing.
// - Wakes share these records, but only grants.ts and withheld-replies.ts decide on them.
import type { Timer } from '../../base/interfaces/clock.ts';
import { elementsOf, isWake, type KeptPop } from '../../commands/pops/saved.ts';
import type { OwnRecord } from '../../engine/internal-records.ts';
import { awaitsSlot, POPS_LOST } from '../../engine/machine/pop-records.ts';
import { PopVerdict, putClients, RecordKind } from '../../engine/machine/record-codec.ts';
import type { ServerHost } from '../host.ts';
import type { MetricsText } from '../info/metrics-text.ts';
import type { InfoPart, Service } from '../service.ts';
import { Deliveries, TICK_MS, TICKS_IN_SECOND } from './deliveries.ts';
import { Grants } from './grants.ts';
import { HoldGate } from './hold-gate.ts';
import { processOf, SilentNodes } from './silent-nodes.ts';
import { WithheldReplies } from './withheld-replies.ts';

type Host = Pick<
  ServerHost,
  | 'blocked'
  | 'checks'
  | 'engine'
  | 'failed'
  | 'flush'
  | 'group'
  | 'guard'
  | 'log'
  | 'options'
  | 'questions'
  | 'replyPool'
  | 'gates'
  | 'resumeSoon'
  | 'sessions'
>;

/** Pops that one record names. */
const RECORD_POPS_MAX = 4096;
/** Ticks between two comparisons with the machine. */
const REVIEW_TICKS = 5;
/** Ticks for which a client that does not take its reply may delay a stop, and a hold. It is then disconnected. */
const STOP_PATIENCE_TICKS = TICKS_IN_SECOND;
const HOLD_PATIENCE_TICKS = 5 * TICKS_IN_SECOND;

const CONNECTION_ENDED = 'their connection has ended';

export class ReliablePops implements Service {
  readonly #server: Host;
  readonly deliveries = new Deliveries({
    confirm: (pop) => void this.#confirmed.push(pop),
    giveBack: (pop) => void this.#undelivered.push(pop),
  });
  readonly withheld: WithheldReplies;
  readonly #grants: Grants;
  readonly #silent: SilentNodes;
  readonly #gate: HoldGate;
  /** Ids of the pops that this process looks after: in `deliveries`, in the two lists below, or in a record under way. */
  readonly #known = new Set<string>();
  #confirmed: KeptPop[] = [];
  #undelivered: KeptPop[] = [];
  /** Number of records under way that return pops. */
  #returning = 0;
  #timer: Timer | undefined;
  #tick = 0;
  /** Tick from which confirmations may have a batch of their own. */
  #aloneFromTick = 0;
  #failedAtTick = -1;
  /** Ticks of a stop in which this node has known no leader. */
  #cutOffTicks = 0;
  #isStopped = false;

  constructor(server: Host) {
    this.#server = server;
    this.#silent = new SilentNodes(server, (idText) => this.#known.has(idText));
    this.#gate = new HoldGate(server, this.deliveries);
    this.#grants = new Grants(server, (pop) => void this.#confirmed.push(pop));
    this.withheld = new WithheldReplies(server, this.#grants, (pops) => this.#giveBack(pops, CONNECTION_ENDED));
  }

  /** Must be called once the server has its engine. */
  attached(): void {
    this.#server.engine.machine.keptPops.onWakeEnd = (pop, end) => this.withheld.ended(pop, end);
  }

  /** True while a clean stop should wait. */
  get isBusy(): boolean {
    return this.#known.size > 0 || this.withheld.isBusy;
  }

  /** Takes each pop that `reliable-pops` keeps. `isAwaited`: a client of this process still waits for its reply. */
  kept(pop: KeptPop, isAwaited: boolean): void {
    const { engine, sessions } = this.#server;
    if (pop.node !== engine.origin.node || pop.boot !== engine.origin.boot) return;
    this.#known.add(pop.idText);
    const session = isAwaited ? sessions.get(pop.session) : undefined;
    if (session === undefined || session.closing) this.#undelivered.push(pop);
    else this.deliveries.add(session, pop);
  }

  /** Returns the record of confirmations for a batch that is about to leave, if there are any. */
  takeConfirmations(): OwnRecord | undefined {
    if (this.#confirmed.length === 0) return undefined;
    const pops = this.#confirmed.splice(0, RECORD_POPS_MAX);
    return {
      kind: RecordKind.pops,
      fill: (builder) => putClients(builder, PopVerdict.confirmed, pops),
      done: (error) => {
        if (error === undefined) return this.#forget(pops);
        this.#confirmed = [...pops, ...this.#confirmed];
        this.#failedAtTick = this.#tick;
      },
    };
  }

  #forget(pops: readonly KeptPop[]): void {
    for (const { idText } of pops) this.#known.delete(idText);
  }

  #confirmAlone(): void {
    const { engine } = this.#server;
    if (engine.leader === 0) return;
    const records: OwnRecord[] = [];
    for (let record = this.takeConfirmations(); record !== undefined; record = this.takeConfirmations())
      records.push(record);
    for (const { kind, fill, done } of records) engine.submitInternal(kind, 0, fill, done);
    if (records.length > 0) this.#aloneFromTick = this.#tick + TICKS_IN_SECOND;
  }

  /** Logs returns, the last pop first. After an error the pops are still kept, so the next review finds them. */
  #giveBack(all: readonly KeptPop[], reason: string): void {
    const { engine, log } = this.#server;
    const sorted = all.toSorted((a, b) => b.rank - a.rank);
    for (let at = 0; at < sorted.length; at += RECORD_POPS_MAX) {
      const pops = sorted.slice(at, at + RECORD_POPS_MAX);
      this.#submitReturn(pops, (error) => {
        this.#forget(pops);
        const elements = error === undefined ? engine.machine.keptPops.lastReturnElements : elementsOf(pops);
        if (error === undefined) {
          if (elements > 0) log.info({ elements, reason }, 'unconfirmed popped elements have returned');
        } else if (error.startsWith(POPS_LOST))
          log.error({ first: error.slice(POPS_LOST.length), reason }, 'popped elements cannot return, and are lost');
        else if (engine.gracefulStop.hasBegun) log.info({ elements }, 'popped elements will return after this stop');
      });
    }
  }

  #submitReturn(pops: readonly KeptPop[], done: (error: string | undefined) => void): void {
    this.#returning++;
    this.#server.engine.submitInternal(
      RecordKind.pops,
      0,
      (builder) => putClients(builder, PopVerdict.returned, pops),
      (error) => {
        this.#returning--;
        done(error);
      },
    );
  }

  /** Returns the kept pops that no process looks after, and ends a hold that has run out. */
  #review(): void {
    const { blocked, engine, group } = this.#server;
    const { keptPops, slots } = engine.machine;
    if (engine.loading || engine.leader === 0) return;
    const { node, boot } = engine.origin;
    const all = [...keptPops];
    const pops = all.filter((pop) => !isWake(pop) && !this.#known.has(pop.idText) && !awaitsSlot(slots, pop));
    const others = pops.filter((pop) => pop.node !== node);
    const overdue = [
      ...(engine.isLeader ? this.#silent.overdue(others, REVIEW_TICKS * TICK_MS) : []),
      ...this.#grants.overdue(all.filter(isWake), REVIEW_TICKS * TICK_MS).filter((pop) => !awaitsSlot(slots, pop)),
    ];
    if (this.#returning > 0) return;
    const own = pops.filter((pop) => pop.node === node);
    const hasRestarted = own.some((pop) => pop.boot !== boot);
    this.#giveBack(own, hasRestarted ? 'this node has restarted' : 'their clients got no reply');
    // Otherwise the elements would go to the next clients of the same process.
    for (const [pop] of Map.groupBy(overdue, processOf).values()) blocked.endWaitsOf(pop!);
    const names = new Set(overdue.map((pop) => group.member(pop.node)?.name ?? `number ${pop.node}`));
    this.#giveBack(overdue, `node ${[...names].join(', ')} is silent`);
    // Any record of this kind ends the hold.
    if (engine.isLeader && engine.logClock.nowMs() >= (keptPops.hold?.untilMs ?? Infinity))
      this.#submitReturn([], () => undefined);
  }

  #onTick(): void {
    const { engine, log } = this.#server;
    const { keptPops } = engine.machine;
    const isStopping = engine.gracefulStop.hasBegun;
    this.#tick++;
    this.deliveries.tick();
    this.#gate.retry();
    if (isStopping || keptPops.hold !== undefined) {
      for (const [session, { key }] of this.deliveries.stuckFor(
        isStopping ? STOP_PATIENCE_TICKS : HOLD_PATIENCE_TICKS,
      )) {
        const isInTheWay = isStopping || keptPops.holds(key, 0, key.length);
        if (!isInTheWay || session.socket.closing) continue;
        log.warn({ client: session.socket.remoteAddr }, 'closing a client that does not read the reply to its pop');
        session.close();
        if (!session.socket.closing) this.deliveries.destroyNow(session);
      }
    }
    if (keptPops.hold !== undefined || this.#tick >= this.#aloneFromTick) this.#confirmAlone();
    if (isStopping) this.#giveUpIfCutOff();
    else if (this.#tick % REVIEW_TICKS === 0) this.#review();
  }

  /** Lets a stop go on if the records cannot be logged, as when all members stop at once. */
  #giveUpIfCutOff(): void {
    const { engine, log } = this.#server;
    if (engine.leader !== 0 || ++this.#cutOffTicks < 2 * TICKS_IN_SECOND || this.#confirmed.length === 0) return;
    const pops = this.#confirmed.splice(0).filter((pop) => !isWake(pop));
    if (pops.length === 0) return;
    log.warn(
      { pops: pops.length },
      'pops cannot be confirmed without a leader: their elements will be delivered again',
    );
    this.#forget(pops);
  }

  // --- Service

  beforeFlush(): void {
    const { engine, options } = this.#server;
    const { keptPops } = engine.machine;
    this.withheld.beforeFlush();
    if (keptPops.size === 0 && keptPops.hold === undefined && this.#known.size === 0 && this.#gate.isIdle) return;
    this.#gate.review();
    if (this.#undelivered.length > 0) this.#giveBack(this.#undelivered.splice(0), CONNECTION_ENDED);
    if (engine.gracefulStop.hasBegun) {
      this.deliveries.confirmWritten();
      // The other members may be stopping too, so this cannot wait for the next tick.
      if (this.#failedAtTick < this.#tick) this.#confirmAlone();
    }
    if (this.#isStopped) return;
    this.#timer ??= options.clock.after(TICK_MS, () => {
      this.#timer = undefined;
      this.#onTick();
      this.#server.flush();
    });
  }

  applied(): void {
    const { loading, machine } = this.#server.engine;
    // The process before this one has counted what a start replays, and has raised the alert.
    if (loading) machine.keptPops.returnedElements = machine.keptPops.lostElements = 0;
  }

  stateChanged(): void {
    this.withheld.stateChanged();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  readonly info: readonly InfoPart[] = [
    {
      section: 'stats',
      fields: () => {
        const { size, bytes, returnedElements, lostElements } = this.#server.engine.machine.keptPops;
        return [
          ['kept_pops', size],
          ['kept_pops_bytes', bytes],
          ['kept_elements_returned', returnedElements],
          ['kept_elements_lost', lostElements],
        ];
      },
    },
  ];

  writeMetrics(text: MetricsText): void {
    const { size, returnedElements, lostElements } = this.#server.engine.machine.keptPops;
    text.one('holdfast_kept_pops', 'gauge', 'Pops whose elements are kept until the reply is confirmed', size);
    text.one('holdfast_kept_elements_returned_total', 'counter', 'Kept elements that went back', returnedElements);
    text.one('holdfast_kept_elements_lost_total', 'counter', 'Kept elements that could not go back', lostElements);
  }
}
