// Configuration files that are only in memory; paths as on POSIX.
import type { ConfigFiles } from '../../src/server/config/config-file.ts';
import type { Environment, Variables } from '../../src/server/config/environment.ts';

export class MemoryFiles implements ConfigFiles {
  readonly contents = new Map<string, string | Uint8Array>();
  failReplace: string | undefined;
  variables: Variables = {};
  hostName = 'localhost';

  constructor(contents: Readonly<Record<string, string | Uint8Array>> = {}) {
    for (const [path, text] of Object.entries(contents)) this.contents.set(path, text);
  }

  read(path: string): Uint8Array {
    const text = this.contents.get(path);
    if (text === undefined)
      throw Object.assign(new Error(`ENOENT: no such file or directory, open '${path}'`), { code: 'ENOENT' });
    return Buffer.from(text as string);
  }

  environment(): Environment {
    return this;
  }

  /** As text. */
  textOf(path: string): string {
    return Buffer.from(this.read(path)).toString('utf8');
  }

  replace(path: string, bytes: Uint8Array): void {
    if (this.failReplace !== undefined) throw new Error(this.failReplace);
    this.contents.set(path, bytes);
  }

  names(directory: string): readonly string[] {
    const inside = `${directory.replace(/\/$/, '')}/`;
    return [
      ...new Set(
        [...this.contents.keys()]
          .filter((path) => path.startsWith(inside))
          .map((path) => path.slice(inside.length).split('/')[0]!),
      ),
    ];
  }

  resolve(from: string, path: string): string {
    const start = path.startsWith('/') ? [] : from.split('/').slice(0, -1);
    const parts: string[] = [];
    for (const part of [...start, ...path.split('/')]) {
      if (part === '..') parts.pop();
      else if (part !== '' && part !== '.') parts.push(part);
    }
    return `/${parts.join('/')}`;
  }
}
