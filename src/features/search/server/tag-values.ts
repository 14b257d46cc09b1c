// FT.TAGVALS as a question. It goes through a field's vocabulary, so its time grows with the tags, not the documents.
import { replyLatin1 } from '../../../commands/common/reply-forms.ts';
import type { Schema } from '../machine/schema.ts';
import { SearchError, shown } from '../machine/arg-reader.ts';
import { FREQUENCY_BITS, WINDOW_SHIFT } from './index/posting-lists.ts';
import type { TermField } from './index/term-field.ts';
import { TERM_BYTES_MAX } from './index/text.ts';
import type { Term } from './index/vocabulary.ts';
import { ready, type Work } from './pace.ts';
import { asJson } from './packing.ts';
import { compare } from './query/ranking.ts';
import { type Inquiry, itemsOf, type Part, type Question, type Site } from './question.ts';
import { TIMEOUT_MS_DEFAULT } from './request.ts';
import { sorted } from './sorted.ts';

const TAG_BYTES = 64;

class Tags implements Inquiry<Part<string>> {
  readonly #site: Site;
  readonly #field: TermField;
  readonly #found = new Set<string>();
  /** Tags that documents have got or lost since they were looked at. */
  readonly #changed = new Set<string>();
  #hasBegun = false;

  constructor(site: Site, field: TermField) {
    this.#site = site;
    this.#field = field;
  }

  readonly #watcher = (term: Term): void => void this.#changed.add(this.#field.vocabulary.textOf(term));

  isCurrent(): boolean {
    return this.#hasBegun && this.#changed.size === 0;
  }

  *refresh(): Work {
    const { vocabulary } = this.#field;
    vocabulary.postingWatchers.add(this.#watcher);
    for (let term = this.#hasBegun ? 0 : vocabulary.from(''); term !== 0;) {
      const tag = vocabulary.textOf(term);
      yield* this.#lookAt(tag);
      term = vocabulary.from(`${tag}\0`);
    }
    this.#hasBegun = true;
    for (const tag of this.#changed) yield* this.#lookAt(tag);
  }

  *#lookAt(tag: string): Work {
    const { hold, pace } = this.#site;
    if (pace.spend(100)) yield;
    this.#changed.delete(tag);
    if (this.#found.delete(tag)) hold(-TAG_BYTES - tag.length);
    if (!(yield* this.#isServed(tag))) return;
    this.#found.add(tag);
    hold(TAG_BYTES + tag.length);
  }

  /** Returns whether a document in an open slot has the tag. The answer may be wrong if the tag is in `#changed`. */
  *#isServed(tag: string): Work<boolean> {
    const { index, pace, serves } = this.#site;
    const { postings, vocabulary } = this.#field;
    const [term] = vocabulary.find(tag);
    if (term === undefined || serves === undefined) return term !== undefined;
    for (let window = 0; !this.#changed.has(tag) && (window = postings.seek(term, window)) >= 0; window++) {
      const { from, to, words } = postings;
      for (let at = from; at < to; at++)
        if (serves(index.keys.spanOf((window << WINDOW_SHIFT) + (words[at]! >>> FREQUENCY_BITS)))) return true;
      if (pace.spend(10 * (to - from))) yield;
    }
    return false;
  }

  end(): Work<Part<string>> {
    this.close();
    return ready({ total: 0, items: [...this.#found] });
  }

  close(): void {
    this.#field.vocabulary.postingWatchers.delete(this.#watcher);
  }
}

/** Throws a SearchError. */
export function tagsQuestion([name = '']: readonly string[], schema: Schema): Question<string> {
  const field = schema.fields.find((each) => each.name === name);
  if (field?.type !== 'TAG')
    throw new SearchError(`ERR ${field === undefined ? 'No such field' : 'Not a tag field'} ${shown(name)}`);
  return {
    timeoutMs: TIMEOUT_MS_DEFAULT,
    packing: asJson(),
    inquire: (site) => new Tags(site, site.index.fields.get(name) as TermField),
    *answer(parts, { pace }) {
      // The term of a longer tag ends in a hash. Redis lists its beginning alone.
      const cut = itemsOf(parts).map((tag) => tag.slice(0, TERM_BYTES_MAX));
      const tags = (yield* sorted(cut, compare, pace)).filter((tag, i, all) => i === 0 || tag !== all[i - 1]);
      return (reply) => {
        reply.set(tags.length);
        for (const tag of tags) replyLatin1(reply, tag);
      };
    },
  };
}
