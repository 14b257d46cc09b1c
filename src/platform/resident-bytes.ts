// Reads the resident size of this process. On Linux that opens a file, which fails while no descriptor is free.
import { keepingLast } from './control-group.ts';

/** Returns the resident size, or the last known one. */
export const residentBytes = keepingLast(0, () => process.memoryUsage.rss());
