// Finds the index that a command names, and turns the command into its question.
import { Errors } from '../../../commands/errors.ts';
import type { Definitions } from '../../../commands/definitions.ts';
import type { QuestionName } from '../machine/api.ts';
import { type Asker, checkRights, type IndexDefinition, indexNamed } from '../machine/catalog.ts';
import type { Schema } from '../machine/schema.ts';
import { SearchError, shown } from '../machine/arg-reader.ts';
import { aggregateQuestion } from './aggregate/run.ts';
import type { Cursors } from './cursors.ts';
import { hybridQuestion } from './hybrid/run.ts';
import type { Indexes } from './indexes.ts';
import type { Question } from './question.ts';
import { infoQuestion, searchQuestion } from './search.ts';
import { tagsQuestion } from './tag-values.ts';

/** Redis words a missing index differently for these than for other commands, and libraries look for both. */
const SEARCHES = ['ft.search', 'ft.aggregate', 'ft.hybrid'];

export type Readable = IndexDefinition & { readonly schema: Schema };

/** All functions throw a SearchError. */
export class Questions {
  readonly cursors: Cursors;
  readonly #indexes: Indexes;
  readonly #monotonicMs: () => number;

  constructor(indexes: Indexes, cursors: Cursors, monotonicMs: () => number) {
    this.#indexes = indexes;
    this.cursors = cursors;
    this.#monotonicMs = monotonicMs;
  }

  /** Returns the index that argument i names, if the user may read it. */
  indexAt(asker: Asker, definitions: Definitions, i: number): Readable {
    const name = asker.args.length(i) > 4096 ? '' : asker.args.latin1(i);
    let definition: IndexDefinition;
    try {
      definition = indexNamed(definitions, name);
    } catch (thrown) {
      const isSearch = SEARCHES.includes(asker.command!.name);
      throw isSearch && thrown instanceof SearchError ? new SearchError(`${name}: no such index`) : thrown;
    }
    const held = this.#indexes.get(definition.name);
    if (held === undefined) throw new SearchError(Errors.loading);
    const { failure, schema } = held;
    if (schema !== undefined) checkRights(asker, schema, 'reads');
    if (schema === undefined || failure !== undefined)
      throw new SearchError(`ERR the index ${shown(definition.name)} has failed on this node: ${failure!.reason}`);
    return { name: definition.name, text: definition.text, schema };
  }

  /** `args` begin behind the index. */
  of(name: QuestionName, index: Readable, args: readonly string[]): Question {
    const { schema } = index;
    switch (name) {
      case 'ft.search':
        return searchQuestion(args, schema);
      case 'ft.info':
        return infoQuestion(index.name, schema, this.cursors.of(index));
      case 'ft.aggregate':
        return aggregateQuestion(args, schema, this.cursors.of(index));
      case 'ft.hybrid':
        return hybridQuestion(args, schema, this.cursors.of(index), this.#monotonicMs);
      case 'ft.tagvals':
        return tagsQuestion(args, schema);
    }
  }
}
