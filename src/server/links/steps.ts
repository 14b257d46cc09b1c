// Logs commands that came from another cluster as one step: a transaction of the node's own, whose first command is a
// guard. The machine skips the rest if the guard replies an error, so a guard that counts steps has each applied once.
import { OperationalError } from '../../base/errors.ts';
import { begun, type Job } from '../../base/job.ts';
import { KiB, RECORD_BYTES_MAX } from '../../base/limits.ts';
import type { Engine } from '../../engine/engine.ts';
import { NO_WATCH, RecordKind } from '../../engine/machine/record-codec.ts';
import { Args } from '../../resp/args.ts';
import { commandFrame } from '../../resp/frame.ts';
import { parseMultibulk } from '../../resp/multibulk.ts';

/** Leaves room for the envelope and the guard. */
export const STEP_BYTES_MAX = RECORD_BYTES_MAX - 64 * KiB;

/** Size from which a page gets no more commands. The receiver applies a page as one step, without a pause. */
export const PAGE_BYTES = 512 * KiB;
/**
 * Time that the sender took for a page's writes, from which the page gets no more. A few bytes may be much work, and a
 * step that takes too long would be a poison record for the receiver.
 */
export const PAGE_WORK_MS = 25;

/** Returns the number of commands; undefined if the bytes are not whole commands. */
function countOf(commands: Uint8Array): number | undefined {
  const args = new Args();
  let count = 0;
  for (let at = 0; at < commands.length; count++) {
    at = parseMultibulk(args, commands, at, commands.length, 0x7fff_ffff, STEP_BYTES_MAX);
    if (at < 0) return undefined;
  }
  return count;
}

/**
 * Calls `done` once, perhaps inside apply. After an error the step may be applied all the same, now or later: only the
 * state that the guard keeps tells.
 */
export function logStep(
  engine: Pick<Engine, 'submitInternal'>,
  guard: ReadonlyArray<string | number>,
  commands: Uint8Array,
  done: (error: string | undefined) => void,
): void {
  if (commands.length > STEP_BYTES_MAX) return done(`ERR a step of ${commands.length} bytes is too large for the log`);
  const count = countOf(commands);
  if (count === undefined) return done('ERR the other cluster has sent malformed commands');
  const head = commandFrame(guard);
  engine.submitInternal(
    RecordKind.exec,
    0,
    (builder) => {
      builder.uint53(NO_WATCH);
      builder.uint32(0);
      builder.uint32(1 + count);
      builder.put(head, 0, head.length);
      builder.put(commands, 0, commands.length);
    },
    done,
  );
}

/** Does the same as `logStep`, and throws its error. */
export function* submitStep(
  engine: Pick<Engine, 'submitInternal'>,
  guard: ReadonlyArray<string | number>,
  commands: Uint8Array = new Uint8Array(0),
): Job {
  yield* begun<undefined>((done) =>
    logStep(engine, guard, commands, (error) =>
      done(error === undefined ? undefined : new OperationalError('PEER', error)),
    ),
  );
}
