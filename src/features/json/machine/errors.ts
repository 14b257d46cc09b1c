// Errors of JSON commands, with the codes of Valkey's module.
import { MiB } from '../../../base/limits.ts';
import { DEPTH_MAX, DOCUMENT_BYTES_MAX } from './packed.ts';

/** Ends a command that has changed nothing so far. The message is the reply. */
export class JsonError extends Error {}

export const JsonErrors = {
  noKey: 'NONEXISTENT Document key does not exist',
  noPath: 'NONEXISTENT JSON path does not exist',
  notRoot: "SYNTAXERR A new key's path must be root",
  outOfBounds: 'OUTOFBOUNDARIES Array index is out of bounds',
  notInteger: 'WRONGTYPE Value is not an integer',
  tooLarge: `LIMIT a JSON document may take ${DOCUMENT_BYTES_MAX / MiB} MiB`,
  tooDeep: `LIMIT a JSON document may be nested ${DEPTH_MAX} levels deep`,
  tooMuchWork: 'LIMIT too much work on JSON documents for one command, transaction or script',
} as const;
