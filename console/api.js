// The console's requests to its node. Commands run as the logged-in user.

/** @typedef {import('./format.js').Bytes} Bytes */

/** The node does not answer: it is down, or the network is. */
export class Unreachable extends Error {}
/** The login has ended. */
export class LoggedOut extends Error {}
/** The node refused the request. The message is its error text. */
export class Refused extends Error {}
/** The user lacks the permission. Do not retry: each refusal adds an entry to ACL LOG. */
export class Forbidden extends Refused {}
/** The request or its replies exceed the console's limit. */
export class TooLarge extends Refused {}

const ANSWER_MS_MAX = 20_000;

/**
 * @param {string} name @param {object} [body] a POST where there is one @param {number} [msMax] @returns {Promise<any>}
 */
export async function ask(name, body, msMax = ANSWER_MS_MAX) {
  /** @type {Response} */
  let response;
  try {
    response = await fetch(`/console/${name}`, {
      signal: AbortSignal.timeout(msMax),
      ...(body === undefined
        ? {}
        : { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
    });
  } catch {
    throw new Unreachable('This node does not answer.');
  }
  const answer = await response.json().catch(() => ({ error: `The node answered with ${response.status}.` }));
  if (response.ok) return answer;
  if (response.status === 413) throw new TooLarge(String(answer.error));
  throw response.status === 401 ? new LoggedOut(kindly(String(answer.error))) : refusal(String(answer.error));
}

/** @param {string} error */
export const refusal = (error) => new (error.startsWith('NOPERM') ? Forbidden : Refused)(kindly(error));

/** Turns a Redis error reply into a sentence for the user. @param {string} error */
export function kindly(error) {
  const denied = /^NOPERM .*?'([^']+)'/.exec(error) ?? /^NOPERM (.*)/.exec(error);
  if (/^NOPERM .* all keys of the index/.test(error))
    return `Your user may not read all keys of this index (${denied?.[1]}). An administrator can allow it.`;
  if (error.startsWith('NOPERM'))
    return `Your user may not do this${denied?.[1] === undefined ? '' : ` (${denied[1]})`}. An administrator can allow it.`;
  if (error.startsWith('WRONGPASS')) return 'Wrong user or password.';
  if (error.startsWith('NOAUTH')) return 'This node requires a password.';
  if (error.startsWith('MOVED ')) return `Another node serves this key: ${error.split(' ')[2]}.`;
  if (/^CLUSTERDOWN .*slot/.test(error)) return "No shard serves this key's slot at present.";
  if (error.startsWith('CLUSTERDOWN'))
    return 'There is no leader: a majority of the nodes is unreachable, or an election is in progress.';
  return error.replace(/^(ERR|DENIED|WRONGTYPE|MISCONF|TRYAGAIN|SYNTAXERR|LIMIT) /, '');
}

/** @typedef {(Bytes | number)[]} Command */
/**
 * A precondition for a write: the write does nothing if `read` no longer gives the reply that the page shows.
 * @typedef {{ key: Bytes,
 * read: Command, reply: any }} Seen
 */
/** @typedef {{ db?: number, write?: boolean, seen?: Seen | undefined }} How */

/**
 * Runs commands and returns all replies, errors as {error}.
 * @param {Command[]} commands @param {How} [how] @returns {Promise<any[]>}
 */
export async function runAll(commands, how = {}) {
  return commands.length === 0 ? [] : (await ask('run', { commands, ...how })).replies;
}

/** @param {any} reply @returns {string | undefined} */
export const errorOf = (reply) =>
  typeof reply === 'object' && reply !== null && 'error' in reply ? kindly(reply.error) : undefined;

/**
 * Runs one command and returns its reply. Throws an error reply.
 * @param {Command} command @param {How} [how] @returns {Promise<any>}
 */
export async function run(command, how) {
  const [reply] = await runAll([command], how);
  if (errorOf(reply) !== undefined) throw refusal(reply.error);
  return reply;
}

/** Turns a list of alternating names and values into an object. @param {any} list @returns {Record<string, any>} */
export function fieldsOf(list) {
  /** @type {Record<string, any>} */
  const fields = {};
  if (Array.isArray(list)) for (let i = 0; i + 1 < list.length; i += 2) fields[String(list[i])] = list[i + 1];
  return fields;
}

/** @param {any} info INFO's text @returns {Record<string, string>} */
export const infoOf = (info) =>
  Object.fromEntries(
    Array.from(String(info).matchAll(/^([^#:\r\n]+):(.*?)\r?$/gm), ([, name, value]) => [name, value]),
  );
