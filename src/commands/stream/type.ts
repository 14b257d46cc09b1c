import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { RdbStream } from './layout.ts';
import { StreamReader } from './reader.ts';
import { Streams } from './streams.ts';

export const streamType: ValueTypeDefinition<Streams> = {
  type: ValueType.stream,
  name: 'stream',
  rdbTypes: Object.values(RdbStream),
  open: (internals) => new Streams(internals),
  reader: (streams, { old, isOnlyChecked }) => new StreamReader(streams, old, isOnlyChecked),
};
