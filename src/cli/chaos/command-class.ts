// Tells reads from writes by a command's name.
import { allCommands } from '../../commands/all.ts';
import type { CommandClass } from '../../commands/spec.ts';
import { CommandTable } from '../../commands/table.ts';

const table = new CommandTable(allCommands);

export const commandClassOf = (name: string): CommandClass | undefined => table.lookupName(name)?.class;
