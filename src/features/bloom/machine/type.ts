import { ValueType } from '../../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../../store/keyspace/value-type.ts';
import { BloomFilters } from './filters.ts';
import { FilterReader, MODULE_ID } from './rdb.ts';

export const bloomType: ValueTypeDefinition<BloomFilters> = {
  type: ValueType.bloom,
  name: 'MBbloom--',
  rdbTypes: [],
  moduleId: MODULE_ID,
  machineVersion: 5,
  open: (internals) => new BloomFilters(internals),
  reader: (filters) => new FilterReader(filters),
};
