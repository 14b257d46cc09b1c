// Applies a new copy beside a standby's data, and installs it once it is whole. src/features/standby/server/full-copy.ts makes the
// steps.
//
// What must hold: until the install, a staged copy changes nothing that a client or a promotion can find.
import { assignSetting, settingNamesAt } from '../../../base/replicated-settings.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { DEFINITIONS } from '../../../commands/definitions.ts';
import { runStaged } from '../../../commands/parts/hidden.ts';
import { onceOf } from '../../once/machine/records.ts';

/** Applies commands to the staged keys and ids. Settings among them hold only for the commands behind them. */
export function applyStaged(context: CommandContext, commands: Uint8Array): string | undefined {
  const { settings } = context;
  const once = onceOf(context);
  const before = settingNamesAt(context.old.version).map((name) => [name, settings[name]] as const);
  once.isStaging = true;
  try {
    return runStaged(context, commands);
  } finally {
    once.isStaging = false;
    for (const [name, value] of before) assignSetting(settings, name, value);
  }
}

/** Replaces keys and ids by the staged ones. Functions, users, settings and definitions follow in the same step. */
export function installStaged(context: CommandContext): void {
  const { keyspace } = context;
  keyspace.hidden.install();
  context.db = keyspace.database(0);
  context.dirty++;
  context.parts.get(DEFINITIONS).clear();
  onceOf(context).ids.installStaged();
}
