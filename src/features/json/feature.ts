// JSON documents: the JSON commands, and their type.
import type { Feature } from '../feature.ts';
import { jsonReads } from './machine/reads.ts';
import { jsonType } from './machine/documents.ts';
import { jsonWrites } from './machine/writes.ts';

export const json: Feature = {
  commands: [...jsonWrites, ...jsonReads],
  types: [jsonType],
  modules: [{ name: 'ReJSON', version: 20_800 }],
};
