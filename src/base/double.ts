// Doubles as Redis writes them. In 7.0 that is C's "%.17g" in the C locale, with glibc's rounding, digit for digit.
import { shortestText } from './shortest-double.ts';
import { withoutEnd } from './trim-end.ts';

const DIGITS = 17;
const DIGIT_0 = 0x30;

/** Choice of `reply-forms`. A command's context is one. */
export interface ReplyForms {
  readonly hasRedis8Forms: boolean;
}

/** Returns the text of a double in a reply. */
export const formatDouble = (value: number, forms: ReplyForms): string =>
  forms.hasRedis8Forms ? shortestText(value) : formatDouble17(value);

/** Returns `value` as printf("%.17g") prints it; "inf", "-inf", "nan". Always reads back as the same double. */
export function formatDouble17(value: number): string {
  if (Number.isSafeInteger(value)) return Object.is(value, -0) ? '-0' : String(value);
  if (Number.isNaN(value)) return 'nan';
  if (value === Infinity) return 'inf';
  if (value === -Infinity) return '-inf';
  // With so few binary places the decimal expansion has at most 15 digits, which both notations print.
  if (Number.isInteger(value * 16) && Math.abs(value) < 1e11) return String(value);
  const sign = value < 0 ? '-' : '';
  const [digits, exponent] = roundTo17(Math.abs(value));
  const significant = withoutEnd(digits, '0');
  if (exponent < -4 || exponent >= DIGITS) {
    const fraction = significant.length > 1 ? `.${significant.slice(1)}` : '';
    const magnitude = String(Math.abs(exponent)).padStart(2, '0');
    return `${sign}${significant.slice(0, 1)}${fraction}e${exponent < 0 ? '-' : '+'}${magnitude}`;
  }
  if (exponent < 0) return `${sign}0.${'0'.repeat(-exponent - 1)}${significant}`;
  const whole = digits.slice(0, exponent + 1);
  const fraction = significant.slice(exponent + 1);
  return fraction === '' ? `${sign}${whole}` : `${sign}${whole}.${fraction}`;
}

/**
 * Returns the 17 digits nearest to `value` > 0 and the decimal exponent of the first. toExponential rounds a tie away
 * from zero, C to even. A tie has exactly 18 digits, and a double that is no tie differs from one by at least 1e-40 of
 * its value.
 */
function roundTo17(value: number): [digits: string, exponent: number] {
  const [digits, exponent] = splitExponential(value.toExponential(DIGITS));
  const last = digits.charCodeAt(DIGITS) - DIGIT_0;
  if (last < 5) return [digits.slice(0, DIGITS), exponent];
  if (last === 5) {
    const [long, longExponent] = splitExponential(value.toExponential(60));
    const even = long.charCodeAt(DIGITS - 1) % 2 === 0;
    if (even && /^50*$/.test(long.slice(DIGITS))) return [long.slice(0, DIGITS), longExponent];
  }
  return splitExponential(value.toExponential(DIGITS - 1));
}

function splitExponential(text: string): [digits: string, exponent: number] {
  const e = text.indexOf('e');
  return [text.slice(0, 1) + text.slice(2, e), Number(text.slice(e + 1))];
}
