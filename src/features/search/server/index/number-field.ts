// Fields of the types NUMERIC and GEO. A document's list has its different numbers; a place is its score, as in a sorted
// set of places.
import { ByteWriter } from '../../../../base/byte-writer.ts';
import { strtod } from '../../../../base/strtod.ts';
import { LATITUDE_MAX, LONGITUDE_MAX, scoreAt } from '../../../../commands/geo/cells.ts';
import { parseSafeInteger } from '../../../../resp/args.ts';
import { endOf, Kind, kindAt, textAt } from '../../../json/machine/packed.ts';
import { numberOf } from '../../machine/arg-reader.ts';
import type { Work } from '../pace.ts';
import { Field, LIST_BYTES_MAX } from './field.ts';
import { type Ordinal, Postings, TREE_UNITS } from './store.ts';
import { scalarFrom, scalarText, Unfit } from './values.ts';

/** Longest text of a number or a place. */
const TEXT_BYTES_MAX = 1024;

export const isPlace = (longitude: number, latitude: number): boolean =>
  Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX;

/** Reads "longitude,latitude"; a space may stand for the comma. */
function placeScore(text: string): number {
  const [longitude = NaN, latitude = NaN, ...more] = text.trim().split(/[ ,]+/).map(numberOf);
  if (more.length > 0 || !isPlace(longitude, latitude)) throw new Unfit('it is no longitude and latitude');
  return scoreAt(longitude, latitude);
}

export class NumberField extends Field {
  readonly postings = new Postings(this.store);
  readonly #list = new ByteWriter();

  #numberAt(bytes: Uint8Array, at: number): number {
    const [start, end] = [textAt(bytes, at), endOf(bytes, at)];
    if (end - start > TEXT_BYTES_MAX) throw new Unfit('it is too long');
    if (this.schema.type === 'GEO') return placeScore(scalarText(bytes, at));
    // In JSON a string is no number, whatever it says.
    const isNumber = this.schema.path === undefined || kindAt(bytes, at) === Kind.number;
    const whole = parseSafeInteger(bytes, start, end);
    const value = Number.isNaN(whole) ? strtod(bytes, start, end) : whole;
    if (!isNumber || Number.isNaN(value)) throw new Unfit('it is no number');
    return value;
  }

  *add(ordinal: Ordinal, bytes: Uint8Array, start: number, end: number): Work {
    const list = this.#list;
    try {
      for (let at = scalarFrom(bytes, start, end); at < end; at = scalarFrom(bytes, endOf(bytes, at), end)) {
        const value = this.#numberAt(bytes, at);
        if (list.length === LIST_BYTES_MAX) throw new Unfit('it has too many numbers');
        if (list.length === 0 || !this.postings.has(value, ordinal)) {
          this.postings.add(value, ordinal);
          list.double(value);
        }
        if (this.store.pace.spend(2 * TREE_UNITS)) yield;
      }
    } finally {
      this.keep(ordinal, list.bytes, list.length);
      list.clear();
    }
  }

  *remove(ordinal: Ordinal): Work {
    const count = this.open(ordinal) >>> 3;
    const { doubles, unit } = this;
    for (let i = 0; i < count; i++) {
      this.postings.remove(doubles[unit + i]!, ordinal);
      if (this.store.pace.spend(TREE_UNITS)) yield;
    }
    this.keep(ordinal);
  }

  override *free(): Work {
    yield* super.free();
    yield* this.postings.free();
  }
}
