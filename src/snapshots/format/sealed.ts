// Detects an object that is encrypted although no key file is configured, by its first bytes
// (src/snapshots/stores/encrypted-store.ts).
import { OperationalError } from '../../base/errors.ts';

const MAGIC = 'HOLDENC';

export function assertNotSealed(bytes: Uint8Array, where: string): void {
  if (Buffer.from(bytes.subarray(0, MAGIC.length)).toString('latin1') !== MAGIC) return;
  throw new OperationalError(
    'ENCRYPTION_KEY',
    `${where} is encrypted, but no key file is set; set object-store-key-file, or use --key-file`,
  );
}
