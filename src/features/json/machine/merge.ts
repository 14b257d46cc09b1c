// JSON Merge Patch (RFC 7396) on packed values, without recursion. Members keep their places, and new ones follow.
import type { ByteWriter } from '../../../base/byte-writer.ts';
import type { KeyedHash } from '../../../store/memory/hash.ts';
import { Members } from './members.ts';
import { type Meter, Ticks } from './meter.ts';
import { CONTAINER_HEAD_BYTES, endOf, Kind, kindAt, putContainer, setContainerHead, type Value } from './packed.ts';

const EMPTY_OBJECT = Uint8Array.of(Kind.object, 0, 0, 0, 0, 0, 0);

/** Object whose members are being gone through. */
interface Side {
  readonly bytes: Uint8Array;
  readonly members: Members;
  readonly end: number;
  next: number;
}

/** Appends the patched target to `out`. Without a target, that is the patch without its nulls. */
export function merge(target: Value | undefined, patch: Value, out: ByteWriter, hasher: KeyedHash, meter: Meter): void {
  const open: Array<{ readonly target: Side; readonly patch: Side; readonly at: number; count: number }> = [];
  const sideOf = ({ bytes, at }: Value): Side => ({
    bytes,
    members: new Members(bytes, at, hasher, meter),
    end: endOf(bytes, at),
    next: at + CONTAINER_HEAD_BYTES,
  });
  const copy = (bytes: Uint8Array, at: number): void => {
    meter.spend(4 * Ticks.value + (endOf(bytes, at) - at) * Ticks.text);
    out.put(bytes, at, endOf(bytes, at));
  };
  const begin = (old: Value | undefined, at: number): void => {
    if (kindAt(patch.bytes, at) !== Kind.object) return copy(patch.bytes, at);
    meter.spend(48 * Ticks.value);
    const object =
      old !== undefined && kindAt(old.bytes, old.at) === Kind.object ? old : { bytes: EMPTY_OBJECT, at: 0 };
    const sides = { target: sideOf(object), patch: sideOf({ bytes: patch.bytes, at }) };
    open.push({ ...sides, at: putContainer(out, Kind.object), count: 0 });
  };
  begin(target, patch.at);
  for (let top = open.at(-1); top !== undefined; top = open.at(-1)) {
    const isOld = top.target.next < top.target.end;
    const side = isOld ? top.target : top.patch;
    if (side.next === side.end) {
      setContainerHead(out.bytes, top.at, out.length, top.count);
      open.pop();
      continue;
    }
    const { bytes, next: name } = side;
    const value = endOf(bytes, name);
    side.next = endOf(bytes, value);
    if (!isOld && top.target.members.find(bytes, name) >= 0) continue;
    const patched = isOld ? top.patch.members.find(bytes, name) : name;
    if (patched >= 0 && kindAt(patch.bytes, endOf(patch.bytes, patched)) === Kind.null) continue;
    top.count++;
    copy(bytes, name);
    if (patched < 0) copy(bytes, value);
    else begin(isOld ? { bytes, at: value } : undefined, endOf(patch.bytes, patched));
  }
}
