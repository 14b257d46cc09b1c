// Judges records in a cluster that takes no writes (RoleRules). The gate has judged them too, but perhaps before the
// role changed.
import type { CommandContext } from '../../commands/context.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import { RecordKind, type RecordView } from './record-codec.ts';

/** Returns whether a client's record must be refused as a whole, if at all: a transaction, or a write with an id. */
export const isWholeWrite = ({ hasId, kind, session }: RecordView): boolean =>
  session !== 0 && (hasId || kind === RecordKind.exec);

/** Returns the text with which an error refuses this record as a whole. */
export const wholeError = ({ kind }: RecordView, error: string): string =>
  kind === RecordKind.exec ? `EXECABORT Transaction discarded because of: ${error}` : error;

export function refuseWhole({ reply }: CommandContext, record: RecordView, error: string): void {
  reply.error(wholeError(record, error));
}

/** Lets steps pass, and the nodes' own changes of users, such as a rescue. */
export function roleRefusal(context: CommandContext, spec: CommandSpec): string | undefined {
  const passes = context.isOwnRecord && (context.isImported || spec.forLog !== undefined);
  return passes ? undefined : context.role.refusalOf(spec);
}
