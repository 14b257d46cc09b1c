// Steps that the jobs of a shard's leader wait for: records in this shard's log, and questions to other shards.
import { begun, type Job } from '../../../../base/job.ts';
import { RecordKind } from '../../../../engine/machine/record-codec.ts';
import { commandFrame } from '../../../../resp/frame.ts';
import type { Arg } from '../../../../server/links/connection.ts';
import { type JobHost, REST_MS, sleep } from '../../../../server/links/jobs.ts';
import type { ShardNetwork } from './shard-options.ts';

/** Logs a step of HOLDFAST HANDOVER in this shard. Only the state tells whether it took effect. */
export function* logHandover(server: JobHost, ...args: readonly Arg[]): Job {
  const command = commandFrame(['HOLDFAST', 'HANDOVER', ...args]);
  const error = yield* begun<string | undefined>((done) =>
    server.engine.submitInternal(RecordKind.command, 0, (builder) => builder.put(command, 0, command.length), done),
  );
  if (error !== undefined) yield* sleep(server, REST_MS);
}

/** Sends a subcommand of HOLDFAST to another shard, and returns the text of its reply. */
export function* askShard(network: ShardNetwork, shard: string, args: readonly Arg[]): Job<string> {
  return yield* begun<string>((done) => network.ask(shard, ['HOLDFAST', ...args], done));
}
