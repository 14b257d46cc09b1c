// The last bytes of a data disk, and who may use them. Clients' writes stop first, then spill files and a store in the
// data directory. So a snapshot can still be made, confirmed and published, which frees the log.
import { MiB } from './limits.ts';

/** Share of a disk, up to a limit. */
export interface Reserve {
  readonly share: number;
  readonly bytesMax: number;
}

/** Space that clients' writes may not use. */
export const LEFT_BY_WRITES: Reserve = { share: 1 / 8, bytesMax: 64 * MiB };
/** Space that only the log may use. */
export const LEFT_TO_LOG: Reserve = { share: 1 / 32, bytesMax: 16 * MiB };

export const reserveOn = (diskBytes: number, { share, bytesMax }: Reserve): number =>
  Math.min(bytesMax, share * diskBytes);

/** Takes the result of statfs(2). Some file systems tell no size, and count as having room. */
export const freeBytesOf = ({
  bsize,
  blocks,
  bavail,
}: Readonly<Record<'bsize' | 'blocks' | 'bavail', number>>): number => (blocks === 0 ? Infinity : bavail * bsize);
