import { COMMAND_VERSIONS, WRITE_VERSIONS } from '../../../src/old/arrivals.ts';
import type { OldLog } from '../log.ts';

export const LOGS: readonly OldLog[] = [
  {
    name: 'a command is unknown before its version',
    pins: [],
    write(log) {
      for (const name of [...COMMAND_VERSIONS.keys(), ...WRITE_VERSIONS.keys()])
        log.run(...(name === 'debug' ? ['debug', 'record', 'none'] : name.split('|')));
    },
  },
];
