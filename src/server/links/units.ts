// Form in which changes travel to another cluster: commands in RESP that begin and end in database 0, so that any
// number of them can be joined into one step.
import { commandFrame } from '../../resp/frame.ts';
import type { Propagated } from '../replicas/stream.ts';

const SELECT_FIRST = commandFrame(['SELECT', 0]);

export function unitBytes(unit: readonly Propagated[]): Uint8Array {
  const frames: Uint8Array[] = [];
  let selected: number | undefined = 0;
  for (const { db, frame } of unit) {
    if (db !== undefined && db !== selected) frames.push(commandFrame(['SELECT', db]));
    // SWAPDB has no database, and may give the selected one another number.
    selected = db;
    frames.push(frame);
  }
  if (selected !== 0) frames.push(SELECT_FIRST);
  return frames.length === 1 ? frames[0]! : Buffer.concat(frames);
}
