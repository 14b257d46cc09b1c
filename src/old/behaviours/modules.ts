// Old behaviours of JSON, search and the other modules.
import type { Behaviours } from '../behaviour.ts';

export const OF_MODULES = {
  jsonSetLacksFpha: {
    last: 11,
    was: 'JSON.SET refuses the option FPHA.',
  },
  indexKnowsOnlyEnglish: {
    last: 11,
    was: 'The definition of an index may have no LANGUAGE but english, and no LANGUAGE_FIELD.',
  },
  indexLacksVamana: {
    last: 11,
    was: 'A vector field of an index may not have the algorithm SVS-VAMANA.',
  },
  indexSplitsOnlyAtAscii: {
    last: 11,
    was: "FT.CREATE stores a definition without the tag by which an index splits text at Unicode's punctuation.",
  },
  dropIndexRefusesEmptyOption: {
    last: 11,
    was: 'FT.DROPINDEX refuses an empty argument in place of DD.',
  },
} satisfies Behaviours;
