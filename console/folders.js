// Sorts the names of keys into folders, by their parts up to each colon. Names may have any bytes, so a folder's path is
// a latin1 text: one character for each byte.

/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {{ path: string, name: Bytes }} Folder */

const SEPARATOR = ':';
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns a text that sorts as the name's bytes do. @param {Bytes} name */
export const latin1Of = (name) =>
  typeof name === 'string'
    ? Array.from(new TextEncoder().encode(name), (byte) => String.fromCharCode(byte)).join('')
    : atob(name.base64);

/** @param {string} latin1 @returns {Bytes} */
function bytesOf(latin1) {
  try {
    return utf8.decode(Uint8Array.from(latin1, (char) => char.charCodeAt(0)));
  } catch {
    return { base64: btoa(latin1) };
  }
}

/** Returns the folders from the top down to this one. @param {string} path @returns {Folder[]} */
export function foldersAlong(path) {
  let above = '';
  return path
    .split(SEPARATOR)
    .slice(0, -1)
    .map((part) => ({ path: (above += part + SEPARATOR), name: bytesOf(part + SEPARATOR) }));
}

/** Content of one folder, as far as a scan has come. A key that would be alone in a subfolder is listed itself. */
export class Listing {
  #path;
  /** Number of keys below each subfolder, by its path. @type {Map<string, number>} */
  #counts = new Map();

  /** @param {string} path ends with the separator; empty for the top */
  constructor(path) {
    this.#path = path;
  }

  /** Pattern for SCAN. */
  get match() {
    return bytesOf(`${this.#path.replace(/[*?[\]\\]/g, '\\$&')}*`);
  }

  /** Subfolders in the order of their names. @returns {(Folder & { keys: number })[]} */
  get folders() {
    return [...this.#counts]
      .filter(([, keys]) => keys > 1)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([path, keys]) => ({ path, name: bytesOf(path.slice(this.#path.length)), keys }));
  }

  /** Counts the keys of a step of the scan. @param {Bytes[]} names */
  add(names) {
    for (const name of names) {
      const path = this.#subfolderOf(name);
      if (path !== undefined) this.#counts.set(path, (this.#counts.get(path) ?? 0) + 1);
    }
  }

  /** Returns true if one of `folders` stands for this key. @param {Bytes} name */
  hides(name) {
    return (this.#counts.get(this.#subfolderOf(name) ?? '') ?? 0) > 1;
  }

  /** @param {Bytes} name */
  #subfolderOf(name) {
    const latin1 = latin1Of(name);
    const end = latin1.indexOf(SEPARATOR, this.#path.length);
    return end < 0 ? undefined : latin1.slice(0, end + 1);
  }
}
