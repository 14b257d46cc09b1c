// Libraries of functions: machine state that only the log changes. A library has its source, which runs anew for each
// call, and the functions that it registered when loaded.
//
// What must hold: a function's name is in one library only, compared without case; a library has at least one function.
import { MiB } from '../../base/limits.ts';

/** Most bytes of all sources. */
export const LIBRARY_BYTES_MAX = 256 * MiB;

export interface LibraryFunction {
  readonly name: string;
  readonly description?: string;
  readonly flags: readonly string[];
}

export interface FunctionLibrary {
  readonly name: string;
  /** Bytes as latin1, with the first line. */
  readonly source: string;
  readonly sha: string;
  readonly functions: readonly LibraryFunction[];
}

export interface FoundFunction {
  readonly library: FunctionLibrary;
  readonly function: LibraryFunction;
}

export class FunctionLibraries implements Iterable<FunctionLibrary> {
  #libraries = new Map<string, FunctionLibrary>();
  #functions = new Map<string, FoundFunction>();
  #bytes = 0;

  [Symbol.iterator](): Iterator<FunctionLibrary> {
    return this.#libraries.values();
  }

  get size(): number {
    return this.#libraries.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get functionCount(): number {
    return this.#functions.size;
  }

  find(name: string): FunctionLibrary | undefined {
    return this.#libraries.get(name);
  }

  findFunction(name: string): FoundFunction | undefined {
    return this.#functions.get(name.toLowerCase());
  }

  /** Adds all libraries, or none and returns an error text. */
  add(libraries: readonly FunctionLibrary[], replaces: boolean): string | undefined {
    const next = new FunctionLibraries();
    const added = new Set(libraries.map(({ name }) => name));
    for (const library of this) {
      if (!added.has(library.name)) next.#put(library);
      else if (!replaces) return `ERR Library ${library.name} already exists`;
    }
    for (const library of libraries) {
      const taken = library.functions.find(({ name }) => next.findFunction(name) !== undefined);
      if (taken !== undefined) return `ERR Function ${taken.name} already exists`;
      next.#put(library);
    }
    if (next.#bytes > LIBRARY_BYTES_MAX)
      return `ERR the sources of all libraries together are longer than ${LIBRARY_BYTES_MAX / MiB} MiB`;
    this.#take(next);
    return undefined;
  }

  #put(library: FunctionLibrary): void {
    this.#libraries.set(library.name, library);
    this.#bytes += library.source.length;
    for (const each of library.functions) this.#functions.set(each.name.toLowerCase(), { library, function: each });
  }

  #take(other: FunctionLibraries): void {
    this.#libraries = other.#libraries;
    this.#functions = other.#functions;
    this.#bytes = other.#bytes;
  }

  delete(name: string): boolean {
    if (!this.#libraries.has(name)) return false;
    const next = new FunctionLibraries();
    for (const library of this) if (library.name !== name) next.#put(library);
    this.#take(next);
    return true;
  }

  clear(): void {
    this.#take(new FunctionLibraries());
  }

  get records(): readonly FunctionLibrary[] {
    return [...this];
  }

  restore(records: readonly FunctionLibrary[]): void {
    this.clear();
    for (const library of records) this.#put(library);
  }

  /** For the digest. */
  get text(): string {
    return this.records.map(({ name, sha }) => `library=${name},${sha};`).join('');
  }
}
