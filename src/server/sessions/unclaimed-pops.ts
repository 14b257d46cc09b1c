// Puts elements back that a blocking pop has taken for a client that is gone. A wait ends only when its end is
// committed, so a pop can be applied after its client has left. And a process that dies leaves a commit round of pops
// unanswered: the next one on its directory knows from the apply marks which these are.
//
// The elements return by a script in a record of the node's own. Every machine version can apply that, and it passes
// the rights and the memory limit, as the elements were there a moment ago. Shards and standbys judge it as any write.
//
// What must hold: no element is doubled.
// - Only the node that has the connection puts elements back, and only when it applies the pop for the first time. It
//   diverts them from the reply, so the client never gets a byte of them.
// - The elements of a wake come here only once the machine has released it (src/server/pops/withheld-replies.ts).
// - A record is sent again only after an error which says that it was not applied.
import { must } from '../../base/assert.ts';
import { MiB } from '../../base/limits.ts';
import type { CommandContext, PutBackCommand } from '../../commands/context.ts';
import { elementsIn } from '../../commands/pops/elements.ts';
import { isKept } from '../../commands/pops/keeping.ts';
import type { KeptPop } from '../../commands/pops/saved.ts';
import type { Engine } from '../../engine/engine.ts';
import { RecordKind } from '../../engine/machine/record-codec.ts';
import { ORPHAN_AGE_MS_MAX, type Owner } from '../../engine/previous-process.ts';
import { commandFrame } from '../../resp/frame.ts';
import { GuardedReply } from '../../resp/guarded-reply.ts';
import { NullReply } from '../../resp/null-reply.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { ServerHost } from '../host.ts';
import { shownText } from '../info/auditor.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'engine' | 'log' | 'sessions'>;

/**
 * ARGV: the key's deadline before the pop, or -1; a PutBackCommand; its arguments. A key that still exists
 * keeps its own TTL, and a member that was added again keeps its new score.
 */
export const PUT_BACK_SCRIPT = `#!lua flags=allow-oom
local isNew = redis.call('EXISTS', KEYS[1]) == 0
if ARGV[2] == 'ZADD' then redis.call('ZADD', KEYS[1], 'NX', unpack(ARGV, 3))
else redis.call(ARGV[2], KEYS[1], unpack(ARGV, 3)) end
if isNew and ARGV[1] ~= '-1' then redis.call('PEXPIREAT', KEYS[1], ARGV[1]) end`;

/** Size at which a record takes no further element. */
const RECORD_ELEMENTS_MAX = 1000;
const RECORD_FULL_BYTES = 1 * MiB;
/** Errors of a record that was not applied, and may be later. */
const PASSING = /^(?:CLUSTERDOWN|MISCONF) /;

/** Record that puts elements back. */
interface PutBack {
  readonly db: number;
  readonly key: Uint8Array;
  readonly elements: number;
  readonly command: Uint8Array;
  /** True if the pop was for a client of the previous process. */
  readonly isOrphaned: boolean;
}

/** Reads the reply of a pop: the key, then each element, with its score if it has one. */
class PoppedElements extends NullReply {
  readonly #db: number;
  readonly #head: readonly [deadlineMs: number, by: PutBackCommand];
  readonly #records: PutBack[];
  readonly #isOrphaned: boolean;
  #key: Uint8Array | undefined;
  /** Elements that are in no record yet, each behind its score if it has one. */
  #elements: (Uint8Array | string)[][] = [];
  #bytes = 0;

  constructor(db: number, deadlineMs: number, by: PutBackCommand, isOrphaned: boolean, records: PutBack[]) {
    super();
    this.#db = db;
    this.#head = [deadlineMs, by];
    this.#isOrphaned = isOrphaned;
    this.#records = records;
  }

