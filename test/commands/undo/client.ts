// Client of a ManualNode, for the tests of undone scripts and transactions.
import { commandFrame } from '../../../src/resp/frame.ts';
import { parseReplies, plain, type RespValue } from '../../../src/resp/reply-parser.ts';
import type { ManualNode, ManualSocket } from '../../server/manual-node.ts';
import type { Arg } from '../../snapshots/any-command.ts';

export type Command = string | readonly Arg[];

export const UNDONE = '(its writes were undone)';
export const ATOMIC = 'HOLDFAST ATOMIC EXEC';
export const ENDLESS: Command = ['EVAL', 'while true do end', 0];

/** Returns a script that makes these calls, and then runs `ending`. */
export const script = (calls: readonly string[], ending = "error('boom')"): Command => [
  'EVAL',
  `${calls.map((call) => `redis.call('${call.split(' ').join("', '")}')`).join(' ')} ${ending}`,
  0,
];

function shown(value: RespValue): unknown {
  if (value.kind === 'error') return `-${value.text}`;
  return value.kind === 'array' ? value.items.map(shown) : plain(value);
}

export class Client {
  readonly node: ManualNode;
  readonly socket: ManualSocket;

  constructor(node: ManualNode) {
    this.node = node;
    this.socket = node.connect();
  }

  /** Returns all that has arrived after these commands. An error is its text behind a dash. */
  all(...commands: Command[]): unknown[] {
    for (const each of commands) this.socket.sendBytes(commandFrame(typeof each === 'string' ? each.split(' ') : each));
    do this.node.clock.pass(5);
    while (this.node.commitAll().length > 0);
    return parseReplies(Buffer.from(this.socket.take(), 'latin1')).map(shown);
  }

  /** Returns the last reply. */
  ask(...commands: Command[]): unknown {
    return this.all(...commands).at(-1);
  }

  count(name: 'undone_scripts' | 'cut_records'): number {
    return Number(new RegExp(`${name}:(\\d+)`).exec(this.node.server.info(undefined, ['stats']))![1]);
  }
}
