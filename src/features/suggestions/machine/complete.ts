// Finds the best suggestions for a prefix, with the scores that Redis gives them.
import { exponential } from '../../../base/exponential.ts';
import { Steps } from '../../../commands/common/visits.ts';
import type { Handle } from '../../../store/keyspace/types.ts';
import { charactersOf, folded } from './characters.ts';
import { type Dictionary, weightMaxOf } from './dictionary.ts';

/** Weight of the suggestion that is the folded prefix itself. */
const EXACT_WEIGHT = 0x8000_0000;
const TYPO_FACTOR = exponential(-2);

export interface Completion {
  readonly entry: Handle;
  readonly score: number;
}

/** Returns the characters that follow `head` in the texts of a tier. */
function charactersAfter(dictionary: Dictionary, tier: number, head: string): string[] {
  const found: string[] = [];
  for (let at = dictionary.seek(tier, `${head}\x01`); dictionary.isAt(at, tier, head);) {
    const character = charactersOf(dictionary.foldedTextOf(at.handle).slice(head.length, head.length + 4))[0]!;
    found.push(character);
    const last = character.charCodeAt(character.length - 1);
    if (last === 0xff) break;
    at = dictionary.seek(tier, head + character.slice(0, -1) + String.fromCharCode(last + 1));
  }
  return found;
}

/** Returns prefixes, in order, that cover the tier's texts within one typing error of `prefix`, each text once. */
function nearPrefixes(dictionary: Dictionary, tier: number, prefix: string): string[] {
  const near = [prefix];
  let head = '';
  for (const own of charactersOf(prefix)) {
    const tail = prefix.slice(head.length + own.length);
    near.push(head + tail);
    for (const other of tail === '' ? [] : charactersAfter(dictionary, tier, head))
      near.push(head + other + tail, head + other + own + tail);
    head += own;
  }
  const widest: string[] = [];
  for (const each of near.sort()) if (widest.length === 0 || !each.startsWith(widest.at(-1)!)) widest.push(each);
  return widest;
}

/** Returns up to `count` completions, the best first. Equal scores keep the order of the dictionary. */
export function complete(dictionary: Dictionary, given: string, count: number, isFuzzy: boolean): Completion[] {
  const prefix = folded(given);
  const best: Completion[] = [];
  /** Score that a further completion must exceed, once there are enough. */
  let bar: number | undefined;
  const trim = (): void => {
    dictionary.steps += best.length * Steps.lookup;
    best.sort((a, b) => b.score - a.score || 0).splice(count);
    bar = best[count - 1]?.score;
  };
  const offer = (entry: Handle, weight: number): void => {
    // Redis compares the characters of the text with the bytes of the prefix.
    const score = Math.fround(weight / Math.sqrt(1 + Math.abs(dictionary.charactersIn(entry) - given.length)));
    if ((bar === undefined || score > bar) && best.push({ entry, score }) >= 2 * count) trim();
  };
  const exact = dictionary.find(prefix);
  if (exact !== 0) offer(exact, EXACT_WEIGHT);
  for (const tier of dictionary.tiers()) {
    if (bar !== undefined && weightMaxOf(tier) <= bar) break;
    for (const head of isFuzzy ? nearPrefixes(dictionary, tier, prefix) : [prefix])
      for (const at = dictionary.seek(tier, head); dictionary.isAt(at, tier, head); at.next()) {
        const entry = at.handle;
        const factor = isFuzzy && !dictionary.startsWith(entry, prefix) ? TYPO_FACTOR : 1;
        if (entry !== exact) offer(entry, Math.fround(dictionary.weightOf(entry) * factor));
      }
    trim();
  }
  return best;
}
