// Scripts and functions that the machine knows; src/commands/scripting runs them.
import type { CommandSpec } from '../spec.ts';
import type { CommandTable } from '../table.ts';
import { FunctionLibraries, type FunctionLibrary } from './function-libraries.ts';
import { KnownScripts, type ScriptRecord } from './known-scripts.ts';

export interface ScriptingRecord {
  readonly scripts: readonly ScriptRecord[];
  readonly libraries: readonly FunctionLibrary[];
}

/** Counts for INFO what scripts did for this node's clients. */
export interface CallStats {
  /** rejected: the command did not run. */
  countCall(command: CommandSpec, outcome: 'done' | 'failed' | 'rejected'): void;
  /** Counts an error that a script got from a command and did not reply. */
  countError(text: string): void;
}

export class Scripting {
  readonly table: CommandTable;
  /** Undefined without clients. */
  stats: CallStats | undefined = undefined;
  readonly scripts = new KnownScripts();
  readonly libraries = new FunctionLibraries();

  constructor(table: CommandTable) {
    this.table = table;
  }

  get record(): ScriptingRecord {
    return { scripts: this.scripts.records, libraries: this.libraries.records };
  }

  restore({ scripts, libraries }: ScriptingRecord): void {
    this.scripts.restore(scripts);
    this.libraries.restore(libraries);
  }

  /** For the digest. */
  get text(): string {
    return this.scripts.text + this.libraries.text;
  }
}
