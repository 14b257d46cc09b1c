// Checks of PFSELFTEST: registers keep their values, both forms agree, estimates are close. Must take only
// milliseconds, since the node serves no one meanwhile.
import { Prng } from '../../base/prng.ts';
import { writeUint32 } from '../../base/uint.ts';
import { estimate } from './hyperloglog-estimate.ts';
import { HyperLogLog, REGISTERS, VALUES } from './hyperloglog.ts';

const ELEMENTS = 100_000;
/** Six standard errors. */
const ERROR_MAX = (6 * 1.04) / Math.sqrt(REGISTERS);
const SEED = 1;
/** Size at which the sparse HyperLogLog becomes dense, which is faster than walking long runs. */
const SPARSE_BYTES_MAX = 3000;

export function selfTestError(): string | undefined {
  return registerError() ?? estimateError();
}

function registerError(): string | undefined {
  const random = new Prng(SEED);
  const wanted = Uint8Array.from({ length: REGISTERS }, () => random.below(64));
  const found = new Uint8Array(REGISTERS);
  const dense = new HyperLogLog();
  dense.writeDense(wanted);
  dense.readInto(found);
  const wrong = wanted.findIndex((value, i) => found[i] !== value);
  return wrong === -1 ? undefined : `Register ${wrong} should be ${wanted[wrong]} but is ${found[wrong]}`;
}

function estimateError(): string | undefined {
  const element = new Uint8Array(8);
  const [sparse, dense] = [new HyperLogLog(), new HyperLogLog()];
  sparse.clear();
  dense.writeDense(new Uint8Array(REGISTERS));
  for (let count = 1, checked = 1; count <= ELEMENTS; count++) {
    writeUint32(element, 0, count);
    sparse.add(element, 0, 8, SPARSE_BYTES_MAX);
    dense.add(element, 0, 8, 0);
    if (count !== checked) continue;
    checked *= 10;
    const [one, other] = [sparse, dense].map((each) => {
      const counts = new Uint32Array(VALUES);
      each.count(counts);
      return Number(estimate(counts));
    });
    if (one !== other) return `dense/sparse disagree: ${other} and ${one} of ${count}`;
    if (Math.abs(one! - count) > Math.ceil(ERROR_MAX * count)) return `Too big error. card:${count} estimate:${one}`;
  }
  return undefined;
}
