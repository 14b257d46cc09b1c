import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { ZSET_MEMBER_BYTES } from '../growth/sizes.ts';
import { ZsetReader } from './reader.ts';
import { Zsets, RdbZset } from './zsets.ts';

export const zsetType: ValueTypeDefinition<Zsets> = {
  type: ValueType.zset,
  name: 'zset',
  rdbTypes: Object.values(RdbZset),
  footprint: { stringBytes: ZSET_MEMBER_BYTES, numberBytes: 0, bytesPerByte: 1 },
  open: (internals) => new Zsets(internals),
  reader: (zsets, options) => new ZsetReader(zsets, options),
};
