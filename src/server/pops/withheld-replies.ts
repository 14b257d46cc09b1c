// Withholds the reply to a wake of this node's client until its elements can no longer return (grants.ts). Meanwhile
// the command counts as unanswered, so the connection runs nothing behind it.
//
// What must hold:
// - A client gets elements only after the leader of the wake's term has granted them, or after apply has ended the wake
//   without a return. If that leader grants nothing, this node logs the release, and the log's order decides.
// - This node returns a wake only after it has dropped the reply. If a release comes first in the log, no other node
//   can return the elements any more, and they go back as those of any pop without a client (unclaimed-pops.ts).
// - A snapshot does not say how a wake has ended, so its client is disconnected.
import { must } from '../../base/assert.ts';
import type { CommandContext } from '../../commands/context.ts';
import type { PopEnd } from '../../commands/pops/kept-pops.ts';
import { idTextOf, type KeptPop } from '../../commands/pops/saved.ts';
import { PopVerdict, putClients, RecordKind } from '../../engine/machine/record-codec.ts';
import type { Owner } from '../../engine/previous-process.ts';
import { GuardedReply } from '../../resp/guarded-reply.ts';
import { NullReply } from '../../resp/null-reply.ts';
import { ReplyWriter } from '../../resp/reply-writer.ts';
import type { ServerHost } from '../host.ts';
import type { Outcome } from '../peer-questions.ts';
import { takeBytes } from '../sessions/late-replies.ts';
import type { SessionView } from '../sessions/session-view.ts';
import { dismissIfGone, ownerOf } from '../sessions/unclaimed-pops.ts';
import { CLAIM_TOPIC, type Grants } from './grants.ts';

type Host = Pick<ServerHost, 'blocked' | 'engine' | 'failed' | 'guard' | 'questions' | 'replyPool' | 'sessions'>;

/** Wakes that one question or record names. */
const NAMED_MAX = 1000;
/** Wait for a grant, after which the release is logged instead. */
const GRANT_MS = 1000;

/**
 * Progress towards the reply: new → claimed → granted, or else denied → releasing → failed. A wake whose term is over
 * goes to `releasing` at once. Each state may lead to `abandoned`, in which the reply is dropped.
 */
type State = 'new' | 'claimed' | 'granted' | 'denied' | 'releasing' | 'failed' | 'abandoned';

interface Wake {
  readonly pop: KeptPop;
  readonly owner: Owner;
  readonly protocol: 2 | 3;
  /** Undefined if the client cannot get it. */
  reply: Uint8Array | undefined;
  state: State;
  /** Set once the machine no longer keeps the wake. */
  end: PopEnd | 'unknown' | undefined;
}

type Action = 'claim' | 'release' | 'return';

export class WithheldReplies {
  readonly #server: Host;
  readonly #grants: Grants;
  readonly #giveBack: (pops: readonly KeptPop[]) => void;
  /** Wakes by `idText`, in the order of their apply. */
  readonly #wakes = new Map<string, Wake>();
  /** Sessions whose command is left unanswered. */
  readonly #sessions = new Set<number>();
  #hasNews = false;

  /** `giveBack` logs the return of pops, once. */
  constructor(server: Host, grants: Grants, giveBack: (pops: readonly KeptPop[]) => void) {
    this.#server = server;
    this.#grants = grants;
    this.#giveBack = giveBack;
  }

