// Converts commands and replies to JSON and back. Strings are text if they are UTF-8, otherwise {"base64": …}; errors
// are {"error": …}.
import { assert } from '../../base/assert.ts';
import { Args } from '../../resp/args.ts';
import { commandFrame } from '../../resp/frame.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import type { ArgList } from './local-client.ts';

export type JsonReply =
  string | number | boolean | null | { readonly base64: string } | { readonly error: string } | readonly JsonReply[];

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export function textOrBytes(bytes: Uint8Array): JsonReply {
  try {
    return utf8.decode(bytes);
  } catch {
    return { base64: Buffer.from(bytes).toString('base64') };
  }
}

const latin1 = (text: string): Uint8Array => Buffer.from(text, 'latin1');

export function jsonOf(reply: RespValue): JsonReply {
  switch (reply.kind) {
    case 'simple':
    case 'bigNumber':
      return textOrBytes(latin1(reply.text));
    case 'error':
      return { error: Buffer.from(reply.text, 'latin1').toString('utf8') };
    case 'blobError':
      return { error: Buffer.from(reply.bytes).toString('utf8') };
    case 'integer': {
      const value = Number(reply.value);
      return Number.isSafeInteger(value) ? value : String(reply.value);
    }
    case 'bulk':
    case 'verbatim':
      return textOrBytes(reply.bytes);
    case 'null':
      return null;
    case 'double':
      return reply.text;
    case 'boolean':
      return reply.value;
    case 'array':
    case 'set':
    case 'push':
      return reply.items.map(jsonOf);
    case 'map':
      return reply.entries.map(([key, value]) => [jsonOf(key), jsonOf(value)]);
    case 'attribute':
      return jsonOf(reply.value);
  }
}

/** Returns the command as the node's own decoder would. */
export function argsOf(command: ArgList): Args {
  const args = new Args();
  const frame = commandFrame(command.map((arg) => (typeof arg === 'string' ? Buffer.from(arg, 'utf8') : arg)));
  assert(parseRequestInto(args, frame, 0, frame.length), 'a command that was just encoded must parse');
  return args;
}

/** Returns undefined if the value is not a command. */
export function commandFromJson(json: unknown): ArgList | undefined {
  if (!Array.isArray(json) || json.length === 0) return undefined;
  const command: (string | Uint8Array)[] = [];
  for (const arg of json as readonly unknown[]) {
    if (typeof arg === 'string') command.push(arg);
    else if (typeof arg === 'number' && Number.isFinite(arg)) command.push(String(arg));
    else if (typeof arg === 'object' && arg !== null && 'base64' in arg && typeof arg.base64 === 'string')
      command.push(Buffer.from(arg.base64, 'base64'));
    else return undefined;
  }
  return command;
}
