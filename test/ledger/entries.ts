// The ledger: one file outside the database, to which every process of a run appends whole lines. The order of the
// lines is therefore the order of events. A line is `MILLISECONDS WHO EVENT JOB DETAIL`, with `-` for no job.
import fs from 'node:fs';

const EVENTS = [
  // A producer calls the library. The call returns, or it raises an error and the job is offered again.
  'offered',
  'acknowledged',
  'refused',
  // The reply of a pop has brought the job to a worker's connection. The worker has written it back to the database.
  'received',
  'stored',
  // A worker runs the job's code, and that code ends without an error.
  'begun',
  'done',
  // The library had the only copy of a job in its process, and gave it up because the write that stores it failed.
  'dropped',
  // A worker has started; is about to exit because its connection broke; has exited.
  'ready',
  'disconnected',
  'exited',
  // The fault begins, or its next round. A server's process has ended by SIGTERM; has ended by SIGKILL; serves again.
  'fault',
  'stopped',
  'killed',
  'restarted',
] as const;

export type Event = (typeof EVENTS)[number];

export interface Entry {
  readonly atMs: number;
  readonly who: string;
  readonly event: Event;
  readonly job: string;
  readonly detail: string;
}

export function parseEntry(line: string): Entry {
  const [, atMs, who = '', kind, job = '', detail = ''] = /^(\d+) (\S+) (\S+) (\S+) ?(.*)$/.exec(line) ?? [];
  const event = EVENTS.find((each) => each === kind);
  if (event === undefined) throw new Error(`the ledger has a line that is no entry: ${line}`);
  return { atMs: Number(atMs), who, event, job, detail };
}

export const entryLine = ({ atMs, who, event, job, detail }: Entry): string =>
  `${atMs} ${who} ${event} ${job} ${detail}`;

export class Ledger {
  readonly file: string;
  readonly entries: Entry[] = [];
  readonly acknowledged = new Set<string>();
  readonly done = new Set<string>();
  /** Workers that have started. */
  readonly ready = new Set<string>();
  #readBytes = 0;
  #progressMs = performance.now();

  constructor(file: string) {
    this.file = file;
    fs.writeFileSync(file, '', { flag: 'wx' });
  }

  /** Time since the last entry that brought the run nearer to its end. Jobs that repeat for ever do not count. */
  get quietMs(): number {
    return performance.now() - this.#progressMs;
  }

  resetQuiet(): void {
    this.#progressMs = performance.now();
  }

  note(who: string, event: Event, detail = ''): void {
    fs.appendFileSync(this.file, `${entryLine({ atMs: Date.now(), who, event, job: '-', detail })}\n`);
  }

  /** Reads the lines that were added since the last call. */
  read(): void {
    const fd = fs.openSync(this.file, 'r');
    const bytes = Buffer.alloc(fs.fstatSync(fd).size - this.#readBytes);
    const length = fs.readSync(fd, bytes, 0, bytes.length, this.#readBytes);
    fs.closeSync(fd);
    const wholeBytes = bytes.subarray(0, length).lastIndexOf('\n') + 1;
    this.#readBytes += wholeBytes;
    for (const line of bytes.toString('utf8', 0, wholeBytes).split('\n').slice(0, -1)) this.#add(parseEntry(line));
  }

  #add(entry: Entry): void {
    const { event, job, who } = entry;
    const countProgress = (): number => this.acknowledged.size + this.done.size + this.ready.size;
    const before = countProgress();
    this.entries.push(entry);
    if (event === 'acknowledged') this.acknowledged.add(job);
    else if (event === 'done') this.done.add(job);
    else if (event === 'ready') this.ready.add(who);
    if (event === 'restarted' || countProgress() > before) this.resetQuiet();
  }
}