  override bulk(bytes: Uint8Array, start: number, end: number): void {
    const copy = Buffer.from(bytes.subarray(start, end));
    if (this.#key === undefined) this.#key = copy;
    else this.add([copy]);
  }

  /** Takes an element, behind its score if it has one. */
  add(element: (Uint8Array | string)[]): void {
    if (this.#elements.length >= RECORD_ELEMENTS_MAX || this.#bytes >= RECORD_FULL_BYTES) this.closeRecord();
    this.#elements.push(element);
    for (const arg of element) this.#bytes += arg.length;
  }

  override double(score: number): void {
    this.#elements.at(-1)!.unshift(String(score).replace('Infinity', 'inf'));
  }

  closeRecord(): void {
    const key = this.#key;
    const elements = this.#elements;
    if (key === undefined || elements.length === 0) return;
    this.#elements = [];
    this.#bytes = 0;
    const command = commandFrame(['EVAL', PUT_BACK_SCRIPT, 1, key, ...this.#head, ...elements.reverse().flat()]);
    this.#records.push({ db: this.#db, key, elements: elements.length, command, isOrphaned: this.#isOrphaned });
  }
}

/** Runs a pop that the machine keeps as if its connection had closed, so that src/server/pops returns its elements. */
function popForNobody(context: CommandContext, pop: () => void): void {
  const { reply, sessionId } = context;
  context.reply = new NullReply();
  context.sessionId = 0;
  try {
    pop();
  } finally {
    context.reply = reply;
    context.sessionId = sessionId;
  }
}

/** Returns the process for whose client a pop is being applied; undefined if that pop is not this node's concern. */
export function ownerOf({ logClock, sink }: Engine, { logTimeMs }: CommandContext): Owner | undefined {
  if (sink.isOrphaned) return logClock.nowMs() - logTimeMs > ORPHAN_AGE_MS_MAX ? 'stale process' : 'previous process';
  return sink.isForOwnClient ? 'this process' : undefined;
}

/**
 * Returns whether a client is gone, and then closes its connection. A client whose input has ended counts as gone,
 * since the node cannot tell whether it still reads. One that has sent further commands stays, or these would never run.
 */
export function dismissIfGone(session: SessionView | undefined): boolean {
  if (session === undefined || session.closing) return true;
  const hasLeft = session.inputHasEnded && !session.hasUnrunInput;
  if (!hasLeft && !session.socket.closing) return false;
  session.hangUp();
  return true;
}

export class UnclaimedPops {
  readonly #server: Host;
  /** Records to send, in the order of their pops. */
  readonly #due: PutBack[] = [];
  /** Records that are only reported. */
  readonly #late: PutBack[] = [];
  /** Records that were refused, to be sent again at the next tick. */
  readonly #refused: PutBack[] = [];
  /** Elements of the previous process that are back, and in no log line yet. */
  #returned = 0;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Runs a blocking pop inside apply, and keeps its elements if its client is this node's and has left. */
  run(context: CommandContext, key: Handle, by: PutBackCommand, pop: () => void): void {
    const { engine, sessions } = this.#server;
    const owner = ownerOf(engine, context);
    if (owner === undefined || !dismissIfGone(sessions.get(context.sessionId))) return pop();
    if (isKept(context, key)) return popForNobody(context, pop);
    const { db, keyspace, reply } = context;
    const popped = this.#receiver(db.number, keyspace.expiryMs(key), by, owner);
    const failed = (thrown: unknown): void =>
      this.#server.log.error({ error: String(thrown) }, 'popped elements cannot be kept, and are lost');
    context.reply = new GuardedReply(failed).guard(popped);
    try {
      pop();
    } finally {
      context.reply = reply;
    }
    try {
      popped.closeRecord();
    } catch (thrown) {
      failed(thrown);
    }
  }

  /** Puts back the elements of a wake that no client has got, and that the machine no longer keeps. */
  putBack({ blocks, by, db, deadlineMs, key }: KeptPop, owner: Owner): void {
    const popped = this.#receiver(db, deadlineMs, by, owner);
    popped.bulk(key, 0, key.length);
    for (const block of blocks)
      for (const element of must(elementsIn(block, by), 'a kept block has whole elements')) popped.add(element);
    popped.closeRecord();
  }

  #receiver(db: number, deadlineMs: number, by: PutBackCommand, owner: Owner): PoppedElements {
    const records = owner === 'stale process' ? this.#late : this.#due;
    return new PoppedElements(db, deadlineMs, by, owner !== 'this process', records);
  }

  /** Logs the records that are due. The last pop is undone first, which restores a list's order. Runs outside apply. */
  send(): void {
    for (let record = this.#due.pop(); record !== undefined; record = this.#due.pop()) this.#submit(record);
  }

  #submit(record: PutBack): void {
    const { command, db } = record;
    this.#server.engine.submitInternal(
      RecordKind.command,
      db,
      (builder) => builder.put(command, 0, command.length),
      (error) => {
        if (error === undefined) this.#returned += record.isOrphaned ? record.elements : 0;
        else if (PASSING.test(error)) this.#refused.push(record);
        else this.#report(record, error);
      },
    );
  }

  cron(): void {
    this.#reportReturned();
    for (const record of this.#late.splice(0)) this.#report(record, 'this node was down for more than ten minutes');
    for (const record of this.#refused.splice(0)) this.#submit(record);
  }

  stop(): void {
    this.#reportReturned();
    for (const records of [this.#due, this.#late, this.#refused])
      for (const record of records.splice(0)) this.#report(record, 'this node is stopping');
  }

  /** Logs one line a tick, since a restart may return an element for each of thousands of workers. */
  #reportReturned(): void {
    if (this.#returned === 0) return;
    this.#server.log.warn({ elements: this.#returned }, 'elements that were popped before this restart are back');
    this.#returned = 0;
  }

  #report({ db, elements, key }: PutBack, reason: string): void {
    this.#server.log.warn(
      { db, key: shownText(Buffer.from(key).toString('latin1')), elements, reason },
      'elements that were popped for a closed connection may be lost',
    );
  }
}
