// Entry point of the thread that writes the log's slow and large appends, on a node with a tier.
import { parentPort } from 'node:worker_threads';
import { must } from '../base/assert.ts';
import { serveWrites } from '../log/disk/synced-writes.ts';
import { routeLookups } from '../platform/names/lookups.ts';

routeLookups();
serveWrites(must(parentPort, 'this thread must run as a worker'));
