// Groups as commands use them: found by name, changed within one change of the stream (streams.ts).
import type { Database, Handle } from '../../store/keyspace/database.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { printed } from '../arguments.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import type { Arg } from '../effects/effects.ts';
import type { GroupForm } from './group-form.ts';
import {
  bigintAt,
  CONSUMER_WORDS,
  GROUP_LAST_ID,
  GROUP_READ,
  GROUP_WORDS,
  GROUPS,
  NEVER,
  setBigint,
} from './layout.ts';
import { type Streams } from './streams.ts';
import { idText, streamsOf, streamToWrite } from './values.ts';

/** Group that a command reads or changes. */
export class OpenGroup {
  readonly streams: Streams;
  readonly form: GroupForm;
  readonly key: Handle;
  readonly handle: Handle;
  /** Root of the stream. */
  readonly words: Uint32Array;
  readonly root: number;
  #isChanging = false;
  /** Consumer whose times the present change has set; 0: none. */
  #seen: Handle = 0;

  constructor(streams: Streams, key: Handle, handle: Handle) {
    this.streams = streams;
    this.form = streams.form.groups;
    this.key = key;
    this.handle = handle;
    this.words = streams.words(key);
    this.root = streams.root(key);
  }

  /** Numbers of the group (layout.ts). */
  get own(): Uint32Array {
    return this.form.words(this.handle);
  }

  get at(): number {
    return this.form.at(this.handle);
  }

