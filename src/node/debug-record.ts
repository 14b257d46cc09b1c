// Ends this process when it applies a DEBUG RECORD, in one of the ways in which a faulty command could, for tests of
// how the cluster continues.
import { LocalFault } from '../base/assert.ts';
import { OperationalError } from '../base/errors.ts';

/** `node`: name of the node concerned; '': all. */
export function faultOf(self: string): (kind: string, node: string) => void {
  return (kind, node) => {
    if (node !== '' && node !== self) return;
    switch (kind) {
      case 'throw':
        throw new LocalFault('DEBUG RECORD THROW');
      case 'loop':
        for (;;);
      case 'heap':
        return fillHeap();
      default:
        throw new OperationalError('CONFIG', `DEBUG RECORD ${kind}: unknown fault`);
    }
  };
}

function fillHeap(): never {
  const kept: unknown[] = [];
  for (;;) kept.push(Array.from({ length: 1000 }, (_, i) => ({ i })));
}
