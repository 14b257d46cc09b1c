import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { RdbStream } from './layout.ts';
import { StreamReader } from './reader.ts';
import { Streams } from './streams.ts';

export const streamType: ValueTypeDefinition<Streams> = {
  type: ValueType.stream,
  name: 'stream',
  rdbTypes: Object.values(RdbStream),
  rdbTypesOfVersion3: Object.values(RdbStream),
  open: (internals) => new Streams(internals),
  reader: (streams, { machineVersion, isOnlyChecked }) => new StreamReader(streams, machineVersion, isOnlyChecked),
};
