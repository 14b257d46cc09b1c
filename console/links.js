// Links to keys, as URL fragments. The name is percent-encoded, so that it can hold any bytes.

/** @typedef {import('./format.js').Bytes} Bytes */

/** @param {number} db @param {Bytes} key */
export function linkOf(db, key) {
  const name =
    typeof key === 'string'
      ? encodeURIComponent(key)
      : atob(key.base64).replace(/[^]/g, (char) => `%${char.charCodeAt(0).toString(16).padStart(2, '0')}`);
  return `#keys/${db}/${name}`;
}

/** @param {string} hash @returns {{ db: number, key: Bytes } | undefined} undefined: it leads to no key */
export function linkedKey(hash) {
  const [, db, name] = /^#keys\/(\d+)\/([^]+)$/.exec(hash) ?? [];
  if (db === undefined || name === undefined) return undefined;
  try {
    return { db: Number(db), key: decodeURIComponent(name) };
  } catch {
    return {
      db: Number(db),
      key: { base64: btoa(name.replace(/%([0-9a-f]{2})/gi, (_, code) => String.fromCharCode(parseInt(code, 16)))) },
    };
  }
}
