// Destination of an export that is written as a client writes: the masters of a Redis or Valkey Cluster, or one server
// that can't be a replica or gets the keys of several shards.
//
// A master deletes a key at its deadline, even if a command that extends it is on its way, and refuses commands across
// slots. So this process keeps a mirror of the source. What must hold: after each step, every key that a command may
// have met in another state than at the source, or that a refused command names, is sent whole from the mirror.
//
// No command is ever sent twice: a lost connection ends the export, since the server may have lost data too.
import { randomBytes } from 'node:crypto';
import { errorText, OperationalError } from '../../base/errors.ts';
import { MiB } from '../../base/limits.ts';
import { errorOf, RespClient, textOf, type Arg } from '../../client/resp-client.ts';
import { slotOfName } from '../../commands/cluster/slots.ts';
import { type StreamWay, streamWayTo } from '../../commands/dump/ambiguous-payloads.ts';
import { isDatedHash } from '../../commands/hash/values.ts';
import { bar, type ProgressLine, sizeText, tableText } from '../../platform/terminal.ts';
import { commandFrame } from '../../resp/frame.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import { wholeKeyCommands } from '../../server/replicas/whole-keys.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import { nameOf } from '../../store/rdb/error.ts';
import { leftOutText } from '../../store/rdb/left-out.ts';
import { infoIn, infoOf, keysOf } from '../live-server.ts';
import type { MemoryGuard } from '../memory-guard.ts';
import type { Destination, PartCopy } from './destination.ts';
import { printed } from './exactly-once.ts';
import { type ComparedServer, ExportComparison, type MirroredKey } from './export-comparison.ts';
import type { AppliedPlace } from './import-position.ts';
import { addressText } from './kept-connections.ts';
import { type Layout, ownersOf } from './layout.ts';
import { isGoneAlready } from './libraries.ts';
import { find, nameAt, namesIn } from './mirror-keys.ts';
import { Replay } from './replay.ts';
import { keyNames, type RoutedCommand } from './routing.ts';
import { sumOf } from './scan/key-holder.ts';
import { hasServiceKey, SERVICE_KEY, serviceKeyTtlMs } from './service-key.ts';

export const NEEDS =
  'Hashes with expiring fields need Redis 7.4 or Valkey 9. Bloom filters, suggestions and JSON documents need their modules, ' +
  'unless --skip-type leaves them out';
const AGAIN = 'Nothing was cut over; run this command again with --flush';
/** Longest wait for a reply. */
const SILENCE_MS_MAX = 60_000;
/** Least value of Redis's proto-max-bulk-len. */
const BULK_LIMIT_BYTES_MIN = 1 * MiB;
const EVICTIONS_EVERY_MS = 1000;
/** A changed hash is sent whole if one of its fields expires within this time. */
const FIELDS_AHEAD_MS = 1000;

const refusal = (server: RespClient, command: Uint8Array, sentences: string): OperationalError =>
  new OperationalError('PEER', `${server.address} answered ${printed(command)} with: ${sentences}${AGAIN}`);

/** Command of the present step. */
export interface SentCommand {
  /** Keys as latin1. */
  readonly keys: readonly string[];
  /** Earliest deadline of its keys and their fields before it ran at the source. */
  readonly deadlineMs: number;
  /** The target has refused it, or has not got it. */
  isMissed: boolean;
}

/** Returns the keys that may differ at a target which has applied the commands by the time `nowMs`. */
export function unconfirmedKeys(commands: readonly SentCommand[], nowMs: number): Set<string> {
  const unconfirmed = new Set<string>();
  for (const { keys, deadlineMs, isMissed } of commands)
    if (isMissed || deadlineMs <= nowMs || keys.some((key) => unconfirmed.has(key)))
      for (const key of keys) unconfirmed.add(key);
  return unconfirmed;
}