  /** Begins a change of the stream, once. Call it only if something changes. */
  begin(db: Database): void {
    if (this.#isChanging) return;
    this.#isChanging = true;
    this.streams.begin(db, this.key);
  }

  /** Ends the change, if any. */
  end(context: CommandContext): void {
    if (!this.#isChanging) return;
    this.#isChanging = false;
    this.streams.endUnwatched(context.db, this.key);
    this.#propagateSeen(context);
  }

  /** States the times of the consumer that was seen. They come last, since a propagated XCLAIM sets them too. */
  #propagateSeen(context: CommandContext): void {
    const { form } = this;
    const consumer = this.#seen;
    this.#seen = 0;
    if (consumer === 0 || context.effects === undefined) return;
    const nameOf = (record: Handle, words: number): Uint8Array => {
      const { bytes, start, end } = form.nameOf(record, words);
      return bytes.subarray(start, end);
    };
    const names = [nameOf(this.handle, GROUP_WORDS), nameOf(consumer, CONSUMER_WORDS)];
    const times = [form.seenMsOf(consumer), form.activeMsOf(consumer)];
    context.effects.addBookkeeping(context, this.key, 'CONSUMER', [...names, ...times]);
  }

  /** Runs `change`, which sets the group's numbers, and updates the digest. */
  change(change: () => void): void {
    this.form.digestGroup(this.words, this.root, this.handle, -1);
    change();
    this.form.digestGroup(this.words, this.root, this.handle, 1);
  }

  /** Returns the consumer at argument `i`, or 0. */
  findConsumer({ args }: CommandContext, i: number): Handle {
    return this.form.findConsumer(this.handle, args.bytes, args.start(i), args.end(i));
  }

  /**
   * Returns the consumer at argument `i`, created if missing, and notes that it was seen. `isActive`: it gets an entry
   * that stays pending.
   */
  seenConsumer(context: CommandContext, i: number, isActive: boolean): Handle {
    const { args, nowMs, old } = context;
    let consumer = this.findConsumer(context, i);
    const activeMs =
      isActive || old.consumersLackActiveTime ? nowMs : consumer === 0 ? NEVER : this.form.activeMsOf(consumer);
    if (consumer === 0) {
      consumer = this.form.addConsumer(this.words, this.root, this.handle, args.bytes, args.start(i), args.end(i));
      context.dirty++;
      context.effects?.notify(context, this.key, 't', 'xgroup-createconsumer');
    }
    this.form.see(this.words, this.root, this.handle, consumer, nowMs, activeMs);
    return (this.#seen = consumer);
  }

  /**
   * Notes a consumer's attempt to read or claim, outside a change. As in Redis 7.2 and later, an
   * attempt creates the consumer and counts as seeing it even if it gets nothing.
   */
  noteAttempt(context: CommandContext, places: GroupPlaces): void {
    if (context.old.emptyAttemptIgnoresConsumer) return;
    const isKnown = this.findConsumer(context, places.consumer) !== 0;
    this.streams.begin(context.db, this.key);
    this.seenConsumer(context, places.consumer, false);
    if (isKnown) this.streams.endQuietly(context.db, this.key);
    else {
      this.streams.endUnwatched(context.db, this.key);
      propagateConsumer(context, places);
    }
    this.#propagateSeen(context);
  }
}

export function findGroup(
  { args, keyspace }: Pick<CommandContext, 'args' | 'keyspace'>,
  key: Handle,
  i: number,
): OpenGroup | undefined {
  const streams = streamsOf(keyspace);
  const group = streams.form.groups.findGroup(
    streams.words(key),
    streams.root(key),
    args.bytes,
    args.start(i),
    args.end(i),
  );
  return group === 0 ? undefined : new OpenGroup(streams, key, group);
}

/** Returns the group at arguments 1 and 2. Replies an error if there is none. */
export function groupToWrite(context: CommandContext, found = context.lookupWriteCounted(1)): OpenGroup | undefined {
  const key = streamToWrite(context, found);
  if (key === undefined) return undefined;
  const group = key === 0 ? undefined : findGroup(context, key, 2);
  if (group === undefined) context.reply.error(noKeyOrGroup(context, 1, 2));
  return group;
}

/** Error texts. `key` and `group`: positions of the names. */
export const noKeyOrGroup = ({ args }: CommandContext, key: number, group: number): string =>
  `NOGROUP No such key '${printed(args, key)}' or consumer group '${printed(args, group)}'`;
export const noSuchGroup = ({ args }: CommandContext, key: number, group: number): string =>
  `NOGROUP No such consumer group '${printed(args, group)}' for key name '${printed(args, key)}'`;

/** Positions of the names. */
export interface GroupPlaces {
  readonly key: number;
  readonly group: number;
  readonly consumer: number;
}

/** States a subcommand of XGROUP for the group. */
function propagateOfGroup(context: CommandContext, places: GroupPlaces, name: string, operands: readonly Arg[]): void {
  const { args, db, effects } = context;
  const key = db.find(args.bytes, args.start(places.key), args.end(places.key));
  effects?.addFor(context, key, ['XGROUP', name, args.view(places.key), args.view(places.group), ...operands]);
}

/** States that the consumer exists. */
export function propagateConsumer(context: CommandContext, places: GroupPlaces): void {
  if (context.effects !== undefined)
    propagateOfGroup(context, places, 'CREATECONSUMER', [context.args.view(places.consumer)]);
}

/** States the group's position, from which its lag follows. */
export function propagatePosition(context: CommandContext, { at, own }: OpenGroup, places: GroupPlaces): void {
  if (context.effects === undefined) return;
  const read = String(bigintAt(own, at + GROUP_READ));
  propagateOfGroup(context, places, 'SETID', [idText(own, at + GROUP_LAST_ID), 'ENTRIESREAD', read]);
}

/**
 * Lowers to `added` the count of each group of the stream at argument 1 that has read more, within a change. The new
 * counts are propagated, so another cluster's XSETID changes none.
 */
export function capEntriesRead(context: CommandContext, key: Handle, added: bigint): void {
  if (context.old.xsetidKeepsEntriesRead || context.isFromCluster) return;
  const { args, effects, keyspace } = context;
  const streams = streamsOf(keyspace);
  const form = streams.form.groups;
  const groups = new BTreeCursor();
  for (form.names.seekRank(streams.words(key), streams.root(key) + GROUPS, 0, groups); groups.valid; groups.next()) {
    context.visit(Steps.element);
    const group = new OpenGroup(streams, key, groups.handle);
    const { at, handle, own } = group;
    if (bigintAt(own, at + GROUP_READ) <= added) continue;
    context.visit(Steps.change);
    group.change(() => setBigint(own, at + GROUP_READ, added));
    const { bytes, start, end } = form.nameOf(handle, GROUP_WORDS);
    const position = [idText(own, at + GROUP_LAST_ID), 'ENTRIESREAD', String(added)];
    effects?.addFor(context, key, ['XGROUP', 'SETID', args.view(1), bytes.subarray(start, end), ...position]);
  }
}

/** States a pending entry as it is now. */
export function propagatePending(
  context: CommandContext,
  { at, form, own }: OpenGroup,
  places: GroupPlaces,
  entry: Handle,
): void {
  const { args } = context;
  context.effects?.add(context, [
    'XCLAIM',
    args.view(places.key),
    ...[args.view(places.group), args.view(places.consumer), 0, idText(form.words(entry), form.at(entry))],
    ...['TIME', form.timeOf(entry), 'RETRYCOUNT', String(form.countOf(entry))],
    ...['FORCE', 'JUSTID', 'LASTID', idText(own, at + GROUP_LAST_ID)],
  ]);
}
