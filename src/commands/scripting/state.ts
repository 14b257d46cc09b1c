// Scripts and functions that the machine knows; src/commands/scripting runs them.
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from '../machine-part.ts';
import type { CommandTable } from '../table.ts';
import { FunctionLibraries, type FunctionLibrary } from './function-libraries.ts';
import { KnownScripts, type ScriptRecord } from './known-scripts.ts';
import type { CallStats } from './tries.ts';

export class Scripting implements MachinePart {
  readonly table: CommandTable;
  /** Undefined without clients. */
  stats: CallStats | undefined = undefined;
  readonly scripts = new KnownScripts();
  readonly libraries = new FunctionLibraries();

  constructor(table: CommandTable) {
    this.table = table;
  }

  get digestText(): string {
    return this.scripts.text + this.libraries.text;
  }

  /** Saves the sources in base64. */
  save(): SavedParts {
    const saved = (records: readonly Sourced[]): Sourced[] | undefined =>
      records.length === 0 ? undefined : records.map((record) => recoded(record, 'latin1', 'base64'));
    return { fields: { scripts: saved(this.scripts.records), libraries: saved(this.libraries.records) } };
  }

  load({ fields }: PartSource): void {
    const { scripts = [], libraries = [] } = fields as { scripts?: ScriptRecord[]; libraries?: FunctionLibrary[] };
    if (!scripts.every(isSourced) || !libraries.every(isLibrary)) throw sidecarError('its list of scripts is damaged');
    this.scripts.restore(scripts.map((script) => recoded(script, 'base64', 'latin1')));
    this.libraries.restore(libraries.map((library) => recoded(library, 'base64', 'latin1')));
  }
}

type Sourced = Pick<ScriptRecord, 'sha' | 'source'>;

const recoded = <T extends Sourced>(record: T, from: BufferEncoding, to: BufferEncoding): T => ({
  ...record,
  source: Buffer.from(record.source, from).toString(to),
});

const isSourced = ({ sha, source }: Sourced): boolean => typeof sha === 'string' && typeof source === 'string';

const isLibrary = (library: FunctionLibrary): boolean =>
  isSourced(library) &&
  typeof library.name === 'string' &&
  Array.isArray(library.functions) &&
  library.functions.length > 0;
