// Options KEEPREF, DELREF and ACKED: what deleting an entry does about the groups that still refer to it.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import type { GroupForm } from './group-form.ts';
import { compareIds, copyId, type Id, ID_MAX, newId } from './ids.ts';
import { GROUP_LAST_ID, GROUP_PENDING, GROUP_WORDS, GROUPS } from './layout.ts';
import type { TrimFilter } from './streams.ts';
import { idText, streamsOf } from './values.ts';

/**
 * KEEPREF: the entry stays pending in its groups. DELREF: it is pending no more. ACKED: it is deleted only if every
 * group has read and acknowledged it.
 */
const POLICIES = ['KEEPREF', 'DELREF', 'ACKED'] as const;
export type Policy = (typeof POLICIES)[number];

export function policyAt(args: Args, i: number): Policy | undefined {
  for (const policy of POLICIES) if (args.is(i, policy)) return policy;
  return undefined;
}

/** Applies a policy to the stream at argument 1, within one change. No entry may become pending meanwhile. */
export class References implements TrimFilter {
  /** Number of pending entries that DELREF has removed. */
  removed = 0;
  readonly #context: CommandContext;
  readonly #policy: Policy;
  readonly #form: GroupForm;
  readonly #words: Uint32Array;
  readonly #root: number;
  readonly #groups = new BTreeCursor();
  readonly #entries = new BTreeCursor();
  /** Last id that all groups have read, for ACKED. */
  readonly #readByAll = ID_MAX.slice();
  /** Range of ids that no group has pending, without its end. It spares a search of every group for most entries. */
  readonly #freeFrom = newId();
  readonly #freeTo = newId();

  constructor(context: CommandContext, key: Handle, policy: Policy) {
    const streams = streamsOf(context.keyspace);
    const form = (this.#form = streams.form.groups);
    this.#context = context;
    this.#policy = policy;
    this.#words = streams.words(key);
    this.#root = streams.root(key);
    if (policy !== 'ACKED') return;
    const groups = this.#groups;
    context.visit(form.names.size(this.#words, this.#root + GROUPS) * Steps.element);
    for (form.names.seekRank(this.#words, this.#root + GROUPS, 0, groups); groups.valid; groups.next())
      lowerTo(this.#readByAll, form.words(groups.handle), form.at(groups.handle) + GROUP_LAST_ID);
  }

  keepsFrom(id: Id): boolean {
    return compareIds(id, 0, this.#readByAll, 0) > 0;
  }

  admits(id: Id): boolean {
    if (this.#policy === 'KEEPREF') return true;
    if (this.keepsFrom(id)) return false;
    if (compareIds(id, 0, this.#freeFrom, 0) >= 0 && compareIds(id, 0, this.#freeTo, 0) < 0) return true;
    const [form, groups, entries] = [this.#form, this.#groups, this.#entries];
    this.#freeFrom.set(id);
    this.#freeTo.set(ID_MAX);
    for (form.names.seekRank(this.#words, this.#root + GROUPS, 0, groups); groups.valid; groups.next()) {
      this.#context.visit(Steps.lookup);
      const group = groups.handle;
      form.pending.seek(form.words(group), form.at(group) + GROUP_PENDING, id, 0, false, entries);
      if (!entries.valid) continue;
      const entry = entries.handle;
      lowerTo(this.#freeTo, form.words(entry), form.at(entry));
      if (compareIds(id, 0, form.words(entry), form.at(entry)) !== 0) continue;
      if (this.#policy === 'ACKED') return false;
      this.#removePending(group, entry, id);
    }
    return true;
  }

  #removePending(group: Handle, entry: Handle, id: Id): void {
    const { args, effects } = this.#context;
    const { bytes, start, end } = this.#form.nameOf(group, GROUP_WORDS);
    this.#form.removePending(this.#words, this.#root, group, entry);
    this.removed++;
    this.#context.visit(2 * Steps.change);
    effects?.add(this.#context, ['XACK', args.view(1), bytes.subarray(start, end), idText(id, 0)]);
  }
}

function lowerTo(id: Id, words: Uint32Array, at: number): void {
  if (compareIds(words, at, id, 0) < 0) copyId(words, at, id, 0);
}
