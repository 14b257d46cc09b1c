// Runs `holdfast key show` and `holdfast key restore`: prints keys as they were at a past moment, or writes them back
// into the live database.
import { errorText, OperationalError } from '../base/errors.ts';
import { errorOf, type RespAddress, RespClient, textOf } from '../client/resp-client.ts';
import type { Machine } from '../engine/machine/machine.ts';
import { chooseStore } from '../node/store-options.ts';
import { bar, print, ProgressLine, timeText, warningsTo } from '../platform/terminal.ts';
import { argText } from './change-rows.ts';
import { type KeyOrder, keyOrderOf, wrong } from './key/key-order.ts';
import { PastKeys } from './key/past-keys.ts';
import { archiveEndText, pastState } from './key/past-state.ts';
import { isSentInParts, type Outcome, sendInParts, sendWhole } from './key/send-key.ts';
import { fieldsOf } from './members-command.ts';

const ANSWER_MS_MAX = 30_000;
/** Keys of a pattern that are named for each reason why they are left out. */
const NAMED_MAX = 10;

/** Reasons why a key is left out. */
const LEFT_OUT = {
  exists: 'exists now; --replace overwrites it, --as gives the old value another name',
  key: 'has expired since; --ttl S gives it a new TTL, --ttl 0 none',
  fields: 'has only fields that have expired since; key show prints them',
} as const;

const line = new ProgressLine();

function out(text: string): void {
  line.clear();
  print(text);
}

/** Leaves standard output to the values. */
function warn(text: string): void {
  line.clear();
  process.stderr.write(`${text}\n`);
}

export async function keyCommand(args: readonly string[]): Promise<void> {
  const order = await keyOrderOf(args, Date.now());
  try {
    const { machine, keys, names } = await findKeys(order);
    if (order.verb === 'show') show(order, machine, keys, names);
    else await restore(order, machine, keys, names);
  } finally {
    line.clear();
  }
}

async function findKeys(order: KeyOrder): Promise<{ machine: Machine; keys: PastKeys; names: Iterable<Uint8Array> }> {
  const { at, db, key } = order;
  const machine = await replay(order);
  const { keyspace } = machine;
  if (db >= keyspace.databases) throw wrong(`--db ${db}: the databases are 0 to ${keyspace.databases - 1}`);
  const keysOf = (number: number): PastKeys => new PastKeys(keyspace, number, at.kind === 'time' ? at.timeMs : 0);
  const keys = keysOf(db);
  if (order.isPattern) {
    const names = keys.matching(key, (done, total) => line.show(() => bar(done, total, 'keys')));
    return { machine, keys, names };
  }
  if (keys.find(key) !== 0) return { machine, keys, names: [key] };
  const others = Array.from({ length: keyspace.databases }, (_, i) => i).filter((i) => keysOf(i).find(key) !== 0);
  const advice =
    others.length > 0
      ? `it was in database ${others.join(', ')}: use --db`
      : 'holdfast log query --key shows when it changed';
  throw new OperationalError('CONFIG', `${argText(key)} did not exist ${placeText(order, machine)}; ${advice}`);
}

async function replay(order: KeyOrder): Promise<Machine> {
  const { at: target, bytesMax, ignoresCheckpoints, node, verb, waitMs } = order;
  const choice = await chooseStore(order.store);
  try {
    const liveIndex = node && (await checkNode(node, order, choice.clusterId));
    const { machine, isComplete } = await pastState(choice, {
      target,
      liveIndex,
      waitMs,
      bytesMax,
      ignoresCheckpoints,
      logger: warningsTo(warn),
      progress: (phase, done, total) =>
        line.show(() => bar(done, total, phase === 'waiting' ? 'waiting for the archive' : phase)),
    });
    if (isComplete) return machine;
    const text = `${archiveEndText(machine)}, before that moment, and may lack later writes`;
    if (verb === 'restore')
      throw new OperationalError(
        'SNAPSHOT',
        `${text}; check that a snapshotter writes to this store, or use --at ${machine.appliedIndex}`,
      );
    warn(`warning: ${text}`);
    return machine;
  } finally {
    choice.store.close();
  }
}

/**
 * Finds out before the replay what would make it vain. Returns the node's commit index, if it is of this cluster and
 * tells it.
 */
async function checkNode(node: RespAddress, order: KeyOrder, clusterId: string): Promise<number | undefined> {
  const { db, isPattern, key, rename, replaces, verb } = order;
  const check = async (client: RespClient): Promise<number | undefined> => {
    if (db !== 0) await client.ask('SELECT', db);
    // The read comes first: it makes a follower catch up.
    const asked = [client.send(['EXISTS', rename(key)]), client.send(['HOLDFAST', 'STATUS'])] as const;
    client.flush();
    const [exists, status] = await Promise.all(asked);
    const error = errorOf(exists);
    if (error !== undefined && !error.startsWith('NOPERM'))
      throw new OperationalError('PEER', `${client.address} answered EXISTS with: ${error}`);
    if (verb === 'restore' && !isPattern && !replaces && textOf(exists) === '1')
      throw new OperationalError('CONFIG', `${argText(rename(key))} ${LEFT_OUT.exists}`);
    const fields = new Map(Array.from(fieldsOf(status), ([name, value]) => [name, textOf(value)]));
    return fields.get('cluster') === clusterId ? Number(fields.get('commit-index')) : undefined;
  };
  try {
    return await RespClient.during(node, ANSWER_MS_MAX, check);
  } catch (thrown) {
    if (verb === 'restore') throw thrown;
    // The past can be shown while the cluster is down.
    warn(`warning: ${errorText(thrown)}`);
    return undefined;
  }
}

