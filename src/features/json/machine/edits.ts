// Changes of a document at the matches of a path, for all writes. They go to the call's draft, and `save` stores that.
import { spanAt } from '../../../commands/arguments.ts';
import type { Handle } from '../../../store/keyspace/types.ts';
import type { Call } from './call.ts';
import { JsonError, JsonErrors } from './errors.ts';
import { findMember } from './members.ts';
import { Ticks } from './meter.ts';
import { DEPTH_MAX, endOf, Kind, kindAt, textAt, type Value } from './packed.ts';
import type { Path } from './path.ts';

/** Stores a document under the key at argument `i`, whose handle is `key`, or 0 if it is missing. */
export function store({ context, documents }: Call, i: number, key: Handle, packed: Uint8Array): void {
  if (key === 0) documents.create(context.db, spanAt(context.args, i), packed);
  else documents.replace(context.db, key, packed);
  context.dirty++;
}

/** Pays for `store`, which digests the old document and the new one. */
export function payForStore({ context, meter }: Call, key: Handle, packed: Uint8Array): void {
  meter.spend(((key === 0 ? 0 : context.keyspace.packedLength(key)!) + packed.length) * meter.prices.digested);
}

/** Stores the draft under the first key, if it has changed. */
export function save(call: Call, key: Handle): void {
  if (!call.draft.isChanged) return;
  const packed = call.draft.close();
  payForStore(call, key, packed);
  store(call, 1, key, packed);
}

/** Throws if the given values would lie too deep in the container at this entry. */
export function checkDepth({ depth, matches, meter }: Call, container: number): void {
  if (depth === 0) return;
  const level = matches.levelOf(container);
  meter.spend(level * Ticks.text);
  if (level + depth > DEPTH_MAX) throw new JsonError(JsonErrors.tooDeep);
}

/** Calls `edit` once for each matched value, the last first. Returns its results in the order of the matches. */
export function editEach(
  { matches, draft }: Call,
  edit: (bytes: Uint8Array, at: number, entry: number) => number,
): Float64Array {
  const results = new Float64Array(matches.count);
  let [last, result] = [-1, NaN];
  for (const entry of matches.byPosition().reverse()) {
    const at = matches.at(entry);
    if (at !== last) result = edit(draft.reveal(at), at, entry);
    last = at;
    results[entry - matches.first] = result;
  }
  return results;
}

/** Returns the matches that lie in no other, the last first. The draft must be unchanged. */
export function outermost({ matches, draft }: Call): Int32Array {
  const bytes = draft.reveal(0);
  let end = 0;
  const isOutside = (entry: number): boolean => {
    if (matches.at(entry) < end) return false;
    end = endOf(bytes, matches.at(entry));
    return true;
  };
  const entries = matches.byPosition();
  let count = 0;
  for (const entry of entries) if (isOutside(entry)) entries[count++] = entry;
  return entries.subarray(0, count).reverse();
}

/** Returns the new value in place of an old one, or of none; null removes it, and undefined leaves it. */
export type Replacement = (old: Value | undefined) => Uint8Array | null | undefined;

/** Returns whether a write adds the path's last name to the objects that lack it. */
export function addsMember({ segments }: Path): boolean {
  const last = segments.at(-1);
  return last?.kind === 'members' && last.names.length === 1 && segments.at(-2)?.kind !== 'descend';
}

/** Replaces the values at a path in the draft. A path that ends in a name also adds that member to objects. */
export function put(call: Call, document: Value, path: Path, replacement: Replacement): void {
  const { draft, matches, meter } = call;
  const { segments } = path;
  const last = segments.at(-1);
  const copy = draft.open(document, meter);
  if (last?.kind === 'members' && addsMember(path)) {
    matches.find(copy, path, meter, segments.length - 1);
    const name = path.constants.subarray(last.names[0], endOf(path.constants, last.names[0]!));
    const objects = editEach(call, (bytes, at, entry) =>
      kindAt(bytes, at) === Kind.object ? putMember(call, entry, name, replacement) : 0,
    );
    if (!objects.includes(1)) throw new JsonError(JsonErrors.noPath);
    return;
  }
  matches.find(copy, path, meter);
  if (matches.count === 0 && last?.kind === 'elements') throw new JsonError(JsonErrors.outOfBounds);
  for (const entry of outermost(call)) {
    const value = replacement({ bytes: draft.reveal(matches.at(entry)), at: matches.at(entry) });
    if (value === undefined) continue;
    checkDepth(call, matches.parentOf(entry));
    // Only members can be absent.
    if (value === null && matches.itemAt(entry) !== matches.at(entry)) draft.remove(matches, entry);
    else draft.replace(matches, entry, value ?? Uint8Array.of(Kind.null));
  }
}

const isUtf8 = (bytes: Buffer): boolean => Buffer.from(bytes.toString()).equals(bytes);

function putMember(call: Call, entry: number, name: Uint8Array, replacement: Replacement): 1 {
  const { draft, matches, meter } = call;
  const object = matches.at(entry);
  const bytes = draft.reveal(object);
  meter.spend(4 * Ticks.value + name.length * Ticks.text);
  const member = findMember(bytes, object, name, 0, meter);
  const old = member < 0 ? undefined : { bytes, at: endOf(bytes, member) };
  const value = replacement(old);
  if (value === undefined || (value === null && old === undefined)) return 1;
  if (old === undefined && !isUtf8(Buffer.from(name.subarray(textAt(name, 0)))))
    throw new JsonError('SYNTAXERR The name of a new member must be UTF-8');
  checkDepth(call, entry);
  const end = endOf(bytes, old?.at ?? object);
  if (value === null) draft.splice(matches, entry, member, end, name.subarray(0, 0), -1);
  else if (old !== undefined) draft.splice(matches, entry, old.at, end, value, 0);
  else draft.splice(matches, entry, end, end, Buffer.concat([name, value]), 1);
  return 1;
}
