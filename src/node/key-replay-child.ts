// Starts the process that replays the archive for the console's history of a key (src/cli/key/console-replay.ts).
// Question, progress and answer travel over Node's IPC channel, whose end also ends that process.
import { spawn } from 'node:child_process';
import type { Replay, ReplayAnswer, ReplayProgress, ReplayQuestion } from '../server/console/key-history.ts';
import { MAIN } from './parent.ts';
import type { NodeStore } from './store-options.ts';

export interface ReplayOrder {
  readonly question: ReplayQuestion;
  readonly store: NodeStore;
  readonly clusterId: string;
  /** '' if there is none. */
  readonly auditFile: string;
}

export function startKeyReplay(order: ReplayOrder): Replay {
  const child = spawn(process.execPath, [MAIN, 'key-replay'], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    serialization: 'advanced',
  });
  let progress: ReplayProgress | undefined;
  let answer: ReplayAnswer | undefined;
  const end = (last: ReplayAnswer): void => {
    answer ??= last;
    child.kill('SIGKILL');
  };
  child.on('message', (message: ReplayAnswer | ReplayProgress) => {
    if (message.kind === 'progress') progress = message;
    else end(message);
  });
  child.once('spawn', () => child.send(order));
  child.on('error', ({ message }) => void (answer ??= { kind: 'error', text: `The replay failed: ${message}.` }));
  return {
    answer: new Promise((resolve) =>
      child.once('close', (code, signal) => {
        const why = signal === 'SIGKILL' ? 'was killed, probably for lack of memory' : `ended with ${signal ?? code}`;
        resolve(answer ?? { kind: 'error', text: `The replay ${why}.` });
      }),
    ),
    get progress() {
      return progress;
    },
    stop: () => end({ kind: 'error', text: 'The replay was stopped.' }),
  };
}