const placeText = ({ at, db }: KeyOrder, { appliedIndex, timeMs }: Machine): string =>
  `in database ${db} at ${timeText(at.kind === 'time' ? at.timeMs : timeMs)} (entry ${appliedIndex})`;

const keysText = (count: number): string => `${count} key${count === 1 ? '' : 's'}`;

function show(order: KeyOrder, machine: Machine, keys: PastKeys, names: Iterable<Uint8Array>): void {
  let count = 0;
  for (const name of names) {
    const h = keys.find(name);
    if (order.isRaw) {
      const bytes = keys.string(h);
      if (bytes === undefined)
        throw wrong(`--raw prints only strings and JSON documents, and this key was a ${keys.keyspace.typeName(h)}`);
      process.stdout.write(bytes);
      return;
    }
    count++;
    out(`${argText(name)}: ${keys.describe(h, Date.now())}`);
    let lines = 0;
    for (const text of keys.lines(h)) {
      if (lines++ < order.linesMax) out(`  ${text}`);
      else if (order.linesMax > 0) out('  ... (--limit N shows more)');
      if (lines > order.linesMax) break;
    }
  }
  out(`${keysText(count)} ${placeText(order, machine)}`);
}

async function restore(order: KeyOrder, machine: Machine, keys: PastKeys, names: Iterable<Uint8Array>): Promise<void> {
  const tally = new Tally(order);
  const client = await RespClient.connect(order.node!);
  try {
    if (order.db !== 0) await client.ask('SELECT', order.db);
    await sendKeys(client, order, keys, names, tally);
  } finally {
    client.close();
  }
  const { counts, error, expiredFields } = tally;
  const leftOut = counts.exists + counts.key + counts.fields;
  if (order.isPattern || counts.restored > 0)
    out(`${order.isDryRun ? 'would restore' : 'restored'} ${keysText(counts.restored)} ${placeText(order, machine)}`);
  if (order.isPattern && leftOut > 0)
    out(`left out ${keysText(leftOut)}: ${counts.exists} existing, ${leftOut - counts.exists} expired`);
  if (expiredFields > 0) out(`left out fields of hashes that have expired since: ${expiredFields}`);
  if (error !== undefined) throw error;
  if (counts.restored + leftOut === 0) throw new OperationalError('CONFIG', `no key matched ${argText(order.key)}`);
}

/** Stops at the first error. */
async function sendKeys(
  client: RespClient,
  { isDryRun, rename, replaces, ttlSeconds }: KeyOrder,
  keys: PastKeys,
  names: Iterable<Uint8Array>,
  tally: Tally,
): Promise<void> {
  const wouldSend = async (name: Uint8Array): Promise<Outcome> => {
    const reply = await client.send(['EXISTS', name]);
    const error = errorOf(reply);
    return error !== undefined ? { error } : textOf(reply) === '1' && !replaces ? 'exists' : 'restored';
  };
  // Settles once all keys that were sent are counted.
  let last = Promise.resolve();
  for (const old of names) {
    const revival = keys.revive(old, ttlSeconds, Date.now());
    if (typeof revival === 'string') {
      tally.add(old, revival);
      continue;
    }
    const key = { ...revival, keyspace: keys.keyspace, name: rename(old), replaces };
    const isLong = !isDryRun && isSentInParts(key);
    const sent = (share: number): void => line.show(() => bar(share, 1, `sending ${argText(key.name)}`));
    const outcome = isDryRun ? wouldSend(key.name) : isLong ? sendInParts(client, key, sent) : sendWhole(client, key);
    const before = last;
    last = outcome
      .catch((thrown: unknown) => ({ error: errorText(thrown) }))
      .then((one) => tally.add(key.name, one, key.expiredFields))
      .then(() => before);
    if (isLong || client.full) {
      client.flush();
      await last;
    }
    if (tally.error !== undefined) break;
  }
  client.flush();
  await last;
}

class Tally {
  readonly counts = { restored: 0, exists: 0, key: 0, fields: 0 };
  expiredFields = 0;
  error: OperationalError | undefined;
  readonly #order: KeyOrder;

  constructor(order: KeyOrder) {
    this.#order = order;
  }

  add(name: Uint8Array, outcome: Outcome | keyof typeof LEFT_OUT, expiredFields = 0): void {
    if (typeof outcome === 'object') {
      const advice = 'run the command again to continue';
      this.error ??= new OperationalError('PEER', `restoring ${argText(name)} failed: ${outcome.error}; ${advice}`);
      return;
    }
    const count = ++this.counts[outcome];
    if (outcome === 'restored') {
      this.expiredFields += expiredFields;
      return;
    }
    const text = `${argText(name)} ${LEFT_OUT[outcome]}`;
    if (!this.#order.isPattern) this.error = new OperationalError('CONFIG', text);
    else if (count <= NAMED_MAX) out(text);
  }
}
