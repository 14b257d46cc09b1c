// Doubles as Redis writes them from 7.2 on. The digits are those of Grisu2 (Loitsch, "Printing Floating-Point Numbers
// Quickly and Accurately with Integers", 2010). They always read back as the same double, but are not always the
// fewest or the nearest, so String(value) can't stand in: 1e23 is 99999999999999990000000.
//
// The paper's 64-bit integers are sums of two doubles here, since BigInt is several times slower. Indexes typed arrays
// directly.

const TWO_16 = 0x1_0000;
const TWO_24 = 0x100_0000;
const TWO_32 = 0x1_0000_0000;
const TWO_48 = TWO_24 * TWO_24;
const TWO_52 = TWO_48 * 16;
const TWO_62 = TWO_52 * 1024;
const TWO_63 = TWO_62 * 2;
const LOG10_OF_2 = 0.3010299956639812;
const DIGIT_0 = 0x30;

/** Powers of ten that scale a value: every eighth, from 1e-348 on. Other ones would give other digits. */
const POWER_FIRST = -348;
const POWER_STEP = 8;
/** Most bits that a scaled value has behind its binary point. It has at least 32. */
const FRACTION_BITS_MAX = 60;

/** Power of ten, rounded to 64 bits: 10^decimal ≈ (high · 2^48 + middle · 2^24 + low) · 2^binary. */
interface Power {
  readonly decimal: number;
  readonly binary: number;
  readonly high: number;
  readonly middle: number;
  readonly low: number;
}

const powers = new Map<number, Power>();

function powerOfTen(decimal: number): Power {
  const spareBits = 1300;
  const one = 1n << BigInt(spareBits);
  const ten = BigInt(`1${'0'.repeat(Math.abs(decimal))}`);
  const wide = decimal < 0 ? one / ten : one * ten;
  const excessBits = wide.toString(2).length - 64;
  const rounded = ((wide >> BigInt(excessBits - 1)) + 1n) >> 1n;
  const limb = (shift: bigint): number => Number(BigInt.asUintN(24, rounded >> shift));
  return { decimal, binary: excessBits - spareBits, high: limb(48n), middle: limb(24n), low: limb(0n) };
}

/** Returns the least power that leaves a 64-bit integer times 2^exponent at most FRACTION_BITS_MAX bits of fraction. */
function powerFor(exponent: number): Power {
  const least = (-exponent - FRACTION_BITS_MAX - 1) * LOG10_OF_2;
  const decimal = POWER_FIRST + Math.ceil((least - POWER_FIRST) / POWER_STEP) * POWER_STEP;
  let power = powers.get(decimal);
  if (power === undefined) powers.set(decimal, (power = powerOfTen(decimal)));
  return power;
}

/** Integer of 64 bits: high · 2^32 + low. */
class Scaled {
  high = 0;
  low = 0;

  /** Becomes the rounded upper half of (significand + offset) · power, plus `margin`. */
  set(significand: number, offset: number, power: Power, margin: number): void {
    const sum = significand + offset;
    const lostInSum = offset - (sum - significand);
    const high = Math.floor(sum / TWO_48);
    const middle = Math.floor((sum - high * TWO_48) / TWO_24);
    const low = sum - high * TWO_48 - middle * TWO_24 + lostInSum;
    const at24 = low * power.middle + middle * power.low + Math.floor((low * power.low) / TWO_24);
    const at48 = low * power.high + middle * power.middle + high * power.low + Math.floor(at24 / TWO_24);
    const at64 = (middle * power.high + high * power.middle) * 256 + Math.floor(at48 / TWO_16 + 0.5) + margin;
    const carry = Math.floor(at64 / TWO_32);
    this.high = high * power.high + carry;
    this.low = at64 - carry * TWO_32;
  }

  minus(other: Scaled): number {
    return (this.high - other.high) * TWO_32 + (this.low - other.low);
  }
}

