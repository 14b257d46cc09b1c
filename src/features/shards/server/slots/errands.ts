// Steps that the jobs of a shard's leader wait for: records in this shard's log, and questions to other shards.
import { begun, type Job } from '../../../../base/job.ts';
import { RecordKind } from '../../../../engine/machine/record-codec.ts';
import { commandFrame } from '../../../../resp/frame.ts';
import { type JobHost, REST_MS, sleep } from '../../../../server/links/jobs.ts';
import type { ShardId } from '../../machine/lines.ts';
import type { ShardLink, Word } from './shard-options.ts';

export class Errands {
  readonly #server: JobHost;
  readonly link: ShardLink;

  constructor(server: JobHost, link: ShardLink) {
    this.#server = server;
    this.link = link;
  }

  /** Logs a step of HOLDFAST HANDOVER in this shard. Only the state tells whether it took effect. */
  *log(...words: readonly Word[]): Job {
    const command = commandFrame(['HOLDFAST', 'HANDOVER', ...words]);
    const error = yield* begun<string | undefined>((done) =>
      this.#server.engine.submitInternal(
        RecordKind.command,
        0,
        (builder) => builder.put(command, 0, command.length),
        done,
      ),
    );
    if (error !== undefined) yield* sleep(this.#server, REST_MS);
  }

  /** Sends a subcommand of HOLDFAST to another shard, and returns the text of its reply. */
  *ask(shard: string, words: readonly Word[]): Job<string> {
    return yield* begun<string>((done) => this.link.ask(shard, ['HOLDFAST', ...words], done));
  }

  *askCluster(cluster: ShardId, command: readonly Word[]): Job<string> {
    return yield* begun<string>((done) => this.link.askCluster(cluster, command, done));
  }
}
