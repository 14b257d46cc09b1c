// Carries HOLDFAST TRANSFER from a follower to the leader, and the outcome back. The consensus threads exchange these
// messages, because an operator wants a transfer most when the leader's engine is stuck. Rights were checked on the
// client's node.
//
// What must hold:
// - [hold-if-alive] The leader's engine gets a moment to hold its batches for the successor. The transfer then begins
//   without it.
// - [one-transfer-a-request] A request starts at most one transfer, and only in the term in which it was made.
import type { MemberAddress } from '../../base/configuration.ts';
import type { EngineMessage } from '../../base/interfaces/link.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { ConsensusOptions } from './consensus-options.ts';
import type { LeadershipTransfer } from './leadership-transfer.ts';
import { encodeTransferMessage, type TransferMessage } from './peer-message.ts';

const ENGINE_WAIT_MS = 250;
/** Election timeouts that a follower waits for the outcome. The leader's two waits take up to two each. */
const ANSWER_ELECTIONS = 6;

type Options = Pick<ConsensusOptions, 'link' | 'transport' | 'clock' | 'electionTicks' | 'tickMs'>;
type Request = Extract<TransferMessage, { what: 'request' }>;
type Done = (error: string | undefined) => void;

export interface TransferRequestsHost {
  readonly raft: RaftNode;
  readonly handover: LeadershipTransfer;
  readonly guard: (input: () => void) => void;
  /** Returns undefined unless the member is connected. */
  readonly connectedMember: (node: number) => MemberAddress | undefined;
}

export class TransferRequests {
  readonly #options: Options;
  readonly #host: TransferRequestsHost;
  /** Leader that each unanswered request of this node's engine went to, by the request's id. */
  readonly #sent = new Map<number, number>();
  /** Starts of the transfers that wait for this leader's engine, by ticket. */
  readonly #waiting = new Map<number, (endHold: Done) => void>();
  #lastTicket = 0;

  constructor(options: Options, host: TransferRequestsHost) {
    this.#options = options;
    this.#host = host;
  }

  fromEngine(message: Extract<EngineMessage, { type: 'transfer' | 'ask-transfer' | 'holding' }>): void {
    const { id } = message;
    const done: Done = (error) => this.#options.link.send({ type: 'transferred', id, error });
    const { raft, handover } = this.#host;
    if (message.type === 'holding') this.#begin(message.ticket, done);
    else if (message.type === 'transfer' || raft.role === 'leader') handover.transfer(message.target, done);
    else this.#ask(id, message.target, done);
  }

  #ask(id: number, target: number, done: Done): void {
    const { raft, connectedMember } = this.#host;
    const { clock, electionTicks, tickMs } = this.#options;
    const leader = connectedMember(raft.leader);
    if (leader === undefined) return done('this node is not the leader, and is connected to none');
    this.#sent.set(id, leader.id);
    this.#send(leader.id, { what: 'request', id, term: raft.term, target });
    clock.after(ENGINE_WAIT_MS + ANSWER_ELECTIONS * electionTicks * tickMs, () => {
      if (this.#sent.delete(id)) done(`the leader ${leader.name} has not answered: the outcome is unknown`);
    });
  }

  receive(from: number, message: TransferMessage): void {
    const { link } = this.#options;
    if (message.what === 'outcome') {
      if (this.#sent.get(message.id) !== from) return;
      this.#sent.delete(message.id);
      return link.send({ type: 'transferred', id: message.id, error: message.error });
    }
    this.withEngineHeld((endHold) => this.#serve(from, message, endHold));
  }

  /** Calls `start` once the engine holds its batches, or has had its moment. `endHold` must get the outcome. */
  withEngineHeld(start: (endHold: Done) => void): void {
    const { link, clock } = this.#options;
    const ticket = ++this.#lastTicket;
    this.#waiting.set(ticket, start);
    link.send({ type: 'hold-for-transfer', ticket });
    clock.after(ENGINE_WAIT_MS, () => this.#host.guard(() => this.#begin(ticket, () => undefined)));
  }

  #begin(ticket: number, endHold: Done): void {
    const start = this.#waiting.get(ticket);
    if (start === undefined) return endHold('the transfer has begun without the engine');
    this.#waiting.delete(ticket);
    start(endHold);
  }

  /** Starts the transfer that a peer has asked for. `endHold` gets the outcome too. */
  #serve(from: number, request: Request, endHold: Done): void {
    const done: Done = (error) => {
      endHold(error);
      this.#host.guard(() => this.#send(from, { what: 'outcome', id: request.id, error }));
    };
    const { raft, handover } = this.#host;
    if (raft.term === request.term && raft.role === 'leader') handover.transfer(request.target, done);
    else done('the leader has changed meanwhile');
  }

  #send(to: number, message: TransferMessage): void {
    this.#options.transport.send(to, encodeTransferMessage(message), []);
  }
}
