// Sends rows, groups and tags between shards: nested arrays of values, as JSON in latin1. Values that JSON lacks are
// objects: {"number": text}, {"bigint": text}, and {} for none.
import { KiB } from '../../../base/limits.ts';
import type { Packing } from './question.ts';

type Packable = number | bigint | string | null | undefined | readonly Packable[];
type Packed = number | string | null | { readonly number?: string; readonly bigint?: string } | Packed[];

/** Length from which a text is closed. Each is parsed without a pause. */
const TEXT_BYTES = 32 * KiB;
/** Heap of an item beyond the length of its text. */
const ITEM_BYTES = 160;

function packed(value: Packable): Packed {
  if (value === undefined) return {};
  if (typeof value === 'bigint') return { bigint: String(value) };
  if (typeof value === 'number') return Number.isFinite(value) ? value : { number: String(value) };
  return typeof value === 'string' || value === null ? value : Array.from(value, packed);
}

function unpacked(value: Packed): Packable {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(unpacked);
  if (value.bigint !== undefined) return BigInt(value.bigint);
  return value.number === undefined ? undefined : Number(value.number);
}

export const asJson = <Item extends Packable>(): Packing<Item> => ({
  *pack(items, { pace }) {
    const texts: Uint8Array[] = [];
    let open = '';
    for (const [i, item] of items.entries()) {
      const text = JSON.stringify(packed(item));
      open += `${open === '' ? '[' : ','}${text}`;
      if (open.length >= TEXT_BYTES || i === items.length - 1) {
        texts.push(Buffer.from(`${open}]`, 'latin1'));
        open = '';
      }
      if (pace.spend(100 + text.length)) yield;
    }
    return texts;
  },
  *unpack(texts, { hold, pace }) {
    const items: Item[] = [];
    for (const text of texts) {
      const some = JSON.parse(text.toString('latin1')) as Packed[];
      hold(text.length + ITEM_BYTES * some.length);
      for (const item of some) items.push(unpacked(item) as Item);
      if (pace.spend(2 * text.length)) yield;
    }
    return items;
  },
});
