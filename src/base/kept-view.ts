// Keeps a DataView of the buffer that was last copied from, which is mostly the log entry being applied.

/** Largest source whose view is kept. A kept view holds its source in memory until another source is copied. */
const VIEWED_BYTES_MAX = 2 ** 20;

let viewed: Uint8Array = new Uint8Array(0);
let view: DataView = new DataView(viewed.buffer);

/**
 * Returns a view that reads a word at any offset in one instruction, or undefined for a source too large to keep.
 * Making a view costs more than a short copy, and most copies have the same source as the last one.
 */
export function viewOf(source: Uint8Array): DataView | undefined {
  if (source === viewed) return view;
  if (source.length > VIEWED_BYTES_MAX) return undefined;
  viewed = source;
  view = new DataView(source.buffer, source.byteOffset, source.length);
  return view;
}
