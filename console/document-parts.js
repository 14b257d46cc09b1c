// Reads the parts of a JSON document by their paths, so that no reply grows with the document. Values stay the node's
// text: JSON.parse would round large numbers.
import { errorOf, refusal, Refused, run, runAll } from './api.js';
import { shown } from './format.js';
import { elementsOf } from './json-text.js';

/** @typedef {import('./key.js').Place} Place */
/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {{ label: string, path: string }} Address */
/**
 * A value in a document. `type` is undefined if the value is gone, and `text` if it is too large for a row.
 * @typedef {Address & { type: string | undefined, size: number, text: string | undefined }} Part
 */

const ROW_BYTES_MAX = 4 * 1024;
/** Most bytes that are read at once. With every byte escaped they still fit into a reply of the console. */
export const READ_BYTES_MAX = 512 * 1024;

/** Reads the values at these addresses. @param {Place} at @param {Address[]} addresses @returns {Promise<Part[]>} */
async function partsAt(at, addresses) {
  const replies = await readAll(
    at,
    addresses.flatMap(({ path }) => describing(at, path)),
  );
  return withTexts(
    at,
    addresses.map((address, i) => partOf(address, replies[2 * i]?.[0], replies[2 * i + 1]?.[0])),
  );
}

/** @param {Place} at */
export const readRoot = (at) => partsAt(at, [{ label: '$', path: '$' }]);

/**
 * Reads each member by a path of its own. A path with all names would skip a deleted one, and shift the others' values.
 * @param {Place} at @param {string} path @param {Bytes[]} names
 */
export const readMembers = (at, path, names) =>
  partsAt(
    at,
    names.map((name) => ({ label: shown(name) || '""', path: `${path}[${JSON.stringify(textOf(name))}]` })),
  );

/**
 * Reads the elements [from, to) as a slice, since the node goes through the array from its start for each path.
 * @param {Place} at @param {string} path @param {number} from @param {number} to @returns {Promise<Part[]>}
 */
export async function readElements(at, path, from, to) {
  const slice = `${path}[${from}:${to}]`;
  const [types, sizes] = await readAll(at, describing(at, slice));
  /** @type {Part[]} */
  const parts = (types ?? []).map((/** @type {string} */ type, /** @type {number} */ i) =>
    partOf({ label: String(from + i), path: `${path}[${from + i}]` }, type, sizes?.[i]),
  );
  if (parts.reduce((sum, { size }) => sum + size, 0) > READ_BYTES_MAX) return withTexts(at, parts);
  const texts = await readTexts(at, slice);
  return parts.map((part, i) => ({ ...part, text: texts[i] }));
}

/** Returns the JSON text of each match. @param {Place} at @param {string} path */
export const readTexts = async ({ key, db }, path) => elementsOf(shown(await run(['JSON.GET', key, path], { db })));

/**
 * Returns the reply for the one match of a path. Throws if the value is gone or has another type by now.
 * @param {Place} at @param {'JSON.ARRLEN' | 'JSON.OBJLEN' | 'JSON.OBJKEYS'} command @param {string} path
 */
export async function inquire({ key, db }, command, path) {
  const reply = (await run([command, key, path], { db }))?.[0] ?? null;
  if (reply === null) throw new Refused('Another client has changed this document. Open the key again.');
  return reply;
}

/** @param {Place} at @param {Part[]} parts @returns {Promise<Part[]>} */
async function withTexts(at, parts) {
  const small = parts.filter(({ size }) => size <= ROW_BYTES_MAX);
  const replies = await readAll(
    at,
    small.map(({ path }) => ['JSON.GET', at.key, path]),
  );
  small.forEach((part, i) => (part.text = elementsOf(shown(replies[i]))[0]));
  return parts;
}

/** Throws the first error reply. @param {Place} at @param {import('./api.js').Command[]} commands */
async function readAll({ db }, commands) {
  const replies = await runAll(commands, { db });
  const failed = replies.find((reply) => errorOf(reply) !== undefined);
  if (failed !== undefined) throw refusal(failed.error);
  return replies;
}

/** @param {Place} at @param {string} path */
const describing = ({ key }, path) => [
  ['JSON.TYPE', key, path],
  ['JSON.DEBUG', 'MEMORY', key, path],
];

/** @param {Address} address @param {string | undefined} type @param {number | undefined} size @returns {Part} */
const partOf = (address, type, size = 0) => ({ ...address, type, size, text: undefined });

/** @param {Bytes} name */
const textOf = (name) => (typeof name === 'string' ? name : shown(name));
