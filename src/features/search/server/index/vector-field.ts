// Fields of the type VECTOR. Each vector is kept as bytes, with the length of the error that rounding has made. That
// gives a lower bound of its distance to a query, and only vectors which the bound does not exclude are read in full: a
// hash's from the keyspace, a JSON document's from its list, which spares the parsing. Hot: indexes typed arrays
// directly.
//
// A vector's row: four doubles (the scale of its bytes, the error's length, its own length, one unused), and the bytes.
import { latin1Of } from '../../../../base/latin1.ts';
import type { ByteSpan } from '../../../../store/keyspace/types.ts';
import { copyInto } from '../../../../store/memory/bytes.ts';
import { narrowed, shortFloat } from '../../../json/machine/floats.ts';
import { CONTAINER_HEAD_BYTES, countAt, endOf, Kind, kindAt, textAt } from '../../../json/machine/packed.ts';
import { DIMENSIONS_MAX, type FieldSchema, type VectorSchema, type VectorType } from '../../machine/schema.ts';
import { Trainer } from '../cells/trainer.ts';
import type { Work } from '../pace.ts';
import { Field } from './field.ts';
import type { Ordinal, Store } from './store.ts';
import { Unfit } from './values.ts';
import { LINE_BYTES, STRIDE } from './vector-kernels.ts';
import {
  DOUBLES_AT,
  FLOATS_AT,
  type FullVector,
  PAGE_BYTES,
  QUERY_AT,
  QUERY_DOUBLES_AT,
  type QueryNumbers,
  SHORTS_AT,
} from './vector-memory.ts';

const [SCALE, ERROR, LENGTH] = [0, 1, 2];
const HEAD_BYTES = 32;
/** Limits of lengths, within which squares neither overflow nor vanish. */
const [LENGTH_MIN, LENGTH_MAX] = [1e-150, 1e150];
/** Share of the lengths by which a bound stays clear of the rounding errors of doubles. */
const MARGIN = 1e-9;
/** Most by which computing in 32-bit floats understates an error: as a share of it, and of the vector's length. */
const [FLOAT_SUM_ERROR, FLOAT_ERROR] = [1e-3, 1e-6];

/** Vector that is being read from JSON. No field uses it across a pause. */
const scratch = new Float64Array(DIMENSIONS_MAX);

const ELEMENT_BYTES: Readonly<Record<VectorType, number>> = {
  FLOAT64: 8,
  FLOAT32: 4,
  FLOAT16: 2,
  BFLOAT16: 2,
  INT8: 1,
  UINT8: 1,
};

const SHORT_TYPES = { FLOAT16: 'FP16', BFLOAT16: 'BF16' } as const;

function decode(type: VectorType, { bytes, start, end }: ByteSpan, into: Float64Array): void {
  const { length } = into;
  if (end - start !== length * ELEMENT_BYTES[type])
    throw new Unfit(`it has ${end - start} bytes, not ${length * ELEMENT_BYTES[type]}`);
  const view = new DataView(bytes.buffer, bytes.byteOffset + start, end - start);
  if (type === 'FLOAT32') for (let i = 0; i < length; i++) into[i] = view.getFloat32(4 * i, true);
  else if (type === 'FLOAT64') for (let i = 0; i < length; i++) into[i] = view.getFloat64(8 * i, true);
  else if (type === 'INT8') for (let i = 0; i < length; i++) into[i] = view.getInt8(i);
  else if (type === 'UINT8') for (let i = 0; i < length; i++) into[i] = view.getUint8(i);
  else for (let i = 0; i < length; i++) into[i] = shortFloat(view.getUint16(2 * i, true), SHORT_TYPES[type]);
}

function lengthFrom(squares: number): number {
  const length = Math.sqrt(squares);
  if (!(length < LENGTH_MAX)) throw new Unfit('it has a number that is not finite, or too large');
  return length;
}

