// The original algorithm of machine version 1 for unions, intersections, differences and stored ranges: gather objects,
// sort them, and store them one by one. The current code must produce the same state, for logs that hold these
// commands. zset-results.test.ts compares the two.
import { zsetsOf } from '../../src/commands/zset/values.ts';
import type { Database } from '../../src/store/keyspace/database.ts';
import type { Keyspace } from '../../src/store/keyspace/keyspace.ts';

export interface Entry {
  readonly member: string;
  readonly score: number;
}

export interface ReferenceSource {
  readonly key: string;
  readonly weight: number;
}

export type Aggregate = 'sum' | 'min' | 'max';

const numberOr0 = (value: number): number => (Number.isNaN(value) ? 0 : value);

function combine(a: number, b: number, aggregate: Aggregate): number {
  if (aggregate === 'sum') return numberOr0(a + b);
  if (aggregate === 'min') return b < a ? b : a;
  return b > a ? b : a;
}

export class ZsetReference {
  readonly #keyspace: Keyspace;
  readonly #db: Database;
  readonly #limits: { entriesMax: number; valueBytesMax: number };

  constructor(keyspace: Keyspace, limits: { entriesMax: number; valueBytesMax: number }) {
    this.#keyspace = keyspace;
    this.#db = keyspace.database(0);
    this.#limits = limits;
  }

  entries(key: string): Entry[] {
    const view = zsetsOf(this.#keyspace).newView();
    view.open(this.#find(key));
    const entries: Entry[] = [];
    for (view.seek(0); view.valid; view.next()) {
      const { score } = view;
      view.load();
      entries.push({
        member: Buffer.from(view.memberBytes.slice(view.memberStart, view.memberEnd)).toString('latin1'),
        score,
      });
    }
    return entries;
  }

  compute(operation: 'union' | 'inter' | 'diff', sources: readonly ReferenceSource[], aggregate: Aggregate): Entry[] {
    const opened = sources.map(({ key, weight }) => ({ key, weight, entries: this.entries(key) }));
    if (operation !== 'diff') opened.sort((a, b) => a.entries.length - b.entries.length);
    const [first, ...rest] = opened;
    let result: Entry[] = [];
    if (operation === 'union') {
      const scores = new Map<string, number>();
      for (const { weight, entries } of opened) {
        for (const { member, score } of entries) {
          const value = numberOr0(score * weight);
          const old = scores.get(member);
          scores.set(member, old === undefined ? value : combine(old, value, aggregate));
        }
      }
      result = [...scores].map(([member, score]) => ({ member, score }));
    } else {
      const others = rest.map(({ key, weight, entries }) => ({
        key,
        weight,
        scores: new Map(entries.map(({ member, score }) => [member, score])),
      }));
      for (const { member, score } of first!.entries) {
        if (operation === 'diff') {
          if (!others.some(({ scores }) => scores.has(member))) result.push({ member, score });
          continue;
        }
        let value = numberOr0(score * first!.weight);
        if (!others.every(({ scores }) => scores.has(member))) continue;
        for (const { weight, scores } of others)
          value = combine(value, numberOr0(scores.get(member)! * weight), aggregate);
        result.push({ member, score: value });
      }
    }
    return result.sort((a, b) => (a.score !== b.score ? (a.score < b.score ? -1 : 1) : a.member < b.member ? -1 : 1));
  }

  /** Stores the entries. `asTree` is the encoding that the commands chose in advance. */
  store(key: string, entries: readonly Entry[], asTree: boolean): void {
    const name = Buffer.from(key);
    const old = this.#find(key);
    if (old !== 0) this.#db.remove(old);
    const { editor } = zsetsOf(this.#keyspace);
    editor.open(this.#db, 0, name, 0, name.length, this.#limits);
    if (asTree) editor.beginAsTree();
    for (const { member, score } of entries) {
      const bytes = Buffer.from(member, 'latin1');
      editor.find(bytes, 0, bytes.length);
      editor.set(score, bytes, 0, bytes.length);
    }
    editor.close();
  }

  isLarge(entries: readonly Entry[]): boolean {
    return (
      entries.length > this.#limits.entriesMax ||
      entries.some(({ member }) => member.length > this.#limits.valueBytesMax)
    );
  }

  #find(key: string): number {
    const name = Buffer.from(key);
    return this.#db.find(name, 0, name.length);
  }
}
