import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { RdbType } from '../../store/rdb/format.ts';
import { StringLoader } from './loader.ts';
import { Strings } from './strings.ts';

export const stringType: ValueTypeDefinition<Strings> = {
  type: ValueType.string,
  name: 'string',
  rdbTypes: [RdbType.string],
  open: (internals) => new Strings(internals),
  reader: () => new StringLoader(),
};
