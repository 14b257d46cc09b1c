// Holds the messages of a script or transaction until its writes are final, and drops them if it is undone.
//
// What must hold: messages leave in the order in which they came. Their size differs between nodes, so it decides no
// outcome: a script pays for what it publishes, and notifications beyond a limit cost their subscribers the connection.
import { copyBytes } from '../../base/bytes.ts';
import { MiB } from '../../base/limits.ts';
import { FrameBuffer } from '../../resp/frame-buffer.ts';
import type { Journal } from '../../store/keyspace/journal.ts';

/** Origin of a message: PUBLISH, SPUBLISH, or a keyspace notification for this node or for all. */
const SOURCES = ['channel', 'shard', 'local-event', 'event'] as const;
export type MessageSource = (typeof SOURCES)[number];

/** Most bytes of held notifications: twice the default limit of a subscriber's output. */
export const EVENT_BYTES_MAX = 64 * MiB;
/** Bytes before a message: u8 source | u32 length of the channel | u32 length of the text. */
const HEAD_BYTES = 9;

export interface MessageReceiver {
  deliver(source: MessageSource, channel: Uint8Array, message: Uint8Array): void;
  /** Reports that final notifications were dropped. */
  overflowed(): void;
}

export class HeldMessages {
  readonly #receiver: MessageReceiver;
  readonly #held = new FrameBuffer();
  /** Size of the notifications so far, with those that were dropped. */
  #eventBytes = 0;
  /** `Journal.epoch` of the last message; -1 while none is held. */
  #epoch = -1;

  constructor(receiver: MessageReceiver) {
    this.#receiver = receiver;
  }

  hold(journal: Journal, source: MessageSource, channel: Uint8Array, message: Uint8Array): void {
    const held = this.#held;
    if (journal.epoch !== this.#epoch) this.#follow(journal);
    const isEvent = source === 'local-event' || source === 'event';
    if (isEvent && (this.#eventBytes += HEAD_BYTES + channel.length + message.length) > EVENT_BYTES_MAX) return;
    const at = held.skip(HEAD_BYTES);
    held.view.setUint8(at, SOURCES.indexOf(source));
    held.view.setUint32(at + 1, channel.length, true);
    held.view.setUint32(at + 5, message.length, true);
    held.raw(channel, 0, channel.length);
    held.raw(message, 0, message.length);
  }

  #follow(journal: Journal): void {
    const [length, eventBytes] = [this.#held.length, this.#eventBytes];
    this.#epoch = journal.epoch;
    journal.onCommit(this.#release);
    journal.onUndo(() => {
      if (length === 0) this.#held.clear();
      else this.#held.length = length;
      this.#eventBytes = eventBytes;
      this.#epoch = -1;
    });
  }

  readonly #release = (): void => {
    const { bytes, length, view } = this.#held;
    for (let at = 0; at < length;) {
      const source = SOURCES[view.getUint8(at)]!;
      const messageAt = at + HEAD_BYTES + view.getUint32(at + 1, true);
      const end = messageAt + view.getUint32(at + 5, true);
      this.#receiver.deliver(source, copyBytes(bytes, at + HEAD_BYTES, messageAt), copyBytes(bytes, messageAt, end));
      at = end;
    }
    const hasOverflowed = this.#eventBytes > EVENT_BYTES_MAX;
    this.#held.clear();
    this.#eventBytes = 0;
    this.#epoch = -1;
    if (hasOverflowed) this.#receiver.overflowed();
  };
}
