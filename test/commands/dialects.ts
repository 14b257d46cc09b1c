// The ways in which a node can answer, by its machine version and its `reply-forms`.
import { MACHINE_VERSION } from '../../src/base/machine-version.ts';
import type { REPLY_FORMS } from '../../src/base/replicated-settings.ts';

export interface Dialect {
  readonly machineVersion: number;
  readonly forms: (typeof REPLY_FORMS)[number];
}

export const AS_REDIS_8: Dialect = { machineVersion: MACHINE_VERSION, forms: 'redis-8' };
/** Results of Redis 8.8 in the wording of 7.0, which no redis-server has. */
export const IN_OLD_FORMS: Dialect = { machineVersion: MACHINE_VERSION, forms: 'redis-7' };
/** Wording and results of Redis 7.0, with which older logs replay. */
export const AS_REDIS_7: Dialect = { machineVersion: 8, forms: 'redis-7' };
