import { ZSET_MEMBER_BYTES } from '../../../commands/growth/sizes.ts';
import type { ValueTypeDefinition } from '../../../store/keyspace/value-type.ts';
import { Dictionaries, SUGGESTIONS_TYPE } from './dictionaries.ts';
import { DictionaryReader, MODULE_ID, VERSION_2_MODULE_ID } from './rdb.ts';

export const suggestionsType: ValueTypeDefinition<Dictionaries> = {
  type: SUGGESTIONS_TYPE,
  name: 'trietype0',
  rdbTypes: [],
  module: {
    id: MODULE_ID,
    otherIds: [VERSION_2_MODULE_ID],
    hasCopy: false,
    hasDigest: false,
    plural: 'dictionaries of suggestions',
    neededServer: 'Redis 8 with RediSearch',
    countField: 'dictionaries',
  },
  partCommand: 'FT.SUGADD',
  // A text is kept a second time, folded.
  footprint: { stringBytes: ZSET_MEMBER_BYTES, numberBytes: 8, bytesPerByte: 3 },
  open: (internals) => new Dictionaries(internals),
  reader: (dictionaries) => new DictionaryReader(dictionaries),
};
