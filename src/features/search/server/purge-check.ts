// Makes FT.DROPINDEX DD on a shard wait until the other shards have deleted their documents. The definition goes last,
// so a command that has failed on the way can be sent again.
import { errorText } from '../../../base/errors.ts';
import type { SlotRange } from '../../../base/slot-ranges.ts';
import type { CommandSpec } from '../../../commands/spec.ts';
import type { Args } from '../../../resp/args.ts';
import type { ServerHost } from '../../../server/host.ts';
import { runJob } from '../../../server/links/jobs.ts';
import type { CommandCheck } from '../../../server/service.ts';
import type { SessionView } from '../../../server/sessions/session-view.ts';
import { checkRights, type IndexDefinition, indexNamed, schemaIn } from '../machine/catalog.ts';
import { deletesDocuments } from '../machine/commands.ts';
import { SearchError } from '../machine/arg-reader.ts';
import { TIMEOUT_MS_DEFAULT } from './request.ts';
import type { OtherShards } from './shards.ts';

export class PurgeCheck implements CommandCheck {
  readonly gateName = 'purge';
  readonly #server: ServerHost;
  readonly #others: OtherShards;
  /** State of each session's stalled command: under way, done, or its error. */
  readonly #purges = new WeakMap<SessionView, 'running' | 'done' | Error>();

  constructor(server: ServerHost, others: OtherShards) {
    this.#server = server;
    this.#others = others;
  }

  refusal(session: SessionView, spec: CommandSpec, args: Args): string | undefined {
    // The stalled command may have been refused by another check.
    if (!deletesDocuments(spec)) return void this.#purges.delete(session);
    if (session.transaction.active)
      return 'ERR FT.DROPINDEX DD cannot be part of a transaction in a cluster with shards';
    const state = this.#purges.get(session);
    try {
      if (state instanceof Error) throw state;
      this.#definitionOf(session, spec, args);
      return undefined;
    } catch (thrown) {
      this.#purges.delete(session);
      return thrown instanceof SearchError ? thrown.message : `ERR ${errorText(thrown)}`;
    }
  }

  /** Throws unless the user may delete the documents, since the other shards do not ask. */
  #definitionOf({ account, id }: SessionView, command: CommandSpec, args: Args): IndexDefinition {
    const { definitions, old, scripting, users } = this.#server.engine.machine;
    const definition = indexNamed(definitions, args.latin1(1));
    const user = account.isFree ? undefined : account;
    const asker = { args, command, old, scripting, sessionId: id, user, users };
    const schema = schemaIn(definition.text);
    for (const access of ['reads', 'writes'] as const) checkRights(asker, schema, access);
    return definition;
  }

  stalls(session: SessionView, spec: CommandSpec, args: Args): boolean {
    if (!deletesDocuments(spec)) return false;
    if (this.#purges.has(session)) return this.#purges.get(session) !== 'done' || !this.#purges.delete(session);
    const server = this.#server;
    const own = (): readonly SlotRange[] => server.engine.machine.slots.open.ranges;
    this.#purges.set(session, 'running');
    const purge = this.#others.purge(
      this.#definitionOf(session, spec, args),
      server.monotonicMs() + TIMEOUT_MS_DEFAULT,
      own,
    );
    runJob(server, purge, (outcome) => {
      this.#purges.set(session, outcome instanceof Error ? outcome : 'done');
      server.resumeSoon(session);
    });
    return true;
  }
}