/** A vector as whole numbers: they times `scale` differ from it by a vector no longer than `error`. */
interface Rounded {
  readonly scale: number;
  readonly error: number;
  readonly length: number;
}

export type QueryVector = Rounded & FullVector & QueryNumbers;

export class VectorField extends Field {
  readonly vector: VectorSchema;
  readonly trainer: Trainer;
  /** Returns a hash's value. */
  readonly #valueOf: (ordinal: Ordinal) => ByteSpan;
  readonly #paddedDimensions: number;
  readonly #rowBytes: number;
  readonly #rowsOfPage: number;
  /** Addresses of the pages; 0: none yet. */
  readonly #pages: number[] = [];
  #pageBytes = 0;
  readonly #full: Float64Array;
  /** Type of the numbers in a JSON document's list. */
  readonly #listType: 'FLOAT32' | 'FLOAT64';
  /** The last `add` has thrown, so the `remove` that follows has no vector to take from the trainer. */
  #wasUnfit = false;

  constructor(store: Store, schema: FieldSchema, valueOf: (ordinal: Ordinal) => ByteSpan) {
    super(store, schema);
    this.vector = schema.vector!;
    this.trainer = new Trainer(store, this);
    this.#valueOf = valueOf;
    this.#paddedDimensions = Math.ceil(this.vector.dimensions / STRIDE) * STRIDE;
    this.#rowBytes = HEAD_BYTES + this.#paddedDimensions;
    this.#rowsOfPage = Math.floor(PAGE_BYTES / this.#rowBytes);
    this.#full = scratch.subarray(0, this.vector.dimensions);
    this.#listType = this.vector.type === 'FLOAT64' ? 'FLOAT64' : 'FLOAT32';
  }

  /** Work of `bound`, in units of Pace. */
  get boundUnits(): number {
    return 4 + this.#paddedDimensions / 100;
  }

  get usedBytes(): number {
    return this.#pageBytes + this.trainer.usedBytes;
  }

  override get tableBytes(): number {
    return super.tableBytes + this.#pageBytes;
  }

