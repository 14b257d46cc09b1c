// Entry point of the thread that sums a snapshot while the engine thread loads it.
import { parentPort, workerData } from 'node:worker_threads';
import { must } from '../base/assert.ts';
import { routeLookups } from '../platform/names/lookups.ts';
import { LocalSums } from '../snapshots/install/byte-sums.ts';
import { answerSums, type SumsThreadData } from '../snapshots/install/sums-thread.ts';
import { RdbStrings } from '../store/rdb/strings.ts';

routeLookups();
const data = workerData as SumsThreadData;
answerSums(must(parentPort, 'this thread must run as a worker'), data, new LocalSums(new RdbStrings(), data.wantsHash));
