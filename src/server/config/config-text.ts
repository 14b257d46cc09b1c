// Converts the configuration file's bytes to text and back. CONFIG REWRITE must not alter what it doesn't change, but a
// file may come from anywhere. So a byte that is not valid UTF-8 becomes U+DC00 plus its value, which no valid text
// contains.
// Escapes in double quotes are bytes too: redis-server writes "\xc3\xa4" for an ä.

const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const encoder = new TextEncoder();
const STRAY = /[\uDC80-\uDCFF]/u;
const STRAY_AT = 0xdc00;
const BOM = '\uFEFF';
const SEQUENCE_BYTES_MAX = 4;

/** Line ends of Windows, classic Mac OS and Unix, which one file may mix. */
export const LINE_END = /\r\n|\r|\n/;

function decoded(bytes: Uint8Array): string | undefined {
  try {
    return strict.decode(bytes);
  } catch {
    return undefined;
  }
}

export function textOf(bytes: Uint8Array): string {
  const whole = decoded(bytes);
  if (whole !== undefined) return whole;
  let text = '';
  for (let at = 0; at < bytes.length;) {
    let length = 1;
    while (length <= SEQUENCE_BYTES_MAX && decoded(bytes.subarray(at, at + length)) === undefined) length++;
    if (length > SEQUENCE_BYTES_MAX) {
      text += String.fromCharCode(STRAY_AT + bytes[at]!);
      at++;
    } else {
      text += strict.decode(bytes.subarray(at, at + length));
      at += length;
    }
  }
  return text;
}

export function bytesOf(text: string): Uint8Array {
  const chunks = text
    .split(/([\uDC80-\uDCFF])/u)
    .map((chunk) => (STRAY.test(chunk) ? Uint8Array.of(chunk.charCodeAt(0) - STRAY_AT) : encoder.encode(chunk)));
  const bytes = new Uint8Array(chunks.reduce((sum, chunk) => sum + chunk.length, 0));
  let at = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}

/** Returns the character of an escaped byte. `joined` combines characters that form UTF-8 together. */
export const byteAsText = (byte: number): string => String.fromCharCode(byte < 0x80 ? byte : STRAY_AT + byte);
export const joined = (text: string): string => (STRAY.test(text) ? textOf(bytesOf(text)) : text);

/** Returns the first byte that is not valid UTF-8. */
export function strayByte(text: string): number | undefined {
  const found = STRAY.exec(text)?.[0];
  return found === undefined ? undefined : found.charCodeAt(0) - STRAY_AT;
}

/** Returns a file's text without its byte-order mark, or an error if it is UTF-16. */
export function fileText(bytes: Uint8Array): string | { readonly error: string } {
  const [first, second] = bytes;
  const isUtf16 =
    (first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff) || bytes.subarray(0, 4).includes(0);
  if (isUtf16) return { error: 'it is in UTF-16, as some Windows programs write text: save it as UTF-8' };
  const text = textOf(bytes);
  return text.startsWith(BOM) ? text.slice(1) : text;
}
