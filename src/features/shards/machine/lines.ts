// Lines of succession. Each shard's name has one: the ids of the clusters that have held the name, in order. Shards copy
// lines from each other, and a line only ever grows, so all come to agree without a coordinator.
//
// What must hold: a cluster loses its name only to a line that continues its own. Lines are copied only between related
// lists, so a trial restore and production never affect each other.

/** Stands in a line where the shard was removed. */
export const NOBODY = '';

export interface Line {
  readonly name: string;
  readonly ids: readonly string[];
}

/** A cluster that has, had or wants a shard's name. Its id alone may not be unique. */
export interface ShardId {
  readonly name: string;
  readonly id: string;
}

export const clusterKey = ({ name, id }: ShardId): string => `${name}@${id}`;

/** Returns the ids under which a store may have the cluster. A roster mostly adds the time at which it became a shard. */
export const storedIdsOf = ({ id }: ShardId): string[] => [...new Set([id, id.replace(/-[0-9a-z]+$/, '')])];

export const lineOf = (lines: readonly Line[], name: string): Line | undefined =>
  lines.find((line) => line.name === name);

/** Returns the id of the cluster that has the name, NOBODY after a removal, or undefined for an unknown name. */
export const holderOf = (lines: readonly Line[], name: string): string | undefined => lineOf(lines, name)?.ids.at(-1);

export const holdersOf = (lines: readonly Line[]): ShardId[] =>
  lines.map(({ name, ids }) => ({ name, id: ids.at(-1)! })).filter(({ id }) => id !== NOBODY);

const continues = (later: Line, earlier: Line): boolean => earlier.ids.every((id, i) => later.ids[i] === id);
const isEnded = ({ ids }: Line): boolean => ids.at(-1) === NOBODY;

/** A line that ends in a removal yields to any other, so an operator can end a dispute about a name. */
function supersedes(other: Line, own: Line | undefined): boolean {
  if (own === undefined) return true;
  if (continues(own, other)) return false;
  return continues(other, own) || (isEnded(own) && !isEnded(other));
}

/** Returns the lines of `others` that replace or add to `own`. */
export const newsIn = (others: readonly Line[], own: readonly Line[]): Line[] =>
  others.filter((line) => supersedes(line, lineOf(own, line.name)));

/** Returns the lines sorted by name, since the digest covers their order. */
export function merged(own: readonly Line[], others: readonly Line[]): Line[] {
  const news = newsIn(others, own);
  return [...own.filter(({ name }) => lineOf(news, name) === undefined), ...news].sort((a, b) =>
    a.name < b.name ? -1 : 1,
  );
}

/**
 * Returns false for the lists of two different sets of shards: they have names in common, and each of those began with
 * another cluster. Lists without a common name are related, as those of shards that meet for the first time.
 */
export function areRelated(own: readonly Line[], others: readonly Line[]): boolean {
  const common = own.filter(({ name }) => lineOf(others, name) !== undefined);
  return common.length === 0 || common.some(({ name, ids }) => lineOf(others, name)!.ids[0] === ids[0]);
}

/** Returns a name on which the two lists do not agree yet. */
export function disputedName(own: readonly Line[], others: readonly Line[]): string | undefined {
  const textOf = (line: Line | undefined): string | undefined => line && (isEnded(line) ? NOBODY : line.ids.join());
  return [...own, ...others].find(({ name }) => textOf(lineOf(own, name)) !== textOf(lineOf(others, name)))?.name;
}
