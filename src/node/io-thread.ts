// Entry point of a thread that serves clients' sockets (io-threads).
import { workerData } from 'node:worker_threads';
import { routeLookups } from '../platform/names/lookups.ts';
import type { IoThreadData } from '../server/sockets/io-frames.ts';
import { IoThread } from '../server/sockets/io-thread.ts';

routeLookups();
new IoThread(workerData as IoThreadData);
