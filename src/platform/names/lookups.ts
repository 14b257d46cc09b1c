// Routes every look-up of a host name through the thread's known addresses (known-addresses.ts), and from there through
// the process's queue (lookup-queue.ts).
//
// Node's sockets call dns.lookup, and `routeLookups` replaces that function. A `lookup` option on each socket would be
// easy to forget, and the AWS SDK takes none for some of its sources of credentials. Callers still dial by name, so TLS
// sends and verifies the name as usual.
//
// What must hold (test/tidy/lookups.test.ts):
// - The entry point of each thread calls `routeLookups`. The package's library does not: its process is not ours.
// - Each worker thread gets its `LookupThreadData`, without which it would have a queue of its own.
// - No other file uses node:dns.
import dns, { type LookupAddress, type LookupOptions } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { workerData, type MessagePort } from 'node:worker_threads';
import { NodeClock } from '../node-clock.ts';
import { KnownAddresses } from './known-addresses.ts';
import { resolveOver, servedPort } from './lookup-port.ts';
import { LookupQueue } from './lookup-queue.ts';
import type { Answer, LookupFailure, Query, Resolve } from './query.ts';

/** Part of every worker thread's `workerData`. */
export interface LookupThreadData {
  readonly lookupPort: MessagePort;
}

type Callback = Parameters<LookupFunction>[2];

const systemLookup = dns.lookup;

async function askSystem({ name, family, hints }: Query): Promise<Answer> {
  try {
    const addresses = await new Promise<LookupAddress[]>((resolve, reject) =>
      systemLookup(name, { family, hints, all: true }, (error, found) => (error ? reject(error) : resolve(found))),
    );
    return { addresses };
  } catch (thrown) {
    const { code = 'EAI_FAIL', message } = thrown as NodeJS.ErrnoException;
    return { failure: { code, message } };
  }
}

const clock = new NodeClock();
const parentPort = (workerData as Partial<LookupThreadData> | null)?.lookupPort;
const resolveInTurn = parentPort === undefined ? new LookupQueue(askSystem, clock).resolve : resolveOver(parentPort);
const known = new KnownAddresses(resolveInTurn, clock);

/** Returns the query that Node.js makes when it connects to this host. */
const dialQuery = (name: string): Query => ({ name, family: 0, hints: dns.ADDRCONFIG });

/** Returns an error like Node's. Each caller gets its own, because sockets and the SDK add to it. */
const errorOf = ({ code, message }: LookupFailure, hostname: string): NodeJS.ErrnoException =>
  Object.assign(new Error(message), { code, syscall: 'getaddrinfo', hostname });

/** Returns a function with the arguments and results of dns.lookup. */
function lookupBy(resolve: Resolve) {
  return (name: string, ...rest: [Callback] | [LookupOptions | number, Callback]): void => {
    const [given, done] = rest.length === 1 ? [{}, rest[0]] : rest;
    const options: LookupOptions = typeof given === 'number' ? { family: given } : given;
    // Node.js answers these itself, without the resolver.
    if (!name || isIP(name) !== 0) return systemLookup(name, options, done);
    const family = Number(String(options.family ?? 0).replace('IPv', ''));
    void resolve({ name, family, hints: options.hints ?? 0 }).then((answer) => {
      // The callback runs outside the promise, so that what it throws is an uncaught exception as usual.
      if ('failure' in answer) process.nextTick(done, errorOf(answer.failure, name));
      else if (options.all === true) process.nextTick(done, null, [...answer.addresses]);
      else process.nextTick(done, null, answer.addresses[0]!.address, answer.addresses[0]!.family);
    });
  };
}

export function routeLookups(): void {
  Object.assign(dns, { lookup: lookupBy(known.currentOrLast) });
}

/** Returns what a new worker thread needs to use this process's queue. The port must be transferred. */
export const lookupThreadData = (): LookupThreadData => ({ lookupPort: servedPort(resolveInTurn) });

/** Option `lookup` for a socket that must rather fail than reach a name's former address. */
export const lookupCurrent: LookupFunction = lookupBy(known.current);

/** Returns the IP addresses that a dial of this host would try. */
export async function addressesOf(host: string): Promise<string[]> {
  const answer = await known.currentOrLast(dialQuery(host));
  if ('failure' in answer) throw errorOf(answer.failure, host);
  return answer.addresses.map(({ address }) => address);
}

/** Returns true if dials of this host go to its last good addresses, because its name has failed to resolve. */
export const usesLastAddress = (host: string): boolean => known.isStale(dialQuery(host));
