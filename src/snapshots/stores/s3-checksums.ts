// Decides whether requests to an S3 server carry checksums. Some servers refuse their headers, as Backblaze B2 has
// done, and a bucket with Object Lock refuses every write without them. The SHA-256 in the signature and our own remain
// either way.
//
// What must hold:
// - Checksums are given up only for an error that is about them, and each change is logged.
// - A refused read never takes them from the writes.
// - A refused write without a checksum is sent again with one.
import { errorText } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { isRefusal, namesChecksum } from './s3-errors.ts';

export type S3Checksum = 'crc32' | 'sha256' | 'none';

/** Requests that carry checksums. */
type Use = 'all' | 'writes' | 'none';

export class S3Checksums {
  readonly #configured: S3Checksum;
  readonly #location: string;
  readonly #logger: Logger | undefined;
  #use: Use;

  constructor(configured: S3Checksum, location: string, logger: Logger | undefined) {
    this.#configured = configured;
    this.#location = location;
    this.#logger = logger;
    this.#use = configured === 'none' ? 'none' : 'all';
  }

  /** Sends a read that asks for the stored checksum, or one that does not if the server refuses that. */
  async read<Answer>(send: (checksum: S3Checksum) => Promise<Answer>): Promise<Answer> {
    if (this.#use !== 'all') return send('none');
    try {
      return await send(this.#configured);
    } catch (thrown) {
      if (!namesChecksum(thrown)) throw thrown;
      const answer = await send('none');
      if (this.#use === 'all') this.#reduceTo('writes', thrown);
      return answer;
    }
  }

  /**
   * Sends a write, and once more the other way if that may help. `checksum` is given for the part of an upload, which
   * must go as that upload has begun.
   */
  async write<Answer>(
    send: (checksum: S3Checksum) => Promise<Answer>,
    checksum: S3Checksum = this.#use === 'none' ? 'none' : this.#configured,
  ): Promise<Answer> {
    try {
      return await send(checksum);
    } catch (thrown) {
      if (checksum === 'none' && this.#configured !== 'none' && isRefusal(thrown)) return this.#resume(send, thrown);
      if (checksum === 'none' || !namesChecksum(thrown)) throw thrown;
      const answer = await send('none');
      this.giveUp(thrown);
      return answer;
    }
  }

  /** Sends later requests without checksums, because of this error. */
  giveUp(refusal: unknown): void {
    if (this.#use !== 'none') this.#reduceTo('none', refusal);
  }

  #reduceTo(use: Exclude<Use, 'all'>, refusal: unknown): void {
    this.#use = use;
    this.#logger?.warn(
      { store: this.#location, requests: use === 'none' ? 'all' : 'reads', reason: errorText(refusal) },
      'the object store refuses checksums: requests are sent without them',
    );
  }

  /** Repeats with a checksum a write that was refused without one. */
  async #resume<Answer>(send: (checksum: S3Checksum) => Promise<Answer>, refusal: unknown): Promise<Answer> {
    // An upload that has begun without checksums may take none for its parts. The next upload must have them anyway.
    if (namesChecksum(refusal)) this.#takeUp(refusal);
    const answer = await send(this.#configured).catch((thrown: unknown) => {
      throw namesChecksum(thrown) ? refusal : thrown;
    });
    this.#takeUp(refusal);
    return answer;
  }

  #takeUp(refusal: unknown): void {
    if (this.#use !== 'none') return;
    this.#use = 'all';
    this.#logger?.warn(
      { store: this.#location, reason: errorText(refusal) },
      'the object store refuses a write without a checksum: requests have checksums again',
    );
  }
}
