// Describes a stream's groups by texts that are equal on every server which has applied the same commands.
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { ByteSpan, Handle } from '../../store/keyspace/types.ts';
import {
  CONSUMER_WORDS,
  GROUP_CONSUMERS,
  GROUP_LAST_ID,
  GROUP_PENDING,
  GROUP_WORDS,
  GROUPS,
  LAST_ID,
} from './layout.ts';
import { treeAt } from './trees.ts';
import { idText, streamsOf } from './values.ts';

const NO_NAME: ByteSpan = { bytes: new Uint8Array(0), start: 0, end: 0 };

/**
 * Yields the stream's last id, and each group's name, position, consumers and pending entries. A span is valid until
 * the next.
 */
export function* groupTexts(keyspace: Keyspace, h: Handle): Generator<ByteSpan | string> {
  const streams = streamsOf(keyspace);
  const { groups } = streams.form;
  const [words, root] = [streams.words(h), streams.root(h)];
  yield idText(words, root + LAST_ID);
  for (const group of groups.names.each(treeAt(words, root + GROUPS))) {
    yield groups.nameOf(group(), GROUP_WORDS);
    yield idText(groups.words(group()), groups.at(group()) + GROUP_LAST_ID);
    for (const consumer of groups.consumers.each(groups.treeIn(group, GROUP_CONSUMERS))) {
      const name = groups.nameOf(consumer(), CONSUMER_WORDS);
      if (name.end > name.start) yield name;
    }
    for (const find of groups.pending.each(groups.treeIn(group, GROUP_PENDING))) {
      const entry = find();
      const consumer = groups.consumerOf(entry);
      yield `${idText(groups.words(entry), groups.at(entry))} ${groups.countOf(entry)}`;
      // A server without XNACK has a released entry pending for the consumer with the empty name.
      yield consumer === 0 ? NO_NAME : groups.nameOf(consumer, CONSUMER_WORDS);
    }
  }
}
