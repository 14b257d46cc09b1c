// Replies with rows, in the forms of Redis for RESP2 and RESP3.
import { replyLatin1 } from '../../../../commands/common/reply-forms.ts';
import type { Reply } from '../../../../resp/reply.ts';
import { replyResults } from '../replies.ts';
import type { Row } from './expression.ts';
import { toText, type Value } from './functions.ts';
import type { Table } from './steps.ts';

function replyValue(reply: Reply, value: Value): void {
  if (value === null) reply.null();
  else if (typeof value !== 'object') replyLatin1(reply, toText(value));
  else {
    reply.array(value.length);
    for (const item of value) replyValue(reply, item);
  }
}

/** Writes a row as a map. */
export function replyFields(reply: Reply, columns: Table['columns'], row: Row): void {
  const pairs: Value[] = [];
  for (const [column, name] of columns.entries())
    if (name !== undefined && row[column] !== undefined) pairs.push(name, row[column]);
  const rest = (row[columns.indexOf(undefined)] ?? []) as readonly string[];
  for (let i = 0; i < rest.length; i += 2) if (!columns.includes(rest[i])) pairs.push(rest[i]!, rest[i + 1]!);
  reply.map(pairs.length / 2);
  for (const value of pairs) replyValue(reply, value);
}

function replyRow(reply: Reply, columns: Table['columns'], row: Row): void {
  if (reply.protocol !== 3) return replyFields(reply, columns, row);
  reply.map(2);
  reply.simple('extra_attributes');
  replyFields(reply, columns, row);
  reply.simple('values');
  reply.array(0);
}

export function replyRows(reply: Reply, { columns, rows, total }: Table): void {
  const writeAll = (): void => rows.forEach((row) => replyRow(reply, columns, row));
  if (reply.protocol === 3) return replyResults(reply, total, rows.length, writeAll);
  reply.array(1 + rows.length);
  reply.integer(total);
  writeAll();
}
