import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { SET_MEMBER_BYTES } from '../growth/sizes.ts';
import { DATED_TYPES } from './dated.ts';
import { Hashes, RdbHash } from './hashes.ts';
import { HashReader } from './reader.ts';
import { TEMPLATE_TYPES } from './templates.ts';

/** Memory of a field's deadline, with its place among the others. */
const DEADLINE_BYTES = 24;

export const hashType: ValueTypeDefinition<Hashes> = {
  type: ValueType.hash,
  name: 'hash',
  rdbTypes: [...new Set([...Object.values(RdbHash), ...DATED_TYPES, ...TEMPLATE_TYPES])],
  footprint: { stringBytes: SET_MEMBER_BYTES / 2, numberBytes: DEADLINE_BYTES, bytesPerByte: 1 },
  open: (internals) => new Hashes(internals),
  reader: (hashes, options) => new HashReader(hashes, options),
};
