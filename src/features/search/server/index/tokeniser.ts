// Splits UTF-8 into tokens. Every index splits at ASCII other than letters, digits and `_`, as Redis does. Those whose
// definition says so also split at Unicode's punctuation and spaces. A backslash makes the next character part of a
// token. Hot: indexes typed arrays directly.
import { latin1Of } from '../../../../base/latin1.ts';
import { separates, termOf, unescaped } from './text.ts';

/**
 * Code points of the categories P and Z in Unicode 14.0, with the next-line character and the two spaces without width.
 * Nodes must agree on them, so they never change: other separators need another tag in the definition.
 */
const SEPARATOR_RANGES = `
  85 a0-a1 a7 ab b6-b7 bb bf 37e 387 55a-55f 589-58a 5be 5c0 5c3 5c6 5f3-5f4 609-60a 60c-60d 61b 61d-61f 66a-66d 6d4
  700-70d 7f7-7f9 830-83e 85e 964-965 970 9fd a76 af0 c77 c84 df4 e4f e5a-e5b f04-f12 f14 f3a-f3d f85 fd0-fd4 fd9-fda
  104a-104f 10fb 1360-1368 1400 166e 1680 169b-169c 16eb-16ed 1735-1736 17d4-17d6 17d8-17da 1800-180a 1944-1945
  1a1e-1a1f 1aa0-1aa6 1aa8-1aad 1b5a-1b60 1b7d-1b7e 1bfc-1bff 1c3b-1c3f 1c7e-1c7f 1cc0-1cc7 1cd3 2000-200b 2010-2029
  202f-2043 2045-2051 2053-205f 207d-207e 208d-208e 2308-230b 2329-232a 2768-2775 27c5-27c6 27e6-27ef 2983-2998
  29d8-29db 29fc-29fd 2cf9-2cfc 2cfe-2cff 2d70 2e00-2e2e 2e30-2e4f 2e52-2e5d 3000-3003 3008-3011 3014-301f 3030 303d
  30a0 30fb a4fe-a4ff a60d-a60f a673 a67e a6f2-a6f7 a874-a877 a8ce-a8cf a8f8-a8fa a8fc a92e-a92f a95f a9c1-a9cd
  a9de-a9df aa5c-aa5f aade-aadf aaf0-aaf1 abeb fd3e-fd3f fe10-fe19 fe30-fe52 fe54-fe61 fe63 fe68 fe6a-fe6b feff
  ff01-ff03 ff05-ff0a ff0c-ff0f ff1a-ff1b ff1f-ff20 ff3b-ff3d ff3f ff5b ff5d ff5f-ff65 10100-10102 1039f 103d0 1056f
  10857 1091f 1093f 10a50-10a58 10a7f 10af0-10af6 10b39-10b3f 10b99-10b9c 10ead 10f55-10f59 10f86-10f89 11047-1104d
  110bb-110bc 110be-110c1 11140-11143 11174-11175 111c5-111c8 111cd 111db 111dd-111df 11238-1123d 112a9 1144b-1144f
  1145a-1145b 1145d 114c6 115c1-115d7 11641-11643 11660-1166c 116b9 1173c-1173e 1183b 11944-11946 119e2 11a3f-11a46
  11a9a-11a9c 11a9e-11aa2 11c41-11c45 11c70-11c71 11ef7-11ef8 11fff 12470-12474 12ff1-12ff2 16a6e-16a6f 16af5
  16b37-16b3b 16b44 16e97-16e9a 16fe2 1bc9f 1da87-1da8b 1e95e-1e95f`;

const SEPARATORS = new Set(
  SEPARATOR_RANGES.trim()
    .split(/\s+/)
    .flatMap((range) => {
      const [first = 0, last = first] = range.split('-').map((digits) => parseInt(digits, 16));
      return Array.from({ length: last - first + 1 }, (_, i) => first + i);
    }),
);
const BACKSLASH = 0x5c;

/** Returns the length of the separator beyond ASCII that begins here, or 0. */
function unicodeSeparatorAt(bytes: Uint8Array, at: number, end: number): number {
  const lead = bytes[at]!;
  const length = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  if (lead < 0xc2 || lead > 0xf4 || at + length > end) return 0;
  let point = lead & (0x7f >>> length);
  for (let i = at + 1; i < at + length; i++) {
    if (bytes[i]! >>> 6 !== 2) return 0;
    point = (point << 6) | (bytes[i]! & 0x3f);
  }
  return SEPARATORS.has(point) ? length : 0;
}

export class Tokeniser {
  /** The present token is bytes[start, end). */
  readonly bytes: Uint8Array;
  start: number;
  end: number;
  /** The present token has only ASCII, and no backslash. */
  isPlain = true;
  readonly #limit: number;
  readonly #splitsAtUnicode: boolean;

  constructor(bytes: Uint8Array, splitsAtUnicode: boolean, start = 0, end = bytes.length) {
    this.bytes = bytes;
    this.start = this.end = start;
    this.#limit = end;
    this.#splitsAtUnicode = splitsAtUnicode;
  }

  /** Goes to the next token. Returns false at the end. */
  next(): boolean {
    const { bytes } = this;
    const limit = this.#limit;
    let start = this.end;
    let at = start;
    this.isPlain = true;
    while (at < limit) {
      const c = bytes[at]!;
      const gap = c < 0x80 ? (separates(c) ? 1 : 0) : this.#splitsAtUnicode ? unicodeSeparatorAt(bytes, at, limit) : 0;
      if (gap === 0) {
        if (c >= 0x80 || c === BACKSLASH) this.isPlain = false;
        at += c === BACKSLASH && at + 1 < limit ? 2 : 1;
      } else if (at === start) start = at += gap;
      else break;
    }
    this.start = start;
    this.end = at;
    return at > start;
  }

  /** Returns the present token as an index has it. */
  term(): string {
    return termOf(unescaped(latin1Of(this.bytes, this.start, this.end)), false);
  }
}

/** Splits a token of a query, in latin1, at the separators beyond ASCII. Escapes stay. */
export function piecesOf(token: string): string[] {
  if (!/[\x80-\xff]/.test(token)) return [token];
  const bytes = Buffer.from(token, 'latin1');
  const pieces: string[] = [];
  let start = 0;
  for (let at = 0; at < bytes.length;) {
    const gap = unicodeSeparatorAt(bytes, at, bytes.length);
    if (gap === 0) at += bytes[at] === BACKSLASH ? 2 : 1;
    else {
      pieces.push(token.slice(start, at));
      start = at += gap;
    }
  }
  return [...pieces, token.slice(start)].filter((piece) => piece !== '');
}
