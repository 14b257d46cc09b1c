// Reads a moment of the log from the command line, with the same syntax for every command.
import { OperationalError } from '../base/errors.ts';
import type { Moment } from '../base/moment.ts';
import { fixedMomentOf } from '../platform/options.ts';

const UNIT_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** Takes a time, a time ago or a log index. `option` and `advice` are for the error. */
export function parseMoment(option: string, text: string | undefined, nowMs: number, advice = ''): Moment {
  const [, count, unit] = /^-(\d{1,6})([smhd])$/.exec(text ?? '') ?? [];
  if (unit !== undefined) return { kind: 'time', timeMs: nowMs - Number(count) * UNIT_MS[unit]! };
  const moment = fixedMomentOf(text ?? '');
  if (moment !== undefined) return moment;
  throw new OperationalError(
    'CONFIG',
    `command line: --${option} must be a time with its zone, such as 2026-01-31T12:00:00Z, a time ago, such as -90m, ` +
      `or a log index${text === undefined ? '' : `, not '${text}'`}${advice === '' ? '' : `; ${advice}`}`,
  );
}
