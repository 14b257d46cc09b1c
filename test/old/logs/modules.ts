import type { OldLog } from '../log.ts';

const VECTOR = ['6', 'TYPE', 'FLOAT32', 'DIM', '2', 'DISTANCE_METRIC', 'L2'];

export const LOGS: readonly OldLog[] = [
  {
    name: 'a document with narrow floats',
    pins: ['jsonSetLacksFpha'],
    write(log) {
      log.run('JSON.SET', 'doc', '$', '[0.1,0.2]', 'FPHA', 'FP16');
      log.run('JSON.SET', 'doc', '$', '[0.1,0.2]', 'FPHA', 'FP8');
      log.call('JSON.GET', 'doc');
    },
  },
  {
    name: 'the stored definition of an index',
    pins: ['indexSplitsOnlyAtAscii'],
    write(log) {
      log.run('FT.CREATE', 'plain', 'LANGUAGE', 'english', 'SCHEMA', 'title', 'TEXT');
      log.raise(17);
      log.run('FT.ALTER', 'plain', 'SCHEMA', 'ADD', 'body', 'TEXT');
    },
  },
  {
    name: 'options of indexes',
    pins: ['indexKnowsOnlyEnglish', 'indexLacksVamana', 'dropIndexRefusesEmptyOption'],
    write(log) {
      log.run('FT.CREATE', 'german', 'LANGUAGE', 'german', 'SCHEMA', 'title', 'TEXT');
      log.run('FT.CREATE', 'mixed', 'LANGUAGE_FIELD', 'language', 'SCHEMA', 'title', 'TEXT');
      log.run('FT.CREATE', 'vamana', 'SCHEMA', 'v', 'VECTOR', 'SVS-VAMANA', ...VECTOR);
      log.run('FT.CREATE', 'flat', 'SCHEMA', 'v', 'VECTOR', 'FLAT', ...VECTOR);
      log.run('FT.ALTER', 'flat', 'SCHEMA', 'ADD', 'w', 'VECTOR', 'SVS-VAMANA', ...VECTOR);
      log.run('FT.DROPINDEX', 'flat', '');
    },
  },
];
