import os from 'node:os';
import { groupLimits } from './control-group.ts';

/** Returns the machine's memory, or the container's limit if that is lower. */
export function machineBytes(): number {
  // Node.js looks only at the process's own control group.
  return Math.min(process.constrainedMemory() || Infinity, groupLimits().memoryBytes, os.totalmem());
}
