// Lists the commands that features add to the command line. Every start loads this list, so a command's entry has only
// its help, and imports its code when it runs. The list stands apart from all-directives.ts, since that code reads the
// configuration.
import type { FeatureCommand } from '../cli/command.ts';
import { changesCli } from './changes/cli/entry.ts';
import { shardsCli } from './shards/cli/entry.ts';
import { standbyCli } from './standby/cli/entry.ts';

export const featureCommands: readonly FeatureCommand[] = [...standbyCli, ...changesCli, ...shardsCli];

export const featureCommandNamed = (given: string): FeatureCommand | undefined =>
  featureCommands.find(({ name }) => given === name);
