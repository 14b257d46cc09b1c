// What clients do in the tests of this folder, as plain data: a list of actions can be replayed, shortened and printed.
import { MiB } from '../../../../src/base/limits.ts';
import type { Arg } from '../../../snapshots/any-command.ts';
import type { ReplyValue } from '../../recorded-reply.ts';

export type Call = readonly Arg[];

export const SCRIPT_BYTES_MAX = 256 * MiB;
const RETURNED = 'RETURNED';

/** Last statements of a script. The first two keep its writes. The loops fail only under a lowered limit. */
export const ENDINGS = {
  returns: 'return replies',
  'returns an error': `return redis.error_reply('${RETURNED} by the script')`,
  raises: "error('raised')",
  'raises a table': "error({err = 'RAISED by the script'})",
  'miscalls a command': "redis.call('INCRBY', 'price', '4.99')",
  'indexes nil': 'return replies.missing.field',
  'spends its bytes': `return #string.rep('x', ${2 * SCRIPT_BYTES_MAX})`,
  'spends its steps': "for i = 1, 100000 do replies[1] = i end error('raised')",
  'outgrows its room': "for i = 1, 1000 do redis.pcall('SETRANGE', 'filler' .. i, 20000, 'x') end",
} as const;
export type Ending = keyof typeof ENDINGS;

export interface Script {
  /** A call of EVAL stands for its body, which runs as a part of this script. */
  readonly calls: readonly Call[];
  /** With `call`, the first command that fails ends the script. */
  readonly by: 'call' | 'pcall';
  readonly ending: Ending;
  readonly isFunction: boolean;
  /** Number of calls up to one that may make the writes so far final, such as FLUSHDB. */
  readonly finalCalls?: number;
}

export type Part = Call | Script;

/** One record of a client. */
export interface Request {
  /** alone: the only part is sent without a transaction. */
  readonly kind: 'alone' | 'exec' | 'atomic exec';
  readonly parts: readonly Part[];
  readonly db: number;
  /** True if it is sent under HOLDFAST ONCE. */
  readonly hasId: boolean;
  /** True if it is logged as a retry, which a lack of room may refuse. */
  readonly isRetry?: boolean;
  /** Time that passes before it. */
  readonly afterMs: number;
}

export type Action =
  | Request
  | { readonly kind: 'setting'; readonly name: string; readonly value: number }
  | { readonly kind: 'grant'; readonly roomBytes: number | undefined }
  | { readonly kind: 'checkpoint' };

export const isRequest = (action: Action): action is Request => 'parts' in action;
export const isScript = (part: Part): part is Script => 'calls' in part;
export const isEval = (call: Call): boolean => call[0] === 'EVAL';
export const callsOf = ({ parts }: Request): Call[] => parts.flatMap((part) => (isScript(part) ? part.calls : [part]));

/**
 * Returns Lua that takes all of a Script from `args`. So few texts must be compiled, which would cost more than the
 * calls.
 */
function interpreter(bodies: readonly string[]): string {
  const endings = Object.entries(ENDINGS).map(([name, code]) => `if args[1] == '${name}' then ${code} end`);
  return `local bodies = {${bodies.map((body) => `function(KEYS, ARGV) ${body} end`).join(', ')}}
    local function slice(from, to) local all = {} for i = from, to do all[#all + 1] = args[i] end return all end
    local replies, at = {}, 3
    while at <= #args do
      local last = at + args[at]
      if args[at + 1] == 'EVAL' then
        local lastKey = at + 3 + args[at + 3]
        table.remove(bodies, 1)(slice(at + 4, lastKey), slice(lastKey + 1, last))
      else
        replies[#replies + 1] = redis[args[2]](unpack(args, at + 1, last))
      end
      at = last + 1
    end
    ${endings.join('\n')}`;
}

/** Command that must run before any script that is a function. */
export const LOAD_FUNCTION: Call = [
  ...['FUNCTION', 'LOAD'],
  `#!lua name=actions\nredis.register_function('act', function(keys, args) ${interpreter([])} end)`,
];

