import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { DATED_TYPES } from './dated.ts';
import { Hashes, RdbHash } from './hashes.ts';
import { HashReader } from './reader.ts';
import { TEMPLATE_TYPES } from './templates.ts';

export const hashType: ValueTypeDefinition<Hashes> = {
  type: ValueType.hash,
  name: 'hash',
  rdbTypes: [...new Set([...Object.values(RdbHash), ...DATED_TYPES, ...TEMPLATE_TYPES])],
  open: (internals) => new Hashes(internals),
  reader: (hashes, options) => new HashReader(hashes, options),
};
