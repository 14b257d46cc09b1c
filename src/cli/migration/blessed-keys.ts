// Redis 8.12 protects keys from eviction by BLESS. Holdfast has no such mark, so an import copies these keys as ordinary
// ones, and warns. The mark is an opcode in a dump and a command in a stream; a payload of DUMP lacks it, so an import
// by SCAN relies on INFO.

/** Takes a command's name in lower case. */
export const isBless = (name: string): boolean => name === 'bless';

/** Takes the fields of INFO STATS. */
export const countsBlessedKeys = (info: ReadonlyMap<string, string>): boolean => Number(info.get('blessed_keys')) > 0;

export const BLESS_WARNING =
  'the source protects keys from eviction by BLESS. Holdfast ignores that mark, so a maxmemory-policy that evicts ' +
  'may delete these keys too';

/** Returns a function that prints the warning at its first call. */
export function blessWarner(says: (line: string) => void): () => void {
  let hasWarned = false;
  return () => {
    if (!hasWarned) says(`warning: ${BLESS_WARNING}`);
    hasWarned = true;
  };
}
