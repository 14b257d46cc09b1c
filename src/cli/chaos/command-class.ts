// Tells reads from writes by a command's name.
import type { CommandClass } from '../../commands/spec.ts';
import { DEFINITION } from '../../features/all.ts';

const table = DEFINITION.table;

export const commandClassOf = (name: string): CommandClass | undefined => table.lookupName(name)?.class;
