// Entry point of the thread that ends a node which hangs in a disk call. hang-exit.ts has the rules, and hang-watch.ts
// starts the thread.
//
// What must hold: once it runs, this thread touches no disk, and waits without a limit neither for another thread nor
// for libuv's pool. So all its code is loaded at the start, and the log file is opened then.
import { parentPort, workerData } from 'node:worker_threads';
import { must } from '../base/assert.ts';
import { isMemberAnswer } from '../base/inquiry.ts';
import { ASK_MS, HangExit, type HangingPart, type Sign } from '../log/consensus/hang-exit.ts';
import { inquire } from '../log/peers/inquiries.ts';
import { createFile } from '../platform/create.ts';
import { closeSocketsAndKillSelf } from '../platform/kill-self.ts';
import { flushLog, LogOutput } from '../platform/log-output.ts';
import { PinoLogger } from '../platform/logger.ts';
import { routeLookups } from '../platform/names/lookups.ts';
import { countOf, halt, oldestCallOf, PULSE_MS, turnsOf } from '../platform/pulse.ts';
import { watchThreadActivity } from './thread-activity.ts';
import type { Briefing, HangWatchData } from './hang-watch.ts';

const TICK_MS = 2 * PULSE_MS;
const STDOUT = 1;

const data = workerData as HangWatchData;
const parent = must(parentPort, 'this thread must run as a worker');
const logFd = data.logger.logfile === '' ? STDOUT : createFile(data.logger.logfile, 'a', 'group');
let briefing: Briefing | undefined;

function ask(permit: () => void): void {
  if (briefing === undefined) return;
  const { inquiry, others, tls } = briefing;
  const options = { secrets: data.secrets, tls: tls && { ...tls, identity: () => tls.identity }, timeoutMs: ASK_MS };
  for (const member of others)
    void inquire(member, inquiry, options).then((answer) => {
      if (isMemberAnswer(answer) && answer.clusterId === data.clusterId && answer.isHealthyWithoutAsker === true)
        permit();
    });
}

/** Returns a function that gives a thread's sign. It asks the system only about a thread whose pulse has stopped. */
function signsOf(pulse: Int32Array, threadId: number): () => Sign {
  const activity = watchThreadActivity(threadId);
  let last: number | undefined;
  return () => {
    const progress = countOf(pulse);
    const isSilent = progress === last;
    last = progress;
    return { progress, isWaiting: isSilent && activity() === 'blocked' };
  };
}

function end(hangs: HangingPart): void {
  // A thread that went on using its sockets could crash the process before all are closed.
  halt(data.enginePulse);
  halt(data.consensusPulse);
  try {
    new PinoLogger({ ...data.logger, thread: 'watch' }, new LogOutput(logFd)).error(
      { hangs, seconds: data.hangSecondsMax },
      'a disk call takes longer than disk-hang-seconds-max: this node exits, since a majority is healthy without it',
    );
    flushLog();
    // Each thread that does not hang halts within a tick.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TICK_MS);
  } finally {
    closeSocketsAndKillSelf();
  }
}

routeLookups();
parent.on('message', (later: Briefing) => (briefing = later));
const exit = new HangExit({ limitMs: 1000 * data.hangSecondsMax, tickMs: TICK_MS, ask });
const engine = signsOf(data.enginePulse, process.pid);
const consensus = signsOf(data.consensusPulse, data.consensusThreadId);
let engineTurns = 0;
setInterval(() => {
  const sync = Atomics.load(data.pendingSync, 0);
  const [turns, tierCall] = [turnsOf(data.enginePulse), oldestCallOf(data.enginePulse)];
  // An engine in one long turn does not learn that a call has returned.
  const hasEngineTurned = turns !== engineTurns;
  engineTurns = turns;
  const part = exit.tick({
    'log-sync': { progress: sync, isWaiting: sync !== 0 },
    'consensus-thread': consensus(),
    'engine-thread': engine(),
    'tier-call': { progress: tierCall, isWaiting: tierCall !== 0 && hasEngineTurned },
  });
  if (part !== undefined) end(part);
}, TICK_MS);
