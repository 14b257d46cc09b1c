// Declares `holdfast changes`, and the process that replays the log for a node's change stream.
import { type FeatureCommand, TARGET } from '../../../cli/command.ts';
import { split } from '../../../platform/options.ts';

export const changesCli: readonly FeatureCommand[] = [
  {
    name: 'changes',
    help: {
      after: 'key',
      usage: ['[--from P] [--follow] [--match PATTERN] [--db N] [--values] --to HOST:PORT [--or HOST:PORT,...]'],
      summary: 'print the change stream: every change of a key as a line of JSON',
      text: `Prints the changes in log order. To go on later, keep the position of a line that has "last": true.

  --from P              a position, to print the changes after it; or a time with its zone, such as 2026-01-31T12:00:00Z
  --follow              wait for more changes, and reconnect when a node fails; begins now unless --from is given
  --match PATTERN       only keys that match
  --db N                only this database
  --values              add the type, size and string value of the key after each change
  --or HOST:PORT,...    other members, for when the first one fails
${TARGET}`,
    },
    run: async (args) => (await import('./command.ts')).changesCommand(args),
  },
  {
    name: 'changes-replay',
    async run(args) {
      const { file, directives } = split(args);
      await (await import('../node/process.ts')).changesProcess(file, directives);
    },
  },
];
