// The console's requests to its node. Commands run as the logged-in user.

/** @typedef {import('./format.js').Bytes} Bytes */

/** The node does not answer: it is down, or the network is. */
export class Unreachable extends Error {}
/** A request that may change something has no result: it may have run, or may still run. */
export class Unknown extends Unreachable {
  /** @param {string} why @param {string} [advice] */
  constructor(why, advice = 'Check it before you try again.') {
    super(`The outcome is unknown: ${why}. ${advice}`);
    this.why = why;
  }
}
/** Requests that may change something, and have no result yet. */
let actionsUnderWay = 0;
/** The login has ended. An action under way may have run before: a restarted node, or another one, knows nothing of it. */
export class LoggedOut extends Error {
  constructor() {
    const unknown = ' The outcome of your last action is unknown: check it before you try again.';
    super(`Log in again.${actionsUnderWay > 0 ? unknown : ''}`);
  }
}
/** The node refused the request. The message is its error text. */
export class Refused extends Error {}
/** The user lacks the permission. Do not retry: each refusal adds an entry to ACL LOG. */
export class Forbidden extends Refused {}
/** The request or its replies exceed the console's limit. */
export class TooLarge extends Refused {}
/** The node runs the command only once the user has confirmed it. The message says what the command does. */
export class Unconfirmed extends Refused {}

const ANSWER_MS_MAX = 20_000;
/** Pauses before a request is sent again, after its connection broke. */
const RESEND_MS = [0, 500];

/** Header that names the page's login. The node refuses the page once another tab has replaced that login. */
let ofLogin = {};
/** @param {string} login */
export const bindTo = (login) => void (ofLogin = { 'holdfast-login': login });

/** @param {number} ms */
export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Sends a request: a POST if it has a body. A POST gets an id, so it runs once however often the page, the browser or
 * a proxy sends it. If no answer comes, a POST throws Unknown.
 * @param {string} name @param {object} [body] @param {number} [msMax] @returns {Promise<any>}
 */
export async function ask(name, body, msMax = ANSWER_MS_MAX) {
  const signal = AbortSignal.timeout(msMax);
  if (body === undefined) return send(name, signal);
  actionsUnderWay++;
  return sendWithId(name, signal, body).finally(() => actionsUnderWay--);
}

/** @param {string} name @param {AbortSignal} signal @param {object} body */
async function sendWithId(name, signal, body) {
  const id = crypto.getRandomValues(new Uint32Array(4)).join('-');
  for (let tries = 0; ; tries++) {
    try {
      return await send(name, signal, body, { 'idempotency-key': id });
    } catch (error) {
      if (!(error instanceof Unreachable) || error instanceof Unknown) throw error;
      const ms = RESEND_MS[tries];
      if (ms === undefined || signal.aborted) throw new Unknown('the node did not answer');
      await pause(ms);
    }
  }
}

/**
 * Sends a POST that does no harm if it runs twice. It has no id: reads would displace the ids of the writes.
 * @param {string} name @param {object} body @param {number} [msMax] @returns {Promise<any>}
 */
export const query = (name, body, msMax = ANSWER_MS_MAX) => send(name, AbortSignal.timeout(msMax), body);

/** @param {string} name @param {AbortSignal} signal @param {object} [body] @param {object} [headers] */
async function send(name, signal, body, headers) {
  const response = await fetch(`/console/${name}`, {
    signal,
    headers: { ...ofLogin, ...headers, ...(body && { 'content-type': 'application/json' }) },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  }).catch(() => undefined);
  const answer = await response?.json().catch(() => undefined);
  // An answer may break off, and a proxy that has lost the node sends an error page of its own.
  if (response === undefined || [502, 504].includes(response.status) || (answer === undefined && !isRefusal(response)))
    throw new Unreachable('This node does not answer.');
  if (response.ok) return answer;
  const error = String(answer?.error ?? `The node answered with ${response.status}.`);
  if (response.status === 413) throw new TooLarge(error);
  if (response.status === 428) throw new Unconfirmed(error);
  throw response.status === 401 ? new LoggedOut() : refusal(error);
}

/** @param {Response} response */
const isRefusal = ({ status }) => status >= 400 && status < 500;

/** Returns the exception for an error reply. @param {string} error */
export function refusal(error) {
  if (error.startsWith('UNCERTAIN ')) return new Unknown(error.slice('UNCERTAIN '.length));
  return new (error.startsWith('NOPERM') ? Forbidden : Refused)(kindly(error));
}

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
/** @typedef {{ db?: number, write?: boolean }} How */

/**
 * Runs commands and returns all replies, errors as {error}. Commands that change anything need `write`.
 * @param {Command[]} commands @param {How} [how] @returns {Promise<any[]>}
 */
export async function runAll(commands, how = {}) {
  return commands.length === 0 ? [] : (await (how.write ? ask : query)('run', { commands, ...how })).replies;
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
