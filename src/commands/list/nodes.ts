// Nodes of a list in RDB (quicklist2): each is a listpack, or one plain element.
import type { ByteSpan } from '../../store/keyspace/types.ts';
import { hasAmbiguousEntry, isAmbiguous } from '../../store/memory/ambiguous-entries.ts';
import { Listpack, writeEmptyListpack } from '../../store/memory/listpack.ts';

export const PLAIN = 1;
export const PACKED = 2;

export interface ListNode extends ByteSpan {
  readonly form: typeof PLAIN | typeof PACKED;
}

export const packedNode = ({ bytes, start, totalBytes }: Listpack): ListNode => ({
  form: PACKED,
  bytes,
  start,
  end: start + totalBytes,
});

/** Returns a block as nodes that every server reads: an ambiguous entry becomes a plain node. */
export function portableNodes(block: Listpack): readonly ListNode[] {
  if (!hasAmbiguousEntry(block)) return [packedNode(block)];
  const nodes: Array<ListNode | Listpack> = [];
  for (let p = block.first(); p !== 0; p = block.next(p)) {
    block.read(p);
    const { valueBytes: bytes, valueStart: start, valueEnd: end } = block;
    if (isAmbiguous(block, p)) nodes.push({ form: PLAIN, bytes, start, end });
    else {
      if (!(nodes.at(-1) instanceof Listpack)) nodes.push(emptyListpack(block.totalBytes));
      (nodes.at(-1) as Listpack).append(bytes, start, end);
    }
  }
  return nodes.map((node) => (node instanceof Listpack ? packedNode(node) : node));
}

function emptyListpack(room: number): Listpack {
  const list = new Listpack();
  list.open(new Uint8Array(room), 0, room);
  writeEmptyListpack(list.bytes, 0);
  return list;
}