export function commandOf(part: Part): Call {
  if (!isScript(part)) return part;
  const bodies = part.calls.filter(isEval).map(([, body]) => String(body));
  const head =
    part.isFunction && bodies.length === 0 ? ['FCALL', 'act'] : ['EVAL', `local args = ARGV ${interpreter(bodies)}`];
  return [...head, 0, part.ending, part.by, ...part.calls.flatMap((call) => [call.length, ...call])];
}

export const errorIn = (reply: ReplyValue | undefined): string | undefined =>
  typeof reply === 'object' && reply !== null && 'error' in reply ? reply.error : undefined;

/** Returns the error by which a script has ended, unless the script has returned it. */
function raisedIn(reply: ReplyValue | undefined): string | undefined {
  const error = errorIn(reply);
  return error?.startsWith(RETURNED) === true ? undefined : error;
}

/** TIME keeps a node from trying the script outside the log, so the two logs keep their indexes in step. */
const FAILS_AT_ONCE: Script = { calls: [['TIME']], by: 'call', ending: 'raises', isFunction: false };

/** Words by which an error says that some of the writes stay. */
const SAYS_FINAL = /writes up to .* stay/;

/** Returns the script that makes only the writes which stay, according to its error. */
function remainsOf(part: Part | undefined, error: string): Script {
  if (part === undefined || !isScript(part) || !SAYS_FINAL.test(error)) return FAILS_AT_ONCE;
  return { ...part, calls: part.calls.slice(0, part.finalCalls ?? 0), ending: 'returns an error' };
}

export interface Twin {
  /** Request whose failed scripts and transactions fail before their first write. */
  readonly request: Request;
  /** Errors of the parts that were replaced, by their places; a whole transaction has the place 0. */
  readonly failures: ReadonlyMap<number, string>;
}

/** Returns what a machine without an undo must run to end like one that gave this reply. */
export function twinOf(request: Request, reply: ReplyValue): Twin {
  const error = request.kind === 'alone' ? undefined : errorIn(reply);
  if (error !== undefined)
    return {
      request: { ...request, kind: 'exec', parts: [remainsOf(request.parts[0], error)] },
      failures: new Map([[0, error]]),
    };
  const replies = request.kind === 'alone' ? [reply] : (reply as ReplyValue[]);
  const failures = new Map<number, string>();
  const parts = request.parts.map((part, i) => {
    const raised = isScript(part) ? raisedIn(replies[i]) : undefined;
    if (raised === undefined) return part;
    failures.set(i, raised);
    return remainsOf(part, raised);
  });
  return { request: { ...request, kind: request.kind === 'alone' ? 'alone' : 'exec', parts }, failures };
}

const ARGS_SHOWN = 14;
const BYTES_SHOWN = 150;

function shownCall(call: Call): string {
  const args = call.slice(0, ARGS_SHOWN).map((arg) => {
    const text = arg instanceof Uint8Array ? Buffer.from(arg).toString('latin1') : String(arg);
    return JSON.stringify(text.length > BYTES_SHOWN ? `${text.slice(0, 20)}… (${text.length} bytes)` : text);
  });
  return [...args, ...(call.length > ARGS_SHOWN ? [`… (${call.length} arguments)`] : [])].join(', ');
}

function shownPart(part: Part): string[] {
  if (!isScript(part)) return [shownCall(part)];
  const lines = [...part.calls.map((call) => `redis.${part.by}(${shownCall(call)})`), ENDINGS[part.ending]];
  return [part.isFunction ? 'function:' : 'script:', ...lines.map((line) => `  ${line}`)];
}

export function shown(action: Action): string {
  if (action.kind === 'checkpoint') return 'a checkpoint';
  if (action.kind === 'grant') return `a grant of ${action.roomBytes ?? 'unlimited'} bytes`;
  if (action.kind === 'setting') return `CONFIG SET ${action.name} ${action.value}`;
  const { kind, parts, db, hasId, isRetry, afterMs } = action;
  const notes = [`after ${afterMs} ms`, ...(db === 0 ? [] : [`database ${db}`]), ...(hasId ? ['with an id'] : [])];
  if (isRetry === true) notes.push('a retry');
  const lines = parts.flatMap(shownPart);
  const body = kind === 'alone' ? lines : [`${kind}:`, ...lines.map((line) => `  ${line}`)];
  return `(${notes.join(', ')}) ${body.join('\n')}`;
}
