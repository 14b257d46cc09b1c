// A client's connection, as the server's parts see it. session.ts implements it; the parts do not import that.
import type { ClientSocket } from '../../base/interfaces/client-listener.ts';
import type { User } from '../../commands/acl/user.ts';
import type { ClientTraffic, SessionApi } from '../../commands/api.ts';
import type { Caller } from '../../commands/declaration.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { CommandSource } from '../../resp/decoder.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Holding } from './connection-budget.ts';
import type { ReplyOrder } from './reply-order.ts';
import type { HasModes } from './session-modes.ts';
import type { Transaction } from './transaction.ts';

/** Wait of one command for the cluster's current users. Once it is over, a refusal is final. */
export interface UsersRefresh {
  isOver: boolean;
}

/** Input of a connection (session-input.ts). */
export interface InputView {
  /** True while the input waits for memory, or at a gate that does not wait for the client to read. */
  readonly waitsForNode: boolean;
  /** Memory of the input that has not run. */
  readonly memoryBytes: number;
  /** Counts what the connection holds, and pauses or resumes its socket. */
  balance(): void;
}

export interface SessionView extends SessionApi, HasModes, Caller {
  readonly socket: ClientSocket;
  readonly decoder: CommandSource;
  readonly input: InputView;
  readonly holding: Holding;
  readonly order: ReplyOrder;
  readonly transaction: Transaction;
  readonly traffic: Readonly<ClientTraffic>;
  /**
   * Bytes of input up to the end of the command being dispatched. For another protocol, whose commands have no place in
   * the input, all bytes so far.
   */
  readonly commandEndBytes: number;
  readonly createdMs: number;
  lastActiveMs: number;
  /** The default user before the login. */
  account: User;
  readonly lastSpec: CommandSpec | undefined;
  inExec: boolean;
  usersRefresh: UsersRefresh | undefined;
  readonly closing: boolean;
  readonly closingWhenAnswered: boolean;
  drain(): void;
  /**
   * Sends the replies written so far, and closes. The commands that are still unanswered get no reply. `isUncertain`:
   * this node does not know whether they take effect.
   */
  hangUp(isUncertain?: boolean): void;
  readonly inputHasEnded: boolean;
  /** True while a command has postponed its reply. */
  readonly isDeferred: boolean;
  /** Name of the gate that holds the next command. */
  readonly heldBy: string | undefined;
  /** True if commands have arrived that have not run yet. */
  readonly hasUnrunInput: boolean;
  /** Bytes of replies not yet handed to the socket. */
  readonly unsentBytes: number;
  /** True while the client waits for no reply and is not within a command or a transaction. */
  readonly isQuiet: boolean;
  /** MULTI or WATCH has come, and nothing has ended it. */
  readonly isInTransaction: boolean;
  overSoftLimitSinceMs: number;
  /** Input waits until the client reads its replies. */
  readonly waitsForReader: boolean;
  outputAllowance: number;
  allowOutput(bytes: number): void;
  /** Lets the commands behind a long wait or an error see what has happened meanwhile, although they came before. */
  outdateTickets(): void;
  /** Notes that the client has seen the present state. */
  sawState(): void;
  readonly writer: Reply;
  /** Returns the writer for an earlier command's reply, in the protocol of that time. */
  writerFor(silent: boolean, protocol?: number): Reply;
  /** Called when a reply that the connection waited for is there. */
  progressed(): void;
  /** Drops unsent replies. */
  close(): void;
  /** Sends the replies written so far. */
  flush(nowMs: number): void;
}

/** A client's blocked command. */
export interface Blocked {
  readonly session: SessionView;
  readonly db: number;
  /** The request, in RESP. */
  readonly command: Uint8Array;
}
