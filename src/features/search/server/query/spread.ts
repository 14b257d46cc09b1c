// Measures how far apart a document has the parts of a query. Redis's older scorers divide by that: the root of the sum of
// the squared least distances between each part and the next that the document has. Hot: indexes typed arrays directly.
import type { Index } from '../index/index.ts';
import type { Ordinal } from '../index/store.ts';
import type { TermField } from '../index/term-field.ts';
import type { Term } from '../index/vocabulary.ts';
import type { Work } from '../pace.ts';
import { addTo, type TermSets } from './term-sets.ts';
import type { Condition, Phrase } from './tree.ts';

/** Most tokens of a document that are read, and most positions that are noted, since this cannot pause. */
const TOKENS_MAX = 50_000;

/** Returns the operands of the outermost AND, OR or phrase. */
function partsOf(condition: Condition): readonly Condition[] {
  if (condition.kind === 'optional' || condition.kind === 'weighted') return partsOf(condition.part);
  if (condition.kind === 'phrase') return condition.patterns.map((pattern) => ({ ...condition, patterns: [pattern] }));
  return condition.kind === 'and' || condition.kind === 'or' ? condition.parts : [];
}

function gatherPhrases(condition: Condition, phrases: Phrase[]): Phrase[] {
  if (condition.kind === 'phrase') phrases.push(condition);
  else for (const part of partsOf(condition)) gatherPhrases(part, phrases);
  return phrases;
}

/** Both lists are in ascending order. */
function leastDistance(a: readonly number[], b: readonly number[]): number {
  let least = Infinity;
  for (let i = 0, k = 0; i < a.length && k < b.length;) {
    least = Math.min(least, Math.abs(a[i]! - b[k]!));
    if (a[i]! < b[k]!) i++;
    else k++;
  }
  return least;
}

/** Returns the function that gives a document's spread, a whole number from 1 on; undefined if that is always 1. */
export function* spreadFor(
  condition: Condition,
  index: Index,
  sets: TermSets,
): Work<((ordinal: Ordinal) => number) | undefined> {
  const { pace } = index.store;
  const parts = partsOf(condition)
    .map((part) => gatherPhrases(part, []))
    .filter(({ length }) => length > 0);
  if (parts.length < 2) return undefined;
  // Positions run on through the fields, in the order of the schema.
  const texts = new Map(
    index.schema.fields
      .filter(({ type }) => type === 'TEXT')
      .map(({ name }) => [
        name,
        { field: index.fields.get(name) as TermField, partsByTerm: new Map<Term, number[]>() },
      ]),
  );
  for (const [part, phrases] of parts.entries())
    for (const { fields, patterns } of phrases)
      for (const { name } of fields) {
        const { field, partsByTerm } = texts.get(name)!;
        sets.add(field, patterns).watcher = {
          added: (term) => addTo(partsByTerm, term, part),
          removed: (term) => void partsByTerm.delete(term),
        };
        if (pace.spend(50)) yield;
      }
  return (ordinal) => {
    const positionsByPart = new Map<number, number[]>();
    let [position, noted] = [0, 0];
    for (const { field, partsByTerm } of texts.values()) {
      const count = Math.min(field.openTerms(ordinal), TOKENS_MAX - position);
      for (let i = 0; i < count && noted < TOKENS_MAX; i++) {
        const found = partsByTerm.get(field.words[2 * field.unit + i]!);
        if (found === undefined) continue;
        for (const part of found) addTo(positionsByPart, part, position + i);
        noted += found.length;
      }
      position += count;
    }
    pace.spend(20 * texts.size + position + 10 * noted);
    const lists = [...positionsByPart].sort((a, b) => a[0] - b[0]);
    let squares = 0;
    for (let i = 1; i < lists.length; i++) {
      const distance = leastDistance(lists[i - 1]![1], lists[i]![1]);
      squares += distance * distance;
    }
    return Math.floor(Math.sqrt(squares)) || 1;
  };
}
