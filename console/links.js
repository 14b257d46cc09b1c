// Links to keys and folders, as URL fragments: #keys/DB/KEY?in=DB/FOLDER. Names are percent-encoded, so that they can
// hold any bytes.

/** @typedef {import('./format.js').Bytes} Bytes */

/**
 * The open key, and the database and the folder's path (folders.js) of the list.
 * @typedef {{ at: import('./key.js').Place | undefined, db: number, folder: string }} Address
 */

/** @param {string} latin1 */
const encoded = (latin1) =>
  latin1.replace(/[^\w.:-]/g, (char) => `%${char.charCodeAt(0).toString(16).padStart(2, '0')}`);
/** @param {string} text */
const decoded = (text) => text.replace(/%([0-9a-f]{2})/gi, (_, code) => String.fromCharCode(parseInt(code, 16)));

/** @param {number} db @param {Bytes} key */
export const linkOf = (db, key) =>
  `#keys/${db}/${typeof key === 'string' ? encodeURIComponent(key) : encoded(atob(key.base64))}`;

/** @param {Address} address */
export function hashOf({ at, db, folder }) {
  const link = at && linkOf(at.db, at.key);
  return folder === '' && db === (at?.db ?? 0) ? (link ?? '#keys') : `${link ?? '#keys/'}?in=${db}/${encoded(folder)}`;
}

/** @param {string} hash @returns {Address} */
export function addressOf(hash) {
  const [, link = hash, db, folder = ''] = /^(.*)\?in=(\d+)\/(.*)$/.exec(hash) ?? [];
  const at = linkedKey(link);
  return { at, db: Number(db ?? at?.db ?? 0), folder: decoded(folder) };
}

/** @param {string} hash @returns {Address['at']} undefined: it leads to no key */
function linkedKey(hash) {
  const [, db, name] = /^#keys\/(\d+)\/([^]+)$/.exec(hash) ?? [];
  if (db === undefined || name === undefined) return undefined;
  try {
    return { db: Number(db), key: decodeURIComponent(name) };
  } catch {
    return { db: Number(db), key: { base64: btoa(decoded(name)) } };
  }
}
