import type { OldLog } from '../log.ts';

export const LOGS: readonly OldLog[] = [];
