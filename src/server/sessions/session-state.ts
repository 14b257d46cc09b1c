// States through which a session closes, and the transitions between them.
//
//   State      Runs commands      Closes when                            Lingers  Comes from
//   open       yes                its input has ended, and is answered   no       -
//   draining   in a transaction   it is in none, and all is answered     yes      open
//   finishing  no                 all that has run is answered           no       open
//   dismissed  no                 all that has run is answered           yes      draining, finishing
//   hangingUp  no                 the replies written so far are sent    yes      any state above
//   closed     no                 -                                      -        any state above
//
// A node that stops, or cannot serve, drains sessions. QUIT, a protocol error and the like finish one. A session to
// which both have happened is dismissed, as is one whose write a stopping node refuses. A node hangs up if it cannot
// answer a command. A socket that lingers gives its client time to read the last replies (ClientSocket.end). A kill, a
// limit or a failed socket closes a session at once, in any state.
//
// The end of the client's input is no state: it can come in each of them, and the commands before it still run.
//
// What must hold:
// - A session only moves down the table.
// - Requests to close come from clients, timers and apply, in any order and also after the close. Each `after…`
//   function therefore ignores a request that does not fit the state, so that no client can fail an assertion.
import { assert } from '../../base/assert.ts';

export type SessionState = 'open' | 'draining' | 'finishing' | 'dismissed' | 'hangingUp' | 'closed';

/** Work of a session that may keep it from closing. */
export interface SessionWork {
  readonly isInTransaction: boolean;
  /** True while a session command has postponed its reply. */
  readonly isDeferred: boolean;
  /** True if the client sends no more, and no command of it waits to run. */
  readonly hasRunAllInput: boolean;
  readonly order: { readonly idle: boolean };
}

export function runsCommands(state: SessionState, work: SessionWork): boolean {
  return state === 'open' || (state === 'draining' && work.isInTransaction);
}

/** Returns whether the session closes once the replies written so far are sent. */
export function isReadyToClose(state: SessionState, work: SessionWork): boolean {
  switch (state) {
    case 'open':
      return work.hasRunAllInput && work.order.idle;
    case 'draining':
      return (work.hasRunAllInput || (!work.isInTransaction && !work.isDeferred)) && work.order.idle;
    case 'finishing':
    case 'dismissed':
      return work.order.idle;
    case 'hangingUp':
      return true;
    case 'closed':
      return false;
  }
}

/** Returns whether the node ends the connection of its own accord, so that the client may still be sending. */
export function lingers(state: SessionState): boolean {
  return state === 'draining' || state === 'dismissed' || state === 'hangingUp';
}

// --- requests

export function afterDrain(state: SessionState): SessionState {
  if (state === 'open') return transitionToDraining(state);
  return state === 'finishing' ? transitionToDismissed(state) : state;
}

export function afterFinish(state: SessionState): SessionState {
  if (state === 'open') return transitionToFinishing(state);
  return state === 'draining' ? transitionToDismissed(state) : state;
}

export function afterHangUp(state: SessionState): SessionState {
  return state === 'hangingUp' || state === 'closed' ? state : transitionToHangingUp(state);
}

// --- transitions

function transitionToDraining(from: SessionState): SessionState {
  assert(from === 'open', `a session that is ${from} cannot begin to drain`);
  return 'draining';
}

function transitionToFinishing(from: SessionState): SessionState {
  assert(from === 'open', `a session that is ${from} cannot begin to finish`);
  return 'finishing';
}

function transitionToDismissed(from: SessionState): SessionState {
  assert(from === 'draining' || from === 'finishing', `a session that is ${from} cannot be dismissed`);
  return 'dismissed';
}

function transitionToHangingUp(from: SessionState): SessionState {
  assert(from !== 'hangingUp' && from !== 'closed', `a session that is ${from} cannot hang up`);
  return 'hangingUp';
}

/** The caller closes the socket, unless that is gone. */
export function transitionToClosed(from: SessionState): SessionState {
  assert(from !== 'closed', 'a session closes only once');
  return 'closed';
}
