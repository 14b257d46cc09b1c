import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { Lists, RdbList } from './lists.ts';
import { ListReader } from './reader.ts';

export const listType: ValueTypeDefinition<Lists> = {
  type: ValueType.list,
  name: 'list',
  rdbTypes: Object.values(RdbList),
  footprint: { stringBytes: 48, numberBytes: 0, bytesPerByte: 1 },
  open: (internals) => new Lists(internals),
  reader: (lists, { isExact, settings }) => new ListReader(lists, isExact, settings['list-max-listpack-size']),
};
