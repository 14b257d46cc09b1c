// Keeps the files for logins by token and for the audit log up to date: at the start, after CONFIG SET, and when they
// change.
import { OperationalError } from '../base/errors.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { ConfigMistake, ConfigValues, DirectiveName } from '../server/config/directives.ts';
import { AuditFile, auditFileError } from '../server/sockets/audit-file.ts';
import { TokenKeys } from './token-keys.ts';

const hasTokens = (names: readonly string[]): boolean => names.some((name) => name.startsWith('token-'));

function auditMistake({ 'audit-log': file }: Readonly<ConfigValues>): ConfigMistake | undefined {
  const problem = file === '' ? undefined : auditFileError(file);
  return problem === undefined ? undefined : { directive: 'audit-log', problem };
}

export class Access {
  readonly tokens: TokenKeys;
  readonly audit: AuditFile;

  /** Throws if a file has a fault. */
  constructor(values: Readonly<ConfigValues>, clock: Clock) {
    this.tokens = new TokenKeys(values, clock);
    this.audit = new AuditFile(values['node-id'], clock);
    const mistake = auditMistake(values);
    if (mistake !== undefined) throw new OperationalError('CONFIG', `${mistake.directive}: ${mistake.problem}`);
    this.audit.path = values['audit-log'];
  }

  /** Returns the mistake in values that CONFIG SET would set. */
  verify(changed: Partial<ConfigValues>, values: Readonly<ConfigValues>): ConfigMistake | undefined {
    return (
      (changed['audit-log'] === undefined ? undefined : auditMistake(values)) ??
      (hasTokens(Object.keys(changed)) ? this.tokens.verify(values) : undefined)
    );
  }

  changed(changed: ReadonlySet<DirectiveName>, values: Readonly<ConfigValues>, logger: Logger): void {
    this.audit.path = values['audit-log'];
    if (hasTokens([...changed])) this.tokens.read(values, logger);
  }

  watch(logger: Logger): void {
    this.tokens.watch(logger);
  }
}
