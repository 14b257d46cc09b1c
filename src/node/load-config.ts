// Loads the configuration with its users. Their rules name commands, so this file needs the code of all commands, which
// config-file.ts does not: a witness saves that memory.
import { errorText } from '../base/errors.ts';
import { DEFINITION } from '../features/all.ts';
import { readConfig, type ConfigFiles, type LoadedConfig } from '../server/config/config-file.ts';
import { firstRulesOf, readUserFile, readUsers } from '../server/config/user-lines.ts';
import { LOGINS_FILE } from '../server/sessions/last-logins.ts';
import { withOwnSecret } from './own-secret.ts';
import { recoveryOrderOf } from './recovery-order.ts';

/** Returns whether the aclfile is missing on a node whose cluster has users. It then starts, and raises an alert. */
const mayLack = (files: ConfigFiles, dir: string, thrown: unknown): boolean =>
  (thrown as NodeJS.ErrnoException).code === 'ENOENT' && files.names(dir).includes(LOGINS_FILE);

/** Throws OperationalError CONFIG with all mistakes, one a line. */
export function loadConfig(files: ConfigFiles, file: string | undefined, args: readonly string[]): LoadedConfig {
  const loaded = readConfig(files, file, args, ({ mistakes, users, values }) => {
    const { aclfile } = values;
    if (aclfile === '' && users.length === 0) return [];
    if (aclfile !== '' && users.length > 0)
      mistakes.push(`${users[0]!.where}: user: users must be defined here or in the aclfile, not in both`);
    const firstRules = firstRulesOf(values);
    const { table } = DEFINITION;
    try {
      const read =
        aclfile === ''
          ? readUsers(users, firstRules, table)
          : readUserFile(aclfile, files.read(aclfile), firstRules, table);
      for (const mistake of read.mistakes) mistakes.push(mistake);
      return read.lines;
    } catch (thrown) {
      if (!mayLack(files, values.dir, thrown)) mistakes.push(`aclfile: ${aclfile}: ${errorText(thrown)}`);
      return [];
    }
  });
  // Only `holdfast start` obeys the order, but `doctor` must find its mistakes too.
  recoveryOrderOf(loaded.values);
  return withOwnSecret(files, loaded);
}