const bits = new DataView(new ArrayBuffer(8));
/** Scaled value, and the ends of the interval of numbers that surely read back as it. */
const scaled = new Scaled();
const upper = new Scaled();
const lower = new Scaled();
const digits = Buffer.alloc(20);

/** Returns `value` as Redis 8.8 writes a score; "inf", "-inf", "nan", "-0". Whole numbers up to 2^62 are exact. */
export function shortestText(value: number): string {
  if (Number.isSafeInteger(value)) return Object.is(value, -0) ? '-0' : String(value);
  if (Number.isInteger(value) && Math.abs(value) <= TWO_62) return String(BigInt(value));
  // With so few binary places the decimal expansion is exact, and no other as short reads back.
  if (Number.isInteger(value * 16) && Math.abs(value) < 1e11) return String(value);
  return shortestFloatText(value);
}

/** Treats whole numbers like all others, as DEBUG DIGEST does: 100000000 is "1e+8". */
export function shortestFloatText(value: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (value < 0 || Object.is(value, -0)) return `-${shortestFloatText(-value)}`;
  if (value === Infinity) return 'inf';
  return value === 0 ? '0' : grisu2(value);
}

function grisu2(value: number): string {
  bits.setFloat64(0, value);
  const biased = bits.getUint16(0) >>> 4;
  const fraction = (bits.getUint32(0) & 0xf_ffff) * TWO_32 + bits.getUint32(4);
  let significand = (biased === 0 ? fraction : TWO_52 + fraction) * 2048;
  let exponent = Math.max(biased, 1) - 1086;
  let halfGap = 1024;
  for (; significand < TWO_63; exponent--) {
    significand *= 2;
    halfGap *= 2;
  }
  const power = powerFor(exponent);
  scaled.set(significand, 0, power, 0);
  upper.set(significand, halfGap, power, -1);
  // Below a power of two, doubles are twice as dense.
  lower.set(significand, fraction === 0 ? -halfGap / 2 : -halfGap, power, 1);
  return textInInterval(-(exponent + power.binary + 64), -power.decimal);
}

/** Takes digits of `upper` until the rest is within the interval. `place` is the decimal exponent of a scaled 1. */
function textInInterval(fractionBits: number, place: number): string {
  let width = upper.minus(lower);
  let aboveValue = upper.minus(scaled);
  let { high, low } = upper;
  const one = 1 << (fractionBits - 32);
  let unit = one;
  for (; unit * 10 <= high; place++) unit *= 10;
  for (let count = 0, isFraction = false; ; place--) {
    let digit = Math.floor(high / unit);
    high -= digit * unit;
    let rest = high * TWO_32 + low;
    if (isFraction ? rest < width : rest <= width) {
      // Lowers the last digit while that stays in the interval and comes nearer to the value.
      for (const step = unit * TWO_32; width - rest >= step && aboveValue - rest > step / 2; rest += step) digit--;
      digits[count++] = DIGIT_0 + digit;
      return layOut(digits.toString('latin1', 0, count), place);
    }
    digits[count++] = DIGIT_0 + digit;
    isFraction = unit === one;
    if (isFraction) {
      const carry = Math.floor((low * 10) / TWO_32);
      high = high * 10 + carry;
      low = low * 10 - carry * TWO_32;
      width *= 10;
      aboveValue *= 10;
    } else unit /= 10;
  }
}

/** Writes significant · 10^place, with an exponent where Redis has one. */
function layOut(significant: string, place: number): string {
  const exponent = place + significant.length - 1;
  if (place >= 0 && place < 8) return significant + '0'.repeat(place);
  if (place < 0 && (place > -7 || Math.abs(exponent) < 4)) {
    if (exponent < 0) return `0.${'0'.repeat(-exponent - 1)}${significant}`;
    return `${significant.slice(0, place)}.${significant.slice(place)}`;
  }
  const fraction = significant.length > 1 ? `.${significant.slice(1)}` : '';
  return `${significant.slice(0, 1)}${fraction}e${exponent < 0 ? '' : '+'}${exponent}`;
}