export interface ExportOptions {
  readonly flushes: boolean;
  /** Types, as TYPE names them, whose keys the target does not get. */
  readonly skippedTypes: ReadonlySet<string>;
  /** Guards the memory of the machines that mirror the source, and has their definition. */
  readonly guard: MemoryGuard;
  readonly line: ProgressLine;
}

/** The key that a managed service writes by itself does not count. */
async function hasData(server: RespClient): Promise<boolean> {
  const keys = sumOf((await keysOf(server)).values());
  return keys > 1 || (keys === 1 && !(await hasServiceKey(server)));
}

/** Returns the number of keys without a TTL, apart from the service's own. Infinity if the server's INFO has no such count. */
async function lastingKeysOf(server: RespClient): Promise<number> {
  const line = (await infoOf(server, 'keyspace')).get('db0') ?? 'keys=0,expires=0';
  const [, keys, expires] = /^keys=(\d+),expires=(\d+)/.exec(line) ?? [];
  if (keys === undefined) return Infinity;
  return Number(keys) - Number(expires) - ((await serviceKeyTtlMs(server)) === NO_EXPIRY ? 1 : 0);
}

/** `flushes`: the server may have keys. */
export async function demandEmptyMaster(server: RespClient, flushes: boolean): Promise<void> {
  const info = await infoOf(server, 'replication');
  if (info.get('role') !== 'master')
    throw new OperationalError(
      'CONFIG',
      `${server.address} is a replica of ${info.get('master_host')}:${info.get('master_port')}; run REPLICAOF ` +
        'NO ONE there first',
    );
  if (!flushes && (await hasData(server)))
    throw new OperationalError('CONFIG', `${server.address} is not empty; --flush deletes its data`);
}

export async function openExportTarget(
  source: Layout,
  target: Layout,
  { flushes, ...options }: ExportOptions,
): Promise<ExportTarget> {
  const servers = await Promise.all(target.parts.map(({ address }) => RespClient.connect(address)));
  for (const server of servers) {
    server.allowIdleness(SILENCE_MS_MAX);
    await demandEmptyMaster(server, flushes);
  }
  return new ExportTarget(servers, source, target, options);
}

export class ExportTarget implements Destination {
  readonly databases = 1;
  readonly #servers: readonly RespClient[];
  readonly #target: Layout;
  readonly #guard: MemoryGuard;
  readonly #line: ProgressLine;
  readonly #skippedTypes: ReadonlySet<string>;
  readonly #targetOwners: Uint16Array;
  readonly #sourceOwners: Uint16Array;
  /** Data of each part of the source, after all commands that were added. */
  readonly #mirrors: Replay[] = [];
  /** Way in which each server gets an ambiguous stream. */
  readonly #streamWays = new Map<RespClient, StreamWay>();
  #places: AppliedPlace[] = [];
  #step: SentCommand[] = [];
  /** First refusal of a command that must succeed. */
  #failure: OperationalError | undefined;
  /** Largest unanswered command, if a server may refuse it for its size. */
  #largeCommand: Uint8Array | undefined;
  /** Keys that each server had evicted before the copy began. */
  #evictedBefore: readonly number[] = [];
  #evictionsAskedMs = -Infinity;

  constructor(servers: readonly RespClient[], source: Layout, target: Layout, options: Omit<ExportOptions, 'flushes'>) {
    this.#guard = options.guard;
    this.#line = options.line;
    this.#servers = servers;
    this.#skippedTypes = options.skippedTypes;
    this.#target = target;
    this.#targetOwners = ownersOf(target.parts);
    this.#sourceOwners = ownersOf(source.parts);
  }

  places(part: number): readonly AppliedPlace[] {
    return this.#places.slice(part, part + 1);
  }

  /** Allows it always: the target has only what this export has written, or what --flush deletes. */
  allowFullSync(): void {}

