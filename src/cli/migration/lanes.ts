// Opens the target of a live import: a lane to its one cluster, or to each shard. A lane applies transactions exactly
// once, and stores the import's position with each.
import { createHash, randomBytes } from 'node:crypto';
import { OperationalError } from '../../base/errors.ts';
import { KiB } from '../../base/limits.ts';
import type { SlotSet } from '../../base/slot-set.ts';
import { errorOf, RespClient, type Arg } from '../../client/resp-client.ts';
import { slotOfName } from '../../commands/cluster/slots.ts';
import { IMPORT_KEY } from '../../commands/keys/import-key.ts';
import { commandFrame } from '../../resp/frame.ts';
import { databasesOf, infoOf, keysOf } from '../live-server.ts';
import { clientAddresses } from '../members-command.ts';
import { ExactlyOnce, printed } from './exactly-once.ts';
import type { Layout, SlotOwner } from './layout.ts';
import { isGoneAlready } from './libraries.ts';
import { allOrFirstError } from './live-copy.ts';

/** Size from which a transaction with whole keys gets no more commands. */
const LOAD_BYTES = 256 * KiB;
const LOAD_COMMANDS = 1024;
const ANSWER_MS_MAX = 30_000;

/** Commands by which --flush empties a lane. */
export const FLUSH: readonly Uint8Array[] = [commandFrame(['FLUSHALL']), commandFrame(['FUNCTION', 'FLUSH'])];

export interface LaneOptions {
  readonly source: Layout;
  readonly target: Layout;
  /** Deletes the data unless an import can be resumed. */
  readonly flushes: boolean;
  readonly waits: (reason: string) => void;
}

export interface Lane {
  readonly slots: SlotSet;
  readonly cluster: Pick<ExactlyOnce, 'apply' | 'ask' | 'close' | 'ownKeys' | 'position' | 'read' | 'sizes'>;
}

export const newRun = (): string => randomBytes(8).toString('hex');
export const isPlain = ({ source, target }: Pick<LaneOptions, 'source' | 'target'>): boolean =>
  source.kind === 'one' && target.kind === 'one';

/** Returns ImportPosition.layout. */
export function layoutDigest(options: LaneOptions): string {
  const { source, target } = options;
  if (isPlain(options)) return '';
  return createHash('sha256').update(`${source.signature};${target.signature}`).digest('hex').slice(0, 16);
}

/** Returns a key for the position that lies in these slots. */
function positionKey(slots: SlotSet): string {
  for (let tag = 0; ; tag++) if (slots.has(slotOfName(String(tag)))) return `${IMPORT_KEY}:{${tag}}`;
}

export async function openLanes(options: LaneOptions): Promise<{ lanes: readonly Lane[]; databases: number }> {
  const lanes = await Promise.all(
    options.target.parts.map((part) =>
      RespClient.during(part.address, ANSWER_MS_MAX, (client) => openLane(client, part, options)),
    ),
  );
  return { lanes, databases: lanes[0]!.databases };
}

async function openLane(
  client: RespClient,
  { address, slots }: SlotOwner,
  options: LaneOptions,
): Promise<Lane & { databases: number }> {
  const info = await infoOf(client, 'cluster');
  const databases = info.get('cluster_enabled') === '1' ? 1 : await databasesOf(client);
  const key = isPlain(options) ? IMPORT_KEY : positionKey(slots);
  const cluster = await ExactlyOnce.open(await clientAddresses(address, client), key, options);
  const there = await keysOf(client);
  if (cluster.position !== undefined || options.flushes || there.size === 0) return { slots, cluster, databases };
  cluster.close();
  const where = [...there].map(([db, keys]) => `${keys} keys in database ${db}`).join(', ');
  throw new OperationalError(
    'CONFIG',
    `${client.address} is not empty (${where}), and there is no import to resume; --flush deletes its data first`,
  );
}

/** Sends a command of FUNCTION to every lane. */
export async function changeLibraries(lanes: readonly Lane[], args: readonly Arg[], target: Layout): Promise<void> {
  for (const reply of await allOrFirstError(lanes.map(({ cluster }) => cluster.ask(args)))) {
    const error = errorOf(reply);
    if (error !== undefined && !isGoneAlready(error))
      throw new OperationalError('PEER', `${target.name} answered ${printed(commandFrame(args))} with: ${error}`);
  }
}

/** Commands of one transaction, with a SELECT before each change of database. */
export class Batch {
  #commands: Uint8Array[] = [];
  #bytes = 0;
  #db = 0;

  get isEmpty(): boolean {
    return this.#commands.length === 0;
  }

  get isFull(): boolean {
    return this.#bytes >= LOAD_BYTES || this.#commands.length >= LOAD_COMMANDS;
  }

  add(db: number, command: Uint8Array): void {
    if (db !== this.#db) this.#commands.push(commandFrame(['SELECT', db]));
    this.#db = db;
    this.#commands.push(command);
    this.#bytes += command.length;
  }

  take(): Uint8Array[] {
    const commands = this.#commands;
    this.#commands = [];
    this.#bytes = 0;
    this.#db = 0;
    return commands;
  }
}
