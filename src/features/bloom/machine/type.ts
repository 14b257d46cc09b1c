import { ValueType } from '../../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../../store/keyspace/value-type.ts';
import { BloomFilters } from './filters.ts';
import { SUB_FILTER_BYTES } from './growth.ts';
import { FilterReader, MODULE_ID } from './rdb.ts';

export const bloomType: ValueTypeDefinition<BloomFilters> = {
  type: ValueType.bloom,
  name: 'MBbloom--',
  rdbTypes: [],
  module: {
    id: MODULE_ID,
    hasCopy: false,
    hasDigest: false,
    plural: 'Bloom filters',
    neededServer: 'Redis 8 with RedisBloom',
    countField: 'filters',
  },
  partCommand: 'BF.LOADCHUNK',
  footprint: { stringBytes: SUB_FILTER_BYTES, numberBytes: 16, bytesPerByte: 1 },
  open: (internals) => new BloomFilters(internals),
  reader: (filters) => new FilterReader(filters),
};
