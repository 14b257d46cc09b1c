// Fills the backlog, and reads which jobs the database holds. Both use plain commands, so they cost little, and do not
// rely on the library's own counts.
import { ErrorReply, type Reply, type RespClient } from '../e2e/lib/resp.ts';
import { JOB_NAME } from './jobs.ts';
import type { Library } from './libraries.ts';
import type { StoredJob } from './verdict.ts';

const PAGE = 2000;
const ID_DIGITS = 7;
export const BACKLOG_MAX = 10 ** ID_DIGITS;

/** Ids are short, since those of Bull's own jobs are, and a list is walked at a cost that grows with its bytes. */
const backlogId = (n: number): string => `B${String(n).padStart(ID_DIGITS, '0')}`;
const BACKLOG_ID = new RegExp(`^B\\d{${ID_DIGITS}}$`);
/** The id of the one job of the backlog that the library itself stores. */
export const SEED_ID = backlogId(0);

async function askAll(client: RespClient, commands: readonly (readonly (string | number)[])[]): Promise<Reply[]> {
  const replies = await client.pipeline(commands);
  const error = replies.find((reply) => reply instanceof ErrorReply);
  if (error !== undefined) throw new Error(error.text);
  return replies;
}

function* pages(from: number, to: number): Generator<number[]> {
  for (let at = from; at < to; at += PAGE) yield Array.from({ length: Math.min(PAGE, to - at) }, (_, i) => at + i);
}

/** Returns the elements of a list or a sorted set, or the values of a hash. */
async function elementsOf(client: RespClient, key: string): Promise<string[]> {
  const type = await client.ask('TYPE', key);
  if (type === 'none') return [];
  if (type === 'hash') return (await client.ask('HVALS', key)) as string[];
  const found: string[][] = [];
  for (let at = 0; ; at += PAGE) {
    const page = (await client.ask(type === 'list' ? 'LRANGE' : 'ZRANGE', key, at, at + PAGE - 1)) as string[];
    found.push(page);
    if (page.length < PAGE) return found.flat();
  }
}

export class Backlog {
  readonly #library: Library;
  readonly #size: number;
  /** The seed job as an element of its key: its id, or its whole text if the library has no records. */
  readonly #seed: string;

  private constructor(library: Library, size: number, seed: string) {
    this.#library = library;
    this.#size = size;
    this.#seed = seed;
  }

  /** Copies the seed job under other ids, until there are `size` jobs. */
  static async fill(client: RespClient, library: Library, size: number): Promise<Backlog> {
    const { record, backlogKeys } = library;
    const [key] = backlogKeys;
    const [seed] = await elementsOf(client, key);
    if (seed?.includes(SEED_ID) !== true) throw new Error(`${library.name} has not stored the seed job in ${key}`);
    const backlog = new Backlog(library, size, seed);
    const score =
      (await client.ask('TYPE', key)) === 'zset' ? Number(await client.ask('ZSCORE', key, seed)) : undefined;
    for (const page of pages(1, size)) {
      const copies = record && page.map((n) => ['COPY', record.prefix + SEED_ID, record.prefix + backlogId(n)]);
      const add =
        score === undefined
          ? ['LPUSH', key, ...page.map((n) => backlog.#element(n))]
          : ['ZADD', key, ...page.flatMap((n) => [score + n, backlog.#element(n)])];
      await askAll(client, [...(copies ?? []), add]);
    }
    return backlog;
  }

  #element(n: number): string {
    return this.#seed.replaceAll(SEED_ID, backlogId(n));
  }

  /** Counts the jobs whose element or record is gone. The workers must have ended. */
  async countMissing(client: RespClient): Promise<number> {
    const { record, backlogKeys } = this.#library;
    const found = new Set<string>();
    for (const key of backlogKeys) for (const element of await elementsOf(client, key)) found.add(element);
    let whole = 0;
    for (const page of pages(0, this.#size)) {
      const listed = page.filter((n) => found.has(this.#element(n)));
      if (record === undefined || listed.length === 0) whole += listed.length;
      else whole += Number(await client.ask('EXISTS', ...listed.map((n) => record.prefix + backlogId(n))));
    }
    return this.#size - whole;
  }
}

/** Returns the text that has the job's name, or null if the element's record is gone. */
async function textOf(client: RespClient, { record }: Library, element: string): Promise<Reply> {
  if (record === undefined) return element;
  const key = record.prefix + element;
  return record.field === undefined ? client.ask('GET', key) : client.ask('HGET', key, record.field);
}

/** Returns the unfinished jobs, without the backlog. A job that moves meanwhile can be missed. */
export async function storedJobs(client: RespClient, library: Library): Promise<StoredJob[]> {
  const stored: StoredJob[] = [];
  for (const { key, isParked } of library.places)
    for (const element of await elementsOf(client, key)) {
      if (BACKLOG_ID.test(element)) continue;
      const text = await textOf(client, library, element);
      const name = typeof text === 'string' ? JOB_NAME.exec(text)?.[0] : undefined;
      if (name !== undefined) stored.push({ name, key, isParked: (await isParked?.(client, element)) ?? false });
    }
  return stored;
}
