// Lists every reason for which a connection's next command waits, in the order in which they are checked. A new reason
// is one more entry here, or a feature's CommandCheck, and a row in the table of gates in docs/monitoring.md.
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import { sizeOf } from '../memory-gate.ts';
import { isPublication, mayPublishFromLog } from './logged-messages.ts';
import type { InputView, SessionView } from './session-view.ts';

/** Points on a command's way at which gates stand, in order. Later ones are reached only by some commands. */
export const STAGES = ['input', 'arrived', 'refused', 'accepted', 'session', 'write', 'try'] as const;
export type Stage = (typeof STAGES)[number];

/** Session with the parts that gates ask. */
export interface GatedSession extends SessionView {
  readonly isOutputFull: boolean;
  readonly input: InputView & {
    readonly isPostponed: boolean;
    readonly runs: number;
    run(): void;
    isGateOpen(): boolean;
  };
  readonly reads: { readonly heldBytes: number; stallsWrite(): boolean };
  readonly forecast: {
    stalls(spec: CommandSpec, args: Args): boolean;
    stallsRead(spec: CommandSpec, args: Args): boolean;
  };
  readonly runner: { stalls(spec: CommandSpec | undefined): boolean; awaitsCounts(): boolean };
  readonly tries: { readonly awaitsTicket: boolean; stalls(spec: CommandSpec, args: Args): boolean } | undefined;
  readonly catchUp: { stalls(spec: CommandSpec, args: Args): boolean } | undefined;
}

/**
 * Reason to wait. `stalls` may be asked again about the same command at any time, and must then begin nothing anew.
 * Before the stage `accepted` the command may be unknown, or not decoded yet.
 */
export type GateDeclaration = {
  readonly name: string;
  /** Returns true while an event that is sure to come will wake the session. The gate may open before that. */
  readonly awaitsEvent?: (session: GatedSession) => boolean;
} & (
  | {
      readonly stage: 'input' | 'arrived' | 'refused';
      readonly stalls: (session: GatedSession, spec: CommandSpec | undefined) => boolean;
    }
  | {
      readonly stage: 'accepted' | 'session' | 'write' | 'try';
      /** Returns false for commands that the gate never stalls, which then skip it. Asked once for each command. */
      readonly concerns?: (spec: CommandSpec) => boolean;
      readonly stalls: (session: GatedSession, spec: CommandSpec, args: Args) => boolean;
    }
);

export type GateHost = Pick<
  ServerHost,
  'access' | 'accounts' | 'clientMemory' | 'engine' | 'forecasts' | 'memory' | 'pause' | 'replyTurns' | 'writers'
>;

const isExec = (spec: CommandSpec): boolean => spec.name === 'exec';
const awaitsReply = (session: GatedSession): boolean => !session.order.idle;
const awaitsRoomForReply = ({ forecasts, replyTurns }: GateHost, session: GatedSession): boolean =>
  awaitsReply(session) || forecasts.isFull || replyTurns.areTaken;

/** Place in the list at which the features' checks stand, each as a gate of its own. */
export const FEATURES: GateDeclaration = { name: '', stage: 'accepted', stalls: () => false };

export const gateList = (server: GateHost): readonly GateDeclaration[] => [
  { name: 'command', stage: 'input', stalls: (session) => session.isDeferred },
  {
    name: 'output',
    stage: 'input',
    awaitsEvent: (session) => session.socket.bufferedBytes > 0,
    stalls: (session) => session.isOutputFull,
  },
  { name: 'turn', stage: 'input', stalls: (session) => session.input.isPostponed },
  { name: 'replies', stage: 'arrived', stalls: (session, spec) => session.order.isFull || session.runner.stalls(spec) },
  { name: 'users', stage: 'refused', stalls: (session) => session.usersRefresh?.isOver === false },
  { name: 'pause', stage: 'accepted', stalls: (session, spec, args) => server.pause.stalls(session, spec, args) },
  { name: 'held-writes', stage: 'accepted', stalls: (session, spec) => server.pause.awaitsLog(session, spec) },
  {
    name: 'budget',
    stage: 'accepted',
    awaitsEvent: awaitsReply,
    // The gate `log` bounds what writes leave behind.
    concerns: (spec) => spec.class !== 'write',
    stalls: ({ order, reads }) => {
      const { budget } = server.clientMemory;
      return !order.idle && reads.heldBytes + order.readyBytes > budget.allowanceBytes && budget.isCrowded;
    },
  },
  {
    name: 'reply-size',
    stage: 'accepted',
    awaitsEvent: (session) => awaitsRoomForReply(server, session),
    concerns: (spec) => spec.class === 'read' || isExec(spec),
    stalls: (session, spec, args) => server.replyTurns.areTaken && session.forecast.stallsRead(spec, args),
  },
  {
    name: 'publish',
    stage: 'accepted',
    concerns: (spec) => isExec(spec) || spec.reach === 'script' || spec.group === 'pubsub',
    stalls: ({ order, transaction }, spec, args) =>
      order.isPublishing && mayPublishFromLog(spec, args, transaction, server.engine.machine.scripting),
  },
  { name: 'members', stage: 'accepted', concerns: isExec, stalls: (session) => session.runner.awaitsCounts() },
  {
    name: 'members',
    stage: 'accepted',
    concerns: (spec) => spec.asksAccess === true || isExec(spec),
    stalls: (session, spec, args) => server.access.stalls(session, spec, args),
  },
  FEATURES,
  {
    name: 'memory',
    stage: 'accepted',
    concerns: (spec) => spec.class !== 'read',
    stalls: (session, spec, args) => server.memory.stalls(session, spec, args),
  },
  {
    name: 'login',
    stage: 'accepted',
    concerns: (spec) => spec.logsIn === true,
    stalls: (session, _spec, args) => server.accounts.stalls(session, args),
  },
  // A publication might not leave this node any more. Its client sends it again once the connection has ended.
  { name: 'stop', stage: 'session', concerns: isPublication, stalls: () => server.engine.gracefulStop.refusesWrites },
  { name: 'catch-up', stage: 'session', stalls: (session, spec, args) => session.catchUp?.stalls(spec, args) === true },
  {
    name: 'replies',
    stage: 'session',
    concerns: (spec) => spec.ahead !== true && spec.inTurn !== true,
    stalls: (session) => !session.order.idle,
  },
  { name: 'reads', stage: 'write', stalls: (session) => session.reads.stallsWrite() },
  {
    name: 'reply-size',
    stage: 'write',
    awaitsEvent: (session) => awaitsRoomForReply(server, session),
    stalls: (session, spec, args) => session.forecast.stalls(spec, args),
  },
  {
    name: 'log',
    stage: 'write',
    stalls: (session, spec, args) =>
      server.writers.stalls(session, isExec(spec) ? session.transaction.bytes : sizeOf(args)),
  },
  {
    name: 'pipeline',
    stage: 'write',
    awaitsEvent: awaitsReply,
    stalls: (session) => server.writers.isTooFarAhead(session),
  },
  {
    name: 'try',
    stage: 'try',
    awaitsEvent: (session) => awaitsReply(session) || session.tries!.awaitsTicket,
    stalls: (session, spec, args) => session.tries?.stalls(spec, args) === true,
  },
];
