// Imitates what Holdfast sees of macOS: its name, no /proc or /sys, and no O_DIRECT. The kernel stays this machine's,
// and Linux ignores the flag with which macOS locks a directory.
//
// Node's `fs.constants` cannot be changed. So a copy of the build imports a stand-in for `node:fs`, which thereby
// reaches every thread and every child process.
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { MAIN } from './node-process.ts';

const ROOT = path.join(import.meta.dirname, '../../..');

const STAND_IN = `
  import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';

  Object.defineProperty(process, 'platform', { value: 'darwin' });

  const { O_DIRECT = 0, O_NOATIME, ...constants } = fs.constants;
  const { appendFileSync } = fs;
  function apply(call, self, args) {
    if (/^open/.test(call.name) && typeof args[1] === 'number' && args[1] & O_DIRECT) throw new Error('O_DIRECT');
    if (typeof args[0] === 'string' && /^\\/(proc|sys)(\\/|$)/.test(args[0])) {
      appendFileSync(new URL('hidden', import.meta.url), args[0] + '\\n');
      args[0] = new URL('missing' + args[0], import.meta.url);
    }
    return Reflect.apply(call, self, args);
  }
  for (const api of [fs, fs.promises])
    for (const [name, value] of Object.entries(api))
      if (typeof value === 'function' && /^[a-z]/.test(name)) api[name] = new Proxy(value, { apply });
  syncBuiltinESMExports();

  export * from 'node:fs';
  export { constants };
  export default { ...fs, constants };
`;

export interface MacosBuild {
  readonly main: string;
  /** Environment without programs: macOS has no flock, and needs no program for its lock. */
  readonly env: NodeJS.ProcessEnv;
  /** Returns the paths of Linux that the processes have tried, and not found. */
  hiddenPaths(): string[];
}

/** Copies the package's files of the build under test into `dir`. */
export function buildAsMacos(dir: string): MacosBuild {
  const standIn = path.join(dir, 'fs.js');
  fs.writeFileSync(standIn, STAND_IN);
  const specifier = JSON.stringify(pathToFileURL(standIn).href);
  for (const name of ['package.json', 'node_modules', 'scripts'])
    fs.symlinkSync(path.join(ROOT, name), path.join(dir, name));
  const dist = path.join(MAIN, '../..');
  const bundles = fs.readdirSync(path.join(dist, 'node')).filter((name) => /(^shared-.*|-thread)\.js$/.test(name));
  for (const file of ['cli/main.js', ...bundles.map((name) => `node/${name}`)]) {
    const code = fs.readFileSync(path.join(dist, file), 'utf8').replaceAll('from "node:fs";', `from ${specifier};`);
    const copy = path.join(dir, 'dist', file);
    fs.mkdirSync(path.dirname(copy), { recursive: true });
    fs.writeFileSync(copy, `import ${specifier};${code}`);
  }
  return {
    main: path.join(dir, 'dist/cli/main.js'),
    env: { ...process.env, PATH: path.join(dir, 'missing') },
    hiddenPaths: () => fs.readFileSync(path.join(dir, 'hidden'), 'utf8').trim().split('\n'),
  };
}
