// Decides which test files share a worker process, and in which order files start.
import fs from 'node:fs';
import path from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { recordedTimes, testFiles } from './tiers.ts';

const ROOT = path.join(import.meta.dirname, '../..');
const TESTS = path.join(ROOT, 'test');

/** Code that measures its process, changes it, or may leave real timers, threads, listeners or bundles in it. */
const OF_THE_PROCESS = new RegExp(
  [
    /memoryUsage|getHeap|\bgc\b|cpuUsage|resourceUsage|performance\.now|hrtime|\/proc\//,
    /\bvi\.|globalThis|setFlags|process\.(on|once|emit|chdir|exit|exitCode|umask)\b|process\.env\[.*\] = /,
    /node:worker_threads|NodeClock|createServer|\.listen\(|loadSimulation/,
  ]
    .map(({ source }) => source)
    .join('|'),
);

/** Returns the test files, as paths from the root, that need no process of their own, judged with their helpers. */
export function sharingFiles(): string[] {
  const modules = new Map<string, { isOfTheProcess: boolean; imports: string[] }>();
  const read = (file: string): { isOfTheProcess: boolean; imports: string[] } => {
    const text = fs.readFileSync(file, 'utf8');
    const imports = [...text.matchAll(/^(?:import (?!type)[^\n]*|\} )from '(\.[^']+\.ts)';$/gm)]
      .map(([, name = '']) => path.resolve(path.dirname(file), name))
      .filter((name) => name.startsWith(TESTS + path.sep) && fs.existsSync(name));
    return { isOfTheProcess: OF_THE_PROCESS.test(text), imports };
  };
  const canShare = (test: string): boolean => {
    const reached = new Set([test]);
    for (const file of reached) {
      const module = modules.get(file) ?? read(file);
      modules.set(file, module);
      if (module.isOfTheProcess) return false;
      for (const name of module.imports) reached.add(name);
    }
    return true;
  };
  return testFiles().filter((file) => !/^test\/(e2e|ecosystem)\//.test(file) && canShare(path.join(ROOT, file)));
}

/** Assumed time of a file that starts nodes and is not in test/times.json. */
const UNKNOWN_E2E_SECONDS = 30;

/**
 * Starts the slowest files first, so that no worker is left alone with one at the end. Files that share a process come
 * last, because Vitest keeps a worker only while such files follow each other.
 */
export class SlowestFirst extends BaseSequencer {
  override sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const times = recordedTimes();
    const secondsOf = ({ moduleId, project }: TestSpecification): number =>
      times[path.relative(ROOT, moduleId)] ?? (project.name.startsWith('unit') ? 0 : UNKNOWN_E2E_SECONDS);
    const shares = ({ project }: TestSpecification): number => Number(!project.config.isolate);
    return Promise.resolve(files.toSorted((a, b) => shares(a) - shares(b) || secondsOf(b) - secondsOf(a)));
  }
}
