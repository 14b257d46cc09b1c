// Runs `holdfast changes`: prints the change stream as lines of JSON. With --follow it goes on at another node when one
// fails, from the position that it has reached, so no line is missed or repeated.
import { isUtf8 } from 'node:buffer';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { OperationalError } from '../../../base/errors.ts';
import { takeTarget } from '../../../cli/target.ts';
import { errorOf, parseAddress, type RespAddress, RespClient, textOf } from '../../../client/resp-client.ts';
import { isPassingError } from '../../../commands/errors.ts';
import { momentOf, takeFlag, takeOption } from '../../../platform/options.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';

const BLOCK_MS = 5000;
const SILENCE_MS = 3 * BLOCK_MS;
const RETRY_MS = 500;

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

const itemsOf = (value: RespValue | undefined): readonly RespValue[] => (value?.kind === 'array' ? value.items : []);

/** Bytes that are not UTF-8 become `{"base64": …}`. */
function jsonOf(value: RespValue): unknown {
  if (value.kind === 'null') return null;
  if (value.kind === 'integer') return Number(value.value);
  if (value.kind === 'array') return value.items.map(jsonOf);
  if (value.kind !== 'bulk') return textOf(value);
  const bytes = Buffer.from(value.bytes);
  return isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString('base64') };
}

function lineOf(change: RespValue, following: RespValue | undefined): string {
  const [position, timeMs, db, user, event, key, command, type, size, value] = itemsOf(change).map(jsonOf);
  const last = following === undefined || jsonOf(itemsOf(following)[0]!) !== position;
  const time = new Date(timeMs as number).toISOString();
  return `${JSON.stringify({ position, last, time, db, user, event, key, command, type, size, value })}\n`;
}

interface Order {
  readonly nodes: readonly RespAddress[];
  readonly from: string;
  readonly follows: boolean;
  /** Arguments of HOLDFAST CHANGES behind the position. */
  readonly options: readonly string[];
}

async function orderOf(args: string[]): Promise<Order> {
  const follows = takeFlag(args, 'follow');
  const from = takeOption(args, 'from') ?? (follows ? '$' : undefined);
  if (from === undefined) throw wrong('changes needs --from POSITION or TIME, or --follow for the changes from now on');
  const [match, db, others] = ['match', 'db', 'or'].map((name) => takeOption(args, name));
  const options = [
    ...(match === undefined ? [] : ['MATCH', match]),
    ...(db === undefined ? [] : ['DB', db]),
    ...(takeFlag(args, 'values') ? ['VALUES'] : []),
    ...(follows ? ['BLOCK', String(BLOCK_MS)] : []),
  ];
  const target = await takeTarget(args);
  if (target === undefined) throw wrong('changes needs --to HOST:PORT or --config FILE');
  if (args.length > 0) throw wrong(`changes does not take '${args.join(' ')}'`);
  const { user, password, passwordFrom, tls } = target;
  const login = { user, password, tls, ...(passwordFrom === undefined ? {} : { passwordFrom }) };
  const nodes = [target, ...(others?.split(',') ?? []).map((text) => ({ ...parseAddress(text, ''), ...login }))];
  return { nodes, from: String(momentOf(from) ?? from), follows, options };
}

export async function changesCommand(args: readonly string[]): Promise<void> {
  const { nodes, from, follows, options } = await orderOf([...args]);
  // The reader has ended, as `head` does. Other errors end the process before this (src/cli/main.ts).
  process.stdout.on('error', () => process.exit(0));
  let position = from;
  let hasBegun = false;
  /** Returns the error of the node, or undefined once all changes are printed. */
  const readAt = async (client: RespClient): Promise<string | undefined> => {
    client.limitSilence(SILENCE_MS);
    for (;;) {
      // The first call does not block, so that a failure can't come before `$` has become a position.
      const reply = await client.sendNow(['HOLDFAST', 'CHANGES', 'FROM', position, ...options.slice(0, blockAt())]);
      if (reply.kind !== 'array') return errorOf(reply) ?? 'UNBLOCKED by CLIENT UNBLOCK';
      const [next, found, more] = reply.items;
      const changes = itemsOf(found);
      const lines = changes.map((change, i) => lineOf(change, changes[i + 1])).join('');
      position = textOf(next!);
      if (!hasBegun && follows) process.stderr.write(`holdfast: reading the change stream at ${client.address}\n`);
      hasBegun = true;
      if (lines !== '' && !process.stdout.write(lines)) await once(process.stdout, 'drain');
      if (!follows && jsonOf(more!) === 0) return undefined;
    }
  };
  const blockAt = (): number => (follows && !hasBegun ? -2 : options.length);
  for (let tries = 0; ; tries++) {
    const mayRetry = (): boolean => (follows && hasBegun) || tries + 1 < nodes.length;
    let client: RespClient | undefined;
    let problem: string | undefined;
    try {
      client = await RespClient.connect(nodes[tries % nodes.length]!);
      problem = await readAt(client);
    } catch (thrown) {
      if (!(thrown instanceof OperationalError) || !mayRetry()) throw thrown;
      problem = `TRYAGAIN ${thrown.message}`;
    } finally {
      client?.close();
    }
    if (problem === undefined) return void process.stderr.write(`holdfast: go on with --from ${position}\n`);
    if (!isPassingError(problem, ['UNBLOCKED']) || !mayRetry()) throw new OperationalError('PEER', problem);
    process.stderr.write(`holdfast: ${problem}; going on from ${position}\n`);
    await pause(RETRY_MS);
  }
}
