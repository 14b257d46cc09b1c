// Turns replies into texts that show their RESP types. It leaves out only what two redis-servers would not agree on
// either: ids, addresses, sizes, times and the order of hash tables. Holdfast's own differences are in allowed.ts.
import type { RespValue } from '../../../../src/resp/reply-parser.ts';
import { nameOf, type Command } from './episode.ts';

/** Gives a client id its name in the episode, such as c3. The name is empty for the comparison's own connections. */
export type Names = ReadonlyMap<string, string>;

/** Returns the elements of an aggregate; those of a map are its keys and values in turn. */
export function itemsOf(value: RespValue | undefined): readonly RespValue[] {
  if (value === undefined) return [];
  return 'items' in value ? value.items : 'entries' in value ? value.entries.flat() : [];
}

/** Returns a value without its types. */
export function stringOf(value: RespValue | undefined): string {
  if (value === undefined || value.kind === 'null') return '';
  if ('text' in value) return value.text;
  if ('bytes' in value) return Buffer.from(value.bytes).toString('latin1');
  if (value.kind === 'integer' || value.kind === 'boolean') return String(value.value);
  return itemsOf(value).map(stringOf).join(' ');
}

const SIGNS: Partial<Record<RespValue['kind'], string>> = { simple: '+', error: '-', integer: ':', bulk: '$' };

function typed(value: RespValue, isUnordered = false): string {
  if (value.kind === 'null') return `null${value.form}`;
  if (!('items' in value || 'entries' in value)) return `${SIGNS[value.kind] ?? `${value.kind} `}${stringOf(value)}`;
  const items = itemsOf(value).map((item) => typed(item));
  return `${value.kind}[${(isUnordered ? items.sort() : items).join(', ')}]`;
}

function fields(value: RespValue, ...wanted: readonly string[]): string {
  const items = itemsOf(value);
  const pairs = wanted.map((name) => `${name}=${stringOf(items[items.findIndex((i) => stringOf(i) === name) + 1])}`);
  return `${value.kind} ${pairs.join(' ')}`;
}

const CLIENT_FIELDS = /^(?:name|flags|db|sub|psub|ssub|multi|user|resp)=/;

function clientLines(list: string, names: Names): string {
  const lines = list.split('\n').flatMap((line) => {
    const name = line === '' ? '' : (names.get(/^id=(\d+)/.exec(line)?.[1] ?? '') ?? 'unknown');
    return name === ''
      ? []
      : `${name} ${line
          .split(' ')
          .filter((field) => CLIENT_FIELDS.test(field))
          .join(' ')}`;
  });
  // Redis flags a client that it has just woken with u, until the waker's pipeline has ended.
  return lines
    .sort()
    .join('; ')
    .replace(/(?<= flags=)u /g, 'N ')
    .replace(/(?<= flags=\w{1,8})u /g, ' ');
}

export function replyText(command: Command, frames: readonly RespValue[], names: Names): string {
  const [value] = frames as readonly [RespValue];
  if (value.kind === 'error' || value.kind === 'simple') return typed(value);
  switch (nameOf(command)) {
    case 'HELLO':
      return fields(value, 'proto');
    case 'MEMORY STATS':
      return fields(value, 'keys.count');
    case 'INFO keyspace':
      return `${value.kind} ${
        stringOf(value)
          .match(/^db\d+:keys=\d+,expires=\d+/gm)
          ?.join(' ') ?? ''
      }`;
    case 'CLIENT LIST':
      return `${value.kind} ${clientLines(stringOf(value), names)}`;
    case 'FUNCTION LIST':
      return `${value.kind} ${stringOf(value).split(' ').sort().join(' ')}`;
    case 'HGETALL':
    case 'KEYS':
    case 'SMEMBERS':
    case 'PUBSUB CHANNELS':
    case 'PUBSUB SHARDCHANNELS':
      return typed(value, true);
    case 'UNSUBSCRIBE':
    case 'PUNSUBSCRIBE':
    case 'SUNSUBSCRIBE': {
      const column = (at: number): string[] => frames.map((frame) => typed(itemsOf(frame)[at] ?? frame));
      return `${value.kind} ${column(0).join()} ${column(1).sort().join()} ${column(2).join()}`;
    }
    default:
      return frames.map((frame) => typed(frame)).join(' ');
  }
}
