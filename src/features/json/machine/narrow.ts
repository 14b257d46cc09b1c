// The option FPHA of JSON.SET: rounds every array that holds only numbers to a type of floats.
import type { ByteWriter } from '../../../base/byte-writer.ts';
import { JsonError, JsonErrors } from './errors.ts';
import { floatText, type FloatType, narrowed, shortest } from './floats.ts';
import { type Meter, Ticks } from './meter.ts';
import {
  CONTAINER_HEAD_BYTES,
  countAt,
  DOCUMENT_BYTES_MAX,
  endOf,
  isContainer,
  Kind,
  kindAt,
  numberAt,
  putContainer,
  putNumber,
  setContainerHead,
} from './packed.ts';

/** Price of a number that is read, rounded and written again. */
const NUMBER_TICKS = 12 * Ticks.value;

function hasOnlyNumbers(bytes: Uint8Array, container: number): boolean {
  for (let at = container + CONTAINER_HEAD_BYTES, end = endOf(bytes, container); at < end; at = endOf(bytes, at))
    if (kindAt(bytes, at) !== Kind.number) return false;
  return true;
}

/** Writes the packed value `bytes` to `out` with its arrays rounded. Throws a JsonError. */
export function narrowArrays(bytes: Uint8Array, type: FloatType, out: ByteWriter, meter: Meter): void {
  const open: Array<{ readonly from: number; readonly to: number; readonly isRounded: boolean }> = [];
  for (let at = 0; at < bytes.length;) {
    meter.spend(Ticks.value);
    if (isContainer(bytes, at)) {
      open.push({ from: at, to: putContainer(out, kindAt(bytes, at)), isRounded: hasOnlyNumbers(bytes, at) });
      at += CONTAINER_HEAD_BYTES;
    } else if (open.at(-1)?.isRounded === true) {
      meter.spend(NUMBER_TICKS);
      const value = narrowed(numberAt(bytes, at), type);
      if (!Number.isFinite(value)) throw new JsonError(`OVERFLOW value out of range for ${type.replace('FP', 'F')}`);
      putNumber(out, floatText(shortest(value, type)));
      at = endOf(bytes, at);
    } else out.put(bytes, at, (at = endOf(bytes, at)));
    if (out.length > DOCUMENT_BYTES_MAX) throw new JsonError(JsonErrors.tooLarge);
    while (open.length > 0 && at === endOf(bytes, open.at(-1)!.from)) {
      const { from, to } = open.pop()!;
      setContainerHead(out.bytes, to, out.length, countAt(bytes, from));
    }
  }
}
