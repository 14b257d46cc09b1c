import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { ZsetReader } from './reader.ts';
import { Zsets, RdbZset } from './zsets.ts';

export const zsetType: ValueTypeDefinition<Zsets> = {
  type: ValueType.zset,
  name: 'zset',
  rdbTypes: Object.values(RdbZset),
  open: (internals) => new Zsets(internals),
  reader: (zsets, options) => new ZsetReader(zsets, options),
};
