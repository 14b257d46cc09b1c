import os from 'node:os';
import { groupMemoryReader } from './control-group.ts';

const groupBytes = groupMemoryReader();

/** Returns the machine's memory, or the container's limit if that is lower. */
export function machineBytes(): number {
  // Node.js looks only at the process's own control group.
  return Math.min(process.constrainedMemory() || Infinity, groupBytes() || Infinity, os.totalmem());
}