  /** True while a clean stop should wait. */
  get isBusy(): boolean {
    if (this.#wakes.size === 0 || this.#server.engine.leader === 0) return false;
    return this.#wakes.values().some(({ owner }) => owner === 'this process');
  }

  /** Returns whether the reply that apply has just written for this session is withheld. */
  has(session: number): boolean {
    return this.#sessions.size > 0 && this.#sessions.has(session);
  }

  /** Runs a wake inside apply. */
  run(context: CommandContext, pop: () => void): void {
    const { engine, replyPool, sessions } = this.#server;
    const owner = ownerOf(engine, context);
    if (owner === undefined) return pop();
    const { keptPops } = engine.machine;
    const idText = idTextOf(must(keptPops.popper, 'a wake has a waiter'));
    const found = sessions.get(context.sessionId);
    const session = dismissIfGone(found) ? undefined : found;
    if (session !== undefined && this.#grants.decides(keptPops.wakeTerm)) {
      pop();
      this.#grants.grant(idText);
      return;
    }
    const { reply } = context;
    const { protocol } = reply;
    const aside = new ReplyWriter(replyPool);
    aside.protocol = protocol;
    context.reply =
      session === undefined
        ? new NullReply()
        : new GuardedReply((thrown) => this.#server.failed(session, thrown)).guard(aside);
    try {
      pop();
    } finally {
      context.reply = reply;
    }
    const kept = must(keptPops.find(idText), 'the machine keeps a wake');
    const wake: Wake = { pop: kept, owner, protocol, reply: undefined, state: 'new', end: undefined };
    this.#wakes.set(idText, wake);
    this.#hasNews = true;
    if (session === undefined || session.closing) return;
    this.#sessions.add(session.id);
    this.#server.guard(session, () => void (wake.reply = takeBytes(aside)));
  }

  /** Takes each wake that leaves the machine. Outside apply, that means that a snapshot replaces the state. */
  ended({ idText }: KeptPop, end: PopEnd): void {
    const wake = this.#wakes.get(idText);
    if (wake === undefined) return;
    wake.end ??= this.#server.engine.machine.isApplying ? end : 'unknown';
    this.#hasNews = true;
  }

  stateChanged(): void {
    this.#hasNews = this.#wakes.size > 0;
  }

  /** Acts on what has happened to the wakes. Runs outside apply. */
  beforeFlush(): void {
    if (!this.#hasNews) return;
    this.#hasNews = false;
    const due = Map.groupBy([...this.#wakes.values()], (wake) => this.#advance(wake));
    inPieces(due.get('claim'), (wakes) => this.#claim(wakes));
    inPieces(due.get('release'), (wakes) => this.#release(wakes));
    this.#giveBack(due.get('return')?.map(({ pop }) => pop) ?? []);
  }

  /** Returns what must be sent for this wake, if anything. */
  #advance(wake: Wake): Action | undefined {
    const { blocked, engine } = this.#server;
    const { end, owner, pop, state } = wake;
    const session = this.#clientOf(wake);
    const staysOut = end === 'confirmed' || end === 'dropped' || (end === undefined && state === 'granted');
    if (session !== undefined && staysOut) return void this.#deliver(wake, session);
    if (session === undefined || end !== undefined || state === 'failed') {
      session?.hangUp(end !== 'returned');
      this.#abandon(wake);
      if (end !== undefined) this.#wakes.delete(pop.idText);
      if (end === 'confirmed') blocked.unclaimed.putBack(pop, owner);
      const mayBeKept = end === undefined || end === 'unknown';
      // The leader returns the wakes of an earlier process. Most have ended further on in the log that is replayed.
      return mayBeKept && state !== 'abandoned' && owner === 'this process' ? 'return' : undefined;
    }
    if (state === 'releasing') return undefined;
    const mayBeGranted = state !== 'denied' && engine.leader !== 0 && engine.term === pop.wakeTerm;
    wake.state = mayBeGranted ? 'claimed' : 'releasing';
    if (!mayBeGranted) return 'release';
    return state === 'new' ? 'claim' : undefined;
  }

  /** Returns the session that can still get the reply. */
  #clientOf({ pop, reply }: Wake): SessionView | undefined {
    const session = reply === undefined ? undefined : this.#server.sessions.get(pop.session);
    return !dismissIfGone(session) && session?.order.owes(pop.sequence) === true ? session : undefined;
  }

  #abandon(wake: Wake): void {
    if (wake.owner === 'this process') this.#sessions.delete(wake.pop.session);
    wake.state = 'abandoned';
    wake.reply = undefined;
  }

  #deliver({ pop, protocol, reply }: Wake, session: SessionView): void {
    this.#wakes.delete(pop.idText);
    this.#sessions.delete(session.id);
    this.#server.guard(session, () => {
      session.order.begin(pop.sequence, protocol)?.raw?.(reply!, 0, reply!.length);
      session.order.end(pop.sequence);
      session.progressed();
    });
  }

  #claim(wakes: readonly Wake[]): void {
    const { engine, questions } = this.#server;
    const { leader } = engine;
    const done = ({ answers }: Outcome<number>): void =>
      this.#move(wakes, 'claimed', answers.get(leader) === 1 ? 'granted' : 'denied');
    questions.ask(CLAIM_TOPIC, wakes.map(({ pop }) => pop.idText).join(''), done, { to: [leader], waitMs: GRANT_MS });
  }

  #release(wakes: readonly Wake[]): void {
    const pops = wakes.map(({ pop }) => pop);
    this.#server.engine.submitInternal(
      RecordKind.pops,
      0,
      (builder) => putClients(builder, PopVerdict.confirmed, pops),
      // If the record is applied, the wakes have ended by now.
      () => this.#move(wakes, 'releasing', 'failed'),
    );
  }

  #move(wakes: readonly Wake[], from: State, to: State): void {
    for (const wake of wakes) if (wake.state === from) wake.state = to;
    this.#hasNews = true;
  }
}

function inPieces(wakes: readonly Wake[] = [], send: (piece: readonly Wake[]) => void): void {
  for (let at = 0; at < wakes.length; at += NAMED_MAX) send(wakes.slice(at, at + NAMED_MAX));
}
