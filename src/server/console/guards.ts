// Tells requests of this node's page from those that another page sends through the user's browser.
import type { HttpRequest } from '../../base/interfaces/http.ts';

/** Headers that forbid foreign content, inline scripts, and frames in other pages. */
export const SAFE_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; form-action 'none'; frame-ancestors 'none'; base-uri 'none'",
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
  'referrer-policy': 'no-referrer',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'cache-control': 'no-store',
};

const ADDRESS = /^(\[[0-9a-f:.]+\]|\d{1,3}(\.\d{1,3}){3})$/;

/**
 * Returns why a request is refused, if so. It must use an address or a known name of this machine: anyone can point a
 * name to this machine, but nobody can redirect an address.
 */
export function requestError({ headers, method }: HttpRequest, names: ReadonlySet<string>): string | undefined {
  const host = headers['host'] ?? '';
  const name = host.replace(/:\d+$/, '').toLowerCase();
  if (!ADDRESS.test(name) && name !== 'localhost' && !names.has(name)) {
    return (
      `'${name.slice(0, 100)}' is not a known name of this node. Use its address, or add the name to http-names ` +
      'in its configuration.'
    );
  }
  if (method === 'GET') return undefined;
  const { origin } = headers;
  if (origin !== undefined && origin.replace(/^https?:\/\//, '').toLowerCase() !== host.toLowerCase())
    return 'This request did not come from the console of this node.';
  // Other pages can send text and forms without permission, but not JSON.
  return headers['content-type']?.split(';')[0]?.trim() === 'application/json'
    ? undefined
    : 'Requests must be JSON, with the content type application/json.';
}
