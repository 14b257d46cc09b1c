// Machine for the checkers of several clusters, which is to apply a cluster's committed log.
import { Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { Violation } from '../trace.ts';

const REPORT = {
  handlerThrew: (command: string, _index: number, error: unknown): never => {
    throw new Violation('machine', `${command} threw: ${error instanceof Error ? error.stack : String(error)}`);
  },
  diverged: (index: number): never => {
    throw new Violation('checkpoint', `the log of a cluster gives another digest at ${index}`);
  },
};

export const logMachine = (): Machine => new Machine(DEFINITION, REPORT, () => 0);