  newKeyspace(part: number): Keyspace {
    this.#mirrors[part]?.keyspace.abandon();
    this.#mirrors[part] = new Replay(
      this.databases,
      new Uint8Array(randomBytes(16)),
      Date.now(),
      this.#guard.definition,
    );
    return this.#mirrors[part].keyspace;
  }

  async load(copies: readonly PartCopy[], wrote: () => void): Promise<void> {
    for (const server of this.#servers) if (await hasData(server)) this.#demand(server, commandFrame(['FLUSHALL']));
    for (const server of this.#servers)
      this.#streamWays.set(server, streamWayTo(textOf(await this.#ask(server, ['INFO', 'server']))));
    this.#evictedBefore = await this.#evictions();
    for (const { keyspace } of copies)
      for (const key of namesIn(keyspace)) {
        await this.#sendWhole(key);
        wrote();
      }
    await this.#settle();
    await this.#demandNoEviction();
    this.#places = copies.map(({ place }) => place);
  }

  async flush(part: number): Promise<void> {
    for (const key of namesIn(this.#mirrors[part]!.keyspace)) {
      const server = this.#serverOf(key);
      this.#demand(server, commandFrame(['UNLINK', key]));
      if (server.full) await this.#settle();
    }
    this.#mirror(part, commandFrame(['FLUSHALL']));
  }

  add(part: number, commands: readonly RoutedCommand[], after: AppliedPlace): void {
    const { keyspace } = this.#mirrors[part]!;
    for (const { name, bytes, slots } of commands) {
      const keys = keyNames(bytes);
      // Deleting a key has the same outcome whether or not it has expired.
      const deadlineMs =
        name === 'del' || name === 'unlink'
          ? Infinity
          : keys.reduce((least, key) => Math.min(least, firstDeadlineMs(keyspace, key)), Infinity);
      const hadSkipped = keys.some((key) => this.#isSkipped(keyspace, key));
      this.#mirror(part, bytes);
      if (keys.length === 0) {
        for (const server of this.#servers) this.#demand(server, bytes);
        continue;
      }
      const crosses = this.#target.kind === 'masters' && slots.some((slot) => slot !== slots[0]);
      // The target may read another form of a payload than this process does.
      const isMissed =
        name === 'restore' || crosses || hadSkipped || keys.some((key) => this.#isSkipped(keyspace, key));
      const sent: SentCommand = { keys, deadlineMs, isMissed };
      this.#step.push(sent);
      if (!isMissed) this.#send(this.#serverOf(keys[0]!), bytes, () => (sent.isMissed = true));
    }
    this.#places[part] = after;
  }

  async commit(): Promise<void> {
    this.#guard.check();
    const unconfirmed = unconfirmedKeys(this.#step, await this.#settle());
    this.#step = [];
    for (const key of unconfirmed) await this.#sendWhole(key);
    if (unconfirmed.size > 0) await this.#settle();
    if (performance.now() - this.#evictionsAskedMs >= EVICTIONS_EVERY_MS) await this.#demandNoEviction();
  }

  #evictions(): Promise<number[]> {
    return Promise.all(
      this.#servers.map(async (server) => {
        const stats = await this.#ask(server, ['INFO', 'stats']);
        return Number(infoIn(textOf(stats)).get('evicted_keys') ?? 0);
      }),
    );
  }

  /** Finds a loss of keys early. The key counts would show it only once writes are paused. */
  async #demandNoEviction(): Promise<void> {
    this.#evictionsAskedMs = performance.now();
    const part = (await this.#evictions()).findIndex((keys, i) => keys > this.#evictedBefore[i]!);
    if (part >= 0)
      throw new OperationalError(
        'PEER',
        `${this.#servers[part]!.address} has evicted keys: raise its maxmemory. ${AGAIN}`,
      );
  }

  /** Has nothing to note: an export is never resumed. */
  async giveUp(): Promise<void> {}

  async changeLibraries(args: readonly Arg[]): Promise<void> {
    // Before the keys are copied, the server may still be full of those that --flush deletes. The cut-over loads again.
    const isHarmless = (error: string): boolean =>
      isGoneAlready(error) || (this.#places.length === 0 && error.startsWith('OOM '));
    for (const server of this.#servers) this.#demand(server, commandFrame(args), isHarmless);
    await this.#settle();
  }

  async finish(): Promise<string> {
    const { parts } = this.#target;
    const old = this.#servers.find(({ address }, part) => address !== addressText(parts[part]!.address));
    if (old !== undefined) throw new OperationalError('PEER', `${old.address} is no longer a master. ${AGAIN}`);
    const counted = await this.#compareCounts();
    const repairs = await this.#compareValues();
    // A key that was missing has hidden a stray one in the first count.
    const report = repairs === '' ? counted : await this.#compareCounts();
    return `${report}${repairs}`;
  }

  /** Throws unless the target has as many keys as the source. Returns the lines of the report about that. */
  async #compareCounts(): Promise<string> {
    const { name } = this.#target;
    await this.#touchExpired();
    const sizes = await Promise.all(this.#servers.map((server) => server.askText('DBSIZE')));
    const lasting = sumOf(await Promise.all(this.#servers.map(lastingKeysOf)));
    const countedMs = await this.#settle();
    await this.#demandNoEviction();
    const isMirrored = this.#mirrors.some(({ keyspace }) => find(keyspace, SERVICE_KEY) !== 0);
    const serviceKeys = !isMirrored && (await hasServiceKey(this.#serverOf(SERVICE_KEY))) ? 1 : 0;
    const there = sumOf(sizes.map(Number)) - serviceKeys;
    const types = this.#skippedTypes;
    const skipped = types.size === 0 ? 0 : this.#count((keyspace, h) => types.has(keyspace.typeName(h)));
    const here = this.#mirrors.reduce((sum, { keyspace }) => sum + keyspace.database(0).size, 0) - skipped;
    const table = tableText([
      ['database', 'keys here', 'keys there'],
      ['0', String(here), String(there)],
    ]);
    // Keys that expire during the count could make up for lost ones, so those without a TTL are compared on their own.
    const lacksKeys =
      there < here && (there < here - this.#expiredBy(countedMs) || lasting < this.#lastingAt(countedMs));
    // Likewise, those keys could hide a stray one.
    const hasStrays = there > here || (lasting !== Infinity && there < here && lasting > this.#lastingAt(-Infinity));
    if (hasStrays || lacksKeys)
      throw new OperationalError(
        'PEER',
        `the key counts differ; check whether another client wrote to ${name} during the export, or whether its ` +
          `maxmemory evicted keys. ${AGAIN}\n${table}`,
      );
    const but = skipped === 0 ? '' : ` but ${skipped} keys of skipped types`;
    const expired = there === here ? '' : `The ${here - there} keys that it lacks have expired.\n`;
    return `cut over: ${name} has all data${but}\n${table}\n${expired}`;
  }

  /**
   * Sends every key again whose value or deadline differs at the target, and throws if it differs even then. Returns the
   * report's line about such keys, or ''.
   */
  async #compareValues(): Promise<string> {
    const [comparison, recheck] = [new ExportComparison('differ'), new ExportComparison('pass')];
    const total = sumOf(this.#mirrors.map(({ keyspace }) => keyspace.database(0).size));
    const textOfKey = ({ keyspace, name }: MirroredKey): string => nameOf(keyspace.keySpan(find(keyspace, name)));
    let [repaired, first] = [0, ''];
    for (const client of this.#servers) {
      const server = this.#compared(client);
      for await (const keys of comparison.differing(server, this.#keysAt(client))) {
        this.#line.show(() => bar(comparison.keys, total, 'comparing values'));
        if (keys.length === 0) continue;
        repaired += keys.length;
        first ||= textOfKey(keys[0]!);
        for (const { name } of keys) await this.#sendWhole(name);
        // A module may write an equal value differently, such as the numbers of a JSON document.
        const ofCore = keys.filter(
          ({ keyspace, name }) => keyspace.definition(find(keyspace, name)).module === undefined,
        );
        for await (const [wrong] of recheck.differing(server, ofCore))
          if (wrong !== undefined)
            throw new OperationalError(
              'PEER',
              `key ${textOfKey(wrong)} differs at ${server.address} even after it was sent again; check whether another ` +
                `client writes there. ${AGAIN}`,
            );
      }
    }
    this.#line.clear();
    return repaired === 0
      ? ''
      : `Keys that differed there or could not be compared were sent again: ${repaired}, such as ${first}.\n`;
  }

  /** Yields the keys that this server must have, apart from the service's own. */
  *#keysAt(server: RespClient): Generator<MirroredKey> {
    for (const { keyspace } of this.#mirrors)
      for (const name of namesIn(keyspace))
        if (this.#serverOf(name) === server && name !== SERVICE_KEY && !this.#isSkipped(keyspace, name))
          yield { name, keyspace };
  }

  #compared(server: RespClient): ComparedServer {
    const read: ComparedServer['read'] = async (commands) => {
      const asked = Promise.all(commands.map((args) => server.send(args))).catch((thrown: unknown) =>
        Promise.reject(this.#lost(thrown)),
      );
      const [replies, nowMs] = await Promise.all([asked, this.#settle()]);
      const refused = replies.findIndex((reply) => errorOf(reply) !== undefined);
      if (refused >= 0) throw refusal(server, commandFrame(commands[refused]!), `${errorOf(replies[refused]!)}. `);
      return { replies, nowMs };
    };
    return { address: server.address, read };
  }

  close(): void {
    for (const server of this.#servers) server.close();
  }

  /** Makes the target delete the keys that have expired. In its key count they would make up for keys that it has lost. */
  async #touchExpired(): Promise<void> {
    const nowMs = await this.#settle();
    for (const { keyspace } of this.#mirrors) {
      const db = keyspace.database(0);
      for (let position = 0; position < db.size; position++) {
        if (!db.isExpired(db.at(position), nowMs)) continue;
        const key = nameAt(keyspace, position);
        // A user who may not ask gets the less exact comparison.
        this.#send(this.#serverOf(key), commandFrame(['PTTL', key]), () => undefined);
      }
    }
  }

  /** Returns the number of keys that the target may have deleted by itself. */
  #expiredBy(nowMs: number): number {
    return this.#count(
      (keyspace, h) => !this.#skippedTypes.has(keyspace.typeName(h)) && keyspace.database(0).isExpired(h, nowMs),
    );
  }

  /** Returns the number of keys without a TTL that the target must have, apart from the service's own. */
  #lastingAt(nowMs: number): number {
    const isLasting = (keyspace: Keyspace, h: Handle): boolean =>
      keyspace.expiryMs(h) === NO_EXPIRY &&
      !this.#skippedTypes.has(keyspace.typeName(h)) &&
      !keyspace.database(0).isExpired(h, nowMs);
    const services = this.#mirrors.filter(({ keyspace }) => {
      const h = find(keyspace, SERVICE_KEY);
      return h !== 0 && isLasting(keyspace, h);
    });
    return this.#count(isLasting) - services.length;
  }

  #count(holds: (keyspace: Keyspace, h: Handle) => boolean): number {
    let count = 0;
    for (const { keyspace } of this.#mirrors) {
      const db = keyspace.database(0);
      for (let position = 0; position < db.size; position++) if (holds(keyspace, db.at(position))) count++;
    }
    return count;
  }

  #isSkipped(keyspace: Keyspace, key: string): boolean {
    const h = this.#skippedTypes.size === 0 ? 0 : find(keyspace, key);
    return h !== 0 && this.#skippedTypes.has(keyspace.typeName(h));
  }

  #mirror(part: number, command: Uint8Array): void {
    const mirror = this.#mirrors[part]!;
    mirror.add(0, command);
    mirror.flush();
    const [refused] = mirror.refused.all;
    if (refused !== undefined)
      throw new OperationalError(
        'PEER',
        `this process can't replicate from the source: ${leftOutText(refused)}. ${AGAIN}`,
      );
  }

  #serverOf(key: string): RespClient {
    return this.#servers[this.#targetOwners[slotOfName(key)]!]!;
  }

  async #sendWhole(key: string): Promise<void> {
    const { keyspace } = this.#mirrors[this.#sourceOwners[slotOfName(key)]!]!;
    const server = this.#serverOf(key);
    keyspace.relieve();
    const handle = this.#isSkipped(keyspace, key) ? 0 : find(keyspace, key);
    const to = { kind: 'redis', streamWay: this.#streamWays.get(server) ?? 'commands' } as const;
    for (const args of wholeKeyCommands(keyspace, { name: key, handle }, to)) {
      this.#demand(server, commandFrame(args));
      if (server.full) await this.#settle();
    }
  }

  #send(server: RespClient, command: Uint8Array, refused: (error: string) => void): void {
    if (command.length > (this.#largeCommand?.length ?? BULK_LIMIT_BYTES_MIN)) this.#largeCommand = command;
    server.sendParts([command]).then(
      (reply) => {
        const error = errorOf(reply);
        if (error !== undefined) refused(error);
      },
      (thrown: unknown) => (this.#failure ??= this.#lost(thrown)),
    );
  }

  /** Sends a command whose refusal ends the export. */
  #demand(server: RespClient, command: Uint8Array, isHarmless?: (error: string) => boolean): void {
    this.#send(server, command, (error) => {
      if (isHarmless?.(error) === true) return;
      const hint = error.startsWith('ERR ') && isHarmless === undefined ? `${NEEDS}. ` : '';
      this.#failure ??= refusal(server, command, `${error}. ${hint}`);
    });
  }

  #ask(server: RespClient, args: readonly Arg[]): Promise<RespValue> {
    return server.ask(...args).catch((thrown: unknown) => Promise.reject(this.#lost(thrown))); // at most 2: INFO stats
  }

  /** A server closes the connection at an argument that is too long for it, and its error may never arrive. */
  #lost(thrown: unknown): OperationalError {
    const large = this.#largeCommand;
    const hint =
      large === undefined
        ? ''
        : `A command of ${sizeText(large.length)} was under way, which may exceed the target's proto-max-bulk-len: ` +
          `${printed(large)}. `;
    return new OperationalError('PEER', `${errorText(thrown)}. ${hint}${AGAIN}`, { cause: thrown });
  }

  /** Waits for all replies. Returns the latest time of any server after them. */
  async #settle(): Promise<number> {
    const times = await Promise.all(
      this.#servers.map(async (server) => {
        const reply = await this.#ask(server, ['TIME']);
        const [seconds = NaN, micros = NaN] = (reply.kind === 'array' ? reply.items : []).map(textOf).map(Number);
        return seconds * 1000 + Math.ceil(micros / 1000);
      }),
    );
    this.#largeCommand = undefined;
    if (this.#failure !== undefined) throw this.#failure;
    return times.reduce((latest, time) => Math.max(latest, time));
  }
}

function firstDeadlineMs(keyspace: Keyspace, key: string): number {
  const h = find(keyspace, key);
  if (h === 0) return Infinity;
  const expiryMs = keyspace.expiryMs(h);
  const ownMs = expiryMs === NO_EXPIRY ? Infinity : expiryMs;
  if (!isDatedHash(keyspace, h)) return ownMs;
  // A hash only tells whether a field has run out by a given time.
  const soonMs = Date.now() + FIELDS_AHEAD_MS;
  return keyspace.hasRunOut(h, soonMs) ? 0 : Math.min(ownMs, soonMs);
}