  *add(ordinal: Ordinal, bytes: Uint8Array, start: number, end: number): Work {
    const { pace, vectors } = this.store;
    const { dimensions, type } = this.vector;
    const page = Math.floor(ordinal / this.#rowsOfPage);
    while (this.#pages.length <= page) this.#pages.push(0);
    if (this.#pages[page] === 0) this.#pageBytes += PAGE_BYTES;
    this.#pages[page] ||= vectors.allocate();
    this.#wasUnfit = true;
    if (this.schema.path === undefined) this.#load(type, { bytes, start: textAt(bytes, start), end });
    else {
      this.#keepNumbers(ordinal, bytes, start, end);
      this.#loadStored(ordinal);
    }
    const vector = this.#measured();
    this.#wasUnfit = false;
    const row = this.#rowOf(ordinal);
    const { scale, error, length } = this.#round(vector.fullLength, 127);
    vectors.kernels.toBytes(row + HEAD_BYTES, SHORTS_AT, this.#paddedDimensions);
    vectors.doubles[row / 8 + SCALE] = scale;
    vectors.doubles[row / 8 + ERROR] = error;
    vectors.doubles[row / 8 + LENGTH] = length;
    this.trainer.add(ordinal, vector);
    if (pace.spend(this.schema.path === undefined ? dimensions : 16 * dimensions)) yield;
  }

  /** Writes the loaded vector to SHORTS_AT, up to ±`levels`; for COSINE, at length 1. At scale 0 any shorts will do. */
  #round(fullLength: number, levels: number): Rounded {
    const isUnit = this.vector.metric === 'COSINE';
    const length = isUnit ? 1 : fullLength;
    if (fullLength < LENGTH_MIN) return { scale: 0, error: isUnit ? 0 : LENGTH_MIN, length: 0 };
    const { kernels } = this.store.vectors;
    const count = this.#paddedDimensions;
    kernels.demote(FLOATS_AT, DOUBLES_AT, count, 1 / fullLength);
    const factor = Math.fround(levels / kernels.largest(FLOATS_AT, count));
    kernels.narrow(SHORTS_AT, FLOATS_AT, count, factor);
    const error = Math.sqrt(kernels.narrowingError(FLOATS_AT, count, factor)) / factor;
    return { scale: length / factor, error: length * (error * (1 + FLOAT_SUM_ERROR) + FLOAT_ERROR), length };
  }

  /** Reads a JSON array into `#full`, and keeps it as the document's list. */
  #keepNumbers(ordinal: Ordinal, bytes: Uint8Array, start: number, end: number): void {
    const full = this.#full;
    if (kindAt(bytes, start) !== Kind.array || endOf(bytes, start) !== end || countAt(bytes, start) !== full.length)
      throw new Unfit(`it is not one array of ${full.length} numbers`);
    const text = latin1Of(bytes, start, end);
    for (let i = 0, at = start + CONTAINER_HEAD_BYTES; i < full.length; i++, at = endOf(bytes, at))
      full[i] =
        kindAt(bytes, at) === Kind.number
          ? Number(text.slice(textAt(bytes, at) - start, endOf(bytes, at) - start))
          : NaN;
    const { type } = this.vector;
    if (type === 'FLOAT16' || type === 'BFLOAT16')
      for (let i = 0; i < full.length; i++) full[i] = narrowed(full[i]!, SHORT_TYPES[type]);
    const kept = this.#listType === 'FLOAT64' ? full : new Float32Array(full);
    this.keep(ordinal, new Uint8Array(kept.buffer), kept.byteLength);
  }

  *remove(ordinal: Ordinal): Work {
    this.keep(ordinal);
    if (!this.#wasUnfit) this.trainer.remove(ordinal);
    this.#wasUnfit = false;
    if (this.store.pace.spend(10)) yield;
  }

  override *free(): Work {
    for (const page of this.#pages) if (page !== 0) this.store.vectors.free(page);
    yield* this.trainer.free();
    yield* super.free();
  }

  #rowOf(ordinal: Ordinal): number {
    const page = (ordinal / this.#rowsOfPage) | 0;
    return this.#pages[page]! + (ordinal - page * this.#rowsOfPage) * this.#rowBytes;
  }

  /** Throws Unfit. */
  queryOf(blob: Uint8Array): QueryVector {
    const { dimensions, type } = this.vector;
    const span = { bytes: blob, start: 0, end: blob.length };
    const count = this.#paddedDimensions;
    const buffer = new ArrayBuffer(10 * count);
    const [full, levels] = [new Float64Array(buffer, 0, count), new Int16Array(buffer, 8 * count)];
    if (this.#pages.length === 0) {
      // There may be no memory before the first vector. Levels of 0 still give valid bounds for those that come.
      decode(type, span, full.subarray(0, dimensions));
      const fullLength = lengthFrom(full.reduce((sum, each) => sum + each * each, 0));
      const length = this.vector.metric === 'COSINE' ? 1 : fullLength;
      return { scale: 0, error: length, length, at: QUERY_DOUBLES_AT, full, fullLength, levels };
    }
    this.#load(type, span);
    const { fullLength } = this.#measured();
    full.set(this.store.vectors.doubles.subarray(DOUBLES_AT / 8, DOUBLES_AT / 8 + count));
    // No sum of products may leave 32 bits.
    const levelsMax = Math.min(0x7fff, Math.floor(0x7fff_ffff / (128 * dimensions)));
    const { scale, error, length } = this.#round(fullLength, levelsMax);
    levels.set(this.store.vectors.shorts.subarray(SHORTS_AT / 2, SHORTS_AT / 2 + count));
    return { scale, error, length, at: QUERY_DOUBLES_AT, full, fullLength, levels };
  }

  /** Speeds up `bound` for a document that comes out of order. */
  prefetch(ordinal: Ordinal): void {
    this.store.vectors.kernels.prefetch(this.#rowOf(ordinal), Math.ceil(this.#rowBytes / LINE_BYTES));
  }

  /** Returns a number that is at most `distance`. The document must have a vector. */
  bound(ordinal: Ordinal, query: QueryVector): number {
    const { vectors } = this.store;
    const row = this.#rowOf(ordinal);
    const head = row / 8;
    const { doubles } = vectors;
    const error = doubles[head + ERROR]!;
    const length = doubles[head + LENGTH]!;
    vectors.use(query);
    const rounded =
      vectors.kernels.dot(row + HEAD_BYTES, QUERY_AT, this.#paddedDimensions) * doubles[head + SCALE]! * query.scale;
    // By Cauchy and Schwarz, an error changes the product by at most its length times the other vector's.
    const productMax = rounded + query.length * error + query.error * (length + error);
    const squares = length * length + query.length * query.length;
    const bound = this.vector.metric === 'L2' ? squares - 2 * productMax : 1 - productMax;
    return this.#inPrecision(bound - MARGIN * squares - LENGTH_MIN);
  }

  read(ordinal: Ordinal): FullVector | undefined {
    if (this.fingerprintOf(ordinal) === 0) return undefined;
    this.#loadStored(ordinal);
    return this.#measured();
  }

  /** Puts a vector at DOUBLES_AT, where no field uses it across a pause. Throws Unfit. */
  #load(type: VectorType, span: ByteSpan): void {
    const { bytes, doubles, kernels } = this.store.vectors;
    const { dimensions } = this.vector;
    const count = this.#paddedDimensions;
    if (type === 'FLOAT32' && span.end - span.start === 4 * dimensions) {
      copyInto(span.bytes, span.start, span.end, bytes, FLOATS_AT);
      kernels.promote(DOUBLES_AT, FLOATS_AT, count);
    } else decode(type, span, doubles.subarray(DOUBLES_AT / 8, DOUBLES_AT / 8 + dimensions));
    if (dimensions < count) doubles.fill(0, DOUBLES_AT / 8 + dimensions, DOUBLES_AT / 8 + count);
  }

  #loadStored(ordinal: Ordinal): void {
    this.store.pace.spend(40 + this.vector.dimensions / 4);
    if (this.schema.path === undefined) return this.#load(this.vector.type, this.#valueOf(ordinal));
    const end = this.open(ordinal);
    this.#load(this.#listType, { bytes: new Uint8Array(this.words.buffer, 8 * this.unit, end), start: 0, end });
  }

  /** Returns the loaded vector. Throws Unfit. */
  #measured(): FullVector {
    const squares = this.store.vectors.kernels.exactProduct(DOUBLES_AT, DOUBLES_AT, this.#paddedDimensions);
    return { at: DOUBLES_AT, fullLength: lengthFrom(squares) };
  }

  /** Returns the squared distance for L2, 1 − the product for IP, and 1 − the cosine for COSINE. */
  distance(ordinal: Ordinal, query: QueryVector): number {
    const { vectors } = this.store;
    const { metric } = this.vector;
    const count = this.#paddedDimensions;
    this.#loadStored(ordinal);
    vectors.use(query);
    if (metric === 'L2') return this.#inPrecision(vectors.kernels.exactDistance(DOUBLES_AT, query.at, count));
    const product = vectors.kernels.exactProduct(DOUBLES_AT, query.at, count);
    if (metric === 'IP') return this.#inPrecision(1 - product);
    const { fullLength } = this.#measured();
    if (fullLength < LENGTH_MIN || query.fullLength < LENGTH_MIN) return 1;
    return this.#inPrecision(Math.max(0, 1 - product / (fullLength * query.fullLength)));
  }

  /** Rounds as Redis's results are rounded. Rounding keeps the order, so a bound stays one. */
  #inPrecision(value: number): number {
    return this.vector.type === 'FLOAT64' ? value : Math.fround(value);
  }
}
