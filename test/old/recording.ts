// The text in which a log's outcomes at all machine versions are recorded:
//
//   # name of the log
//   SET a 1                      an entry
//     1-17  +OK                  its replies, at these versions
//   digests
//     1  5be2…  03f1a2c4         the last digest at a version, and a checksum of all entries, replies and digests
import type { Old } from '../../src/old/old.ts';
import { type Build, checksumOf } from './build.ts';
import { LogWriter, type OldLog, type Step } from './log.ts';

/** The release whose outcomes are recorded, and its machine version. */
export const RECORDED_COMMIT = '33d953c8';
export const RECORDED_VERSION = 17;

export const VERSIONS = Array.from({ length: RECORDED_VERSION }, (_, i) => i + 1);

const SHOWN_MAX = 200;

export function stepsOf(build: Build, log: OldLog, version: number, change?: (old: Old) => Old): Step[] {
  const writer = new LogWriter(build, log, version, change);
  try {
    log.write(writer);
    return writer.steps;
  } finally {
    writer.machine.abandon();
  }
}

function shown(text: string): string {
  const line = text
    .replaceAll('\r\n', ' ')
    .replace(/[^ -~]/g, (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`)
    .trim();
  return line.length <= SHOWN_MAX ? line : `${line.slice(0, SHOWN_MAX)}... ${checksumOf(text)}`;
}

/** Returns a line for each run of versions with the same outcome. */
function linesOf(steps: ReadonlyArray<Step | undefined>): string[] {
  const outcomes = steps.map((step) => step && (shown(step.outcome) || '(no reply)'));
  return outcomes.flatMap((outcome, i) => {
    if (outcome === undefined || outcome === outcomes[i - 1]) return [];
    let last = i;
    while (outcomes[last + 1] === outcome) last++;
    return [`  ${last === i ? i + 1 : `${i + 1}-${last + 1}`}  ${outcome}`];
  });
}

export function recordingOf(build: Build, log: OldLog): string {
  const runs = VERSIONS.map((version) => stepsOf(build, log, version));
  const lines = [`# ${log.name}`];
  for (let n = 0; runs.some((steps) => n < steps.length); n++) {
    const steps = runs.map((run) => run[n]);
    lines.push(shown(steps.findLast((step) => step !== undefined)!.label), ...linesOf(steps));
  }
  lines.push('digests');
  for (const [i, steps] of runs.entries()) {
    const all = checksumOf(steps.map(({ outcome, state }) => `${outcome} ${state}\n`).join(''));
    if (steps.length > 0) lines.push(`  ${i + 1}  ${steps.at(-1)!.state.split(' ').at(-1)}  ${all}`);
  }
  return `${lines.join('\n')}\n`;
}
