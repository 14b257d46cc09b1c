import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { SET_MEMBER_BYTES } from '../growth/sizes.ts';
import { SetReader } from './reader.ts';
import { Sets, RdbSet } from './sets.ts';

export const setType: ValueTypeDefinition<Sets> = {
  type: ValueType.set,
  name: 'set',
  rdbTypes: Object.values(RdbSet),
  footprint: { stringBytes: SET_MEMBER_BYTES, numberBytes: 0, bytesPerByte: 1 },
  open: (internals) => new Sets(internals),
  reader: (sets, options) => new SetReader(sets, options),
};
