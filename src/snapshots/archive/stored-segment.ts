// Opens the segments of the archive, and tells a damaged one from a store that fails.
import { OperationalError } from '../../base/errors.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { readSegment } from '../format/archive-segments.ts';

/** Damaged or missing segment: its entries must be archived again from the log. */
export class DamagedSegment extends OperationalError {
  readonly key: string;
  constructor(key: string, cause: OperationalError) {
    super(cause.code, cause.message, { cause });
    this.key = key;
  }
}

export interface ArchivedSegment {
  readonly key: string;
  readonly firstIndex: number;
  readonly lastIndex: number;
}

/** Opens a segment, and checks it against its name. */
export async function openSegment(
  store: ObjectStore,
  clusterId: string,
  segment: ArchivedSegment,
): Promise<AsyncIterator<Uint8Array>> {
  const { key, firstIndex, lastIndex } = segment;
  const { header, entries, stop } = await readSegment(await store.get(key), key);
  if (header.clusterId !== clusterId || header.firstIndex !== firstIndex || header.lastIndex !== lastIndex) {
    await stop();
    throw new OperationalError(
      'OBJECT_DAMAGED',
      `${key} holds entries ${header.firstIndex} to ${header.lastIndex} of cluster ${header.clusterId}, which ` +
        'does not match its name',
    );
  }
  return entries[Symbol.asyncIterator]();
}

/** Wraps errors that mean a damaged or missing segment in DamagedSegment; returns others unchanged. */
export function damageOf(key: string, thrown: unknown): unknown {
  const isDamage =
    thrown instanceof OperationalError && (thrown.code === 'OBJECT_DAMAGED' || thrown.code === 'OBJECT_NOT_FOUND');
  return isDamage ? new DamagedSegment(key, thrown) : thrown;
}
