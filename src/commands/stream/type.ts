import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { LEAF_BYTES } from '../../store/memory/btree-nodes.ts';
import { RdbStream } from './layout.ts';
import { StreamReader } from './reader.ts';
import { Streams } from './streams.ts';

export const streamType: ValueTypeDefinition<Streams> = {
  type: ValueType.stream,
  name: 'stream',
  rdbTypes: Object.values(RdbStream),
  // A string may be the name of a group or a consumer, whose trees each begin with a leaf.
  footprint: { stringBytes: 2 * LEAF_BYTES, numberBytes: 64, bytesPerByte: 1 },
  open: (internals) => new Streams(internals),
  reader: (streams, { old, isOnlyChecked }) => new StreamReader(streams, old, isOnlyChecked),
};
