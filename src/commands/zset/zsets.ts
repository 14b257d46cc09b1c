// Sorted sets of a keyspace, with the objects that read and change them.
import { assert, unreachable } from '../../base/assert.ts';
import { ByteRanges, SLICES_MAX } from '../../base/byte-ranges.ts';
import { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Old } from '../../old/old.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { KeyspaceContext } from '../../store/keyspace/keyspace-context.ts';
import { PackedValue } from '../../store/keyspace/packed.ts';
import { type ByteSpan, Encoding, encodingName, type Handle, ValueType } from '../../store/keyspace/types.ts';
import type { RdbForm, TypeValues, ValueDigest, ValueOutput } from '../../store/keyspace/value-type.ts';
import { hasAmbiguousEntry } from '../../store/memory/ambiguous-entries.ts';
import { ZsetDraft } from './draft.ts';
import { limitsOf, ZsetEditor } from './editor.ts';
import { ZsetTree } from './tree.ts';
import { ZsetView } from './view.ts';

/** RDB types. */
export const RdbZset = { ascii: 3, elements: 5, ziplist: 12, listpack: 17 } as const;

/** Returns settings under which a value of this RDB type is read in its own form. Only a tree keeps a score of −0. */
export function settingsKeepingForm(settings: ReplicatedSettings, rdbType: number | undefined): ReplicatedSettings {
  if (rdbType !== RdbZset.elements && rdbType !== RdbZset.listpack) return settings;
  const limit = rdbType === RdbZset.listpack ? Number.MAX_SAFE_INTEGER : 0;
  const limits = { 'zset-max-listpack-entries': limit, 'zset-max-listpack-value': limit };
  return Object.assign(new ReplicatedSettings(), settings, limits);
}

export class Zsets implements TypeValues {
  readonly partsOfElement = 2;
  readonly addedBy = 'ZADD';
  /** Shared view, for code that reads one set and finishes before other code reads. */
  readonly view: ZsetView;
  readonly editor: ZsetEditor;
  readonly draft: ZsetDraft;
  readonly #internals: KeyspaceContext;
  readonly #form: ZsetTree;
  readonly #packed: PackedValue;
  readonly #members = new ByteRanges();
  readonly #scores = new Float64Array(SLICES_MAX);

  constructor(internals: KeyspaceContext) {
    this.#internals = internals;
    this.#form = new ZsetTree(internals.memory, internals.hasher);
    internals.records.kinds.register(ValueType.zset, Encoding.skiplist, this.#form);
    this.#packed = new PackedValue(internals);
    this.view = this.newView();
    this.editor = new ZsetEditor(internals, this.#form);
    this.draft = new ZsetDraft(internals);
  }

  newView(): ZsetView {
    return new ZsetView(this.#internals, this.#form);
  }

  encodingName(h: Handle): string {
    return encodingName(this.#internals.records.encoding(h));
  }

  count(h: Handle): number {
    this.view.open(h);
    return this.view.size;
  }

  *elements(h: Handle, from = 0): Generator<ByteSpan, void, void> {
    const view = this.newView();
    view.open(h);
    for (view.seek(from); view.valid; view.next()) {
      const score = Buffer.from(exactText(view.score), 'latin1');
      yield { bytes: score, start: 0, end: score.length };
      view.load();
      yield { bytes: view.memberBytes, start: view.memberStart, end: view.memberEnd };
    }
  }

  digest(h: Handle, digest: ValueDigest): void {
    const { view } = this;
    view.open(h);
    for (view.seek(0); view.valid; view.next()) {
      const score = Buffer.from(digest.scoreText(view.score), 'latin1');
      view.load();
      digest.addPair(view.memberBytes, view.memberStart, view.memberEnd, score, 0, score.length);
    }
  }

  rdbType(h: Handle, form: RdbForm = 'stored'): number {
    if (this.#internals.records.encoding(h) !== Encoding.listpack) return RdbZset.elements;
    return form !== 'stored' && hasAmbiguousEntry(this.#packed.open(h)) ? RdbZset.elements : RdbZset.listpack;
  }

  write(h: Handle, at: number, output: ValueOutput, form?: RdbForm): number {
    const { records } = this.#internals;
    if (this.rdbType(h, form) === RdbZset.listpack) {
      records.locate(h);
      return output.stringFrom(at, records.valueBytes, records.valueAt, records.valueAt + records.length(h));
    }
    const { view } = this;
    view.open(h);
    if (at === 0) output.length(view.size);
    if (!view.isTree) return this.#writePackedMembers(at, output);
    const members = this.#members;
    for (let rank = at; rank < view.size;) {
      // A pinned value may give fewer members than the view has passed.
      view.seek(rank);
      // Members lie scattered in memory. Finding many at once lets their cache misses overlap.
      view.gather(members, this.#scores, SLICES_MAX, false);
      assert(members.count > 0, 'a tree has as many members as its root says');
      for (let i = 0; i < members.count; i++) {
        output.string(members.bytes[members.where[i]!]!, members.starts[i]!, members.ends[i]!);
        output.double(this.#scores[i]!);
        rank++;
        if (output.isFull) return rank;
      }
    }
    return 0;
  }

  /** Does what `write` does, for the members of the packed value in the view. */
  #writePackedMembers(at: number, output: ValueOutput): number {
    const { view } = this;
    let rank = at;
    for (view.seek(at); view.valid; view.next()) {
      view.load();
      output.string(view.memberBytes, view.memberStart, view.memberEnd);
      output.double(view.score);
      rank++;
      if (output.isFull) return rank;
    }
    return 0;
  }

  /** True if a member has the score −0. A listpack makes it 0, and ZADD begins a value as one. */
  hasMinusZero(h: Handle): boolean {
    const view = this.newView();
    view.open(h);
    if (!view.isTree) return false;
    for (view.seek(view.countBelowScore(0, false)); view.valid && view.score === 0; view.next())
      if (Object.is(view.score, -0)) return true;
    return false;
  }

  isEnlarged(): boolean {
    return false;
  }

  enlarge(): void {
    unreachable(undefined, 'a reader keeps both forms of a sorted set');
  }

  adopt(db: Database, key: ByteSpan, from: Zsets, h: Handle, settings: ReplicatedSettings, old: Old): void {
    const { editor } = this;
    const view = from.newView();
    view.open(h);
    editor.open(db, 0, key.bytes, key.start, key.end, limitsOf(settings));
    if (!old.restoreLosesMinusZeros) editor.keepMinusZeros();
    for (view.seek(0); view.valid; view.next()) {
      const { score } = view;
      view.load();
      editor.set(score, view.memberBytes, view.memberStart, view.memberEnd);
    }
    editor.close();
  }
}

/** Returns a text that ZADD parses to exactly this number. */
function exactText(score: number): string {
  if (score === Infinity) return '+inf';
  if (score === -Infinity) return '-inf';
  return Object.is(score, -0) ? '-0' : String(score);
}
