// Keys for writing and reading a log, from the operator's file (encryption-keys.ts).
//
// What must hold: new segments use the newest key, or none; segments with an older key, or with none, can still be
// read. A segment whose key is missing is neither damaged nor empty: it is refused and stays unchanged.
import { assert, must } from '../../base/assert.ts';
import { OperationalError } from '../../base/errors.ts';
import { type EncryptionKeys, readEncryptionKeys } from '../../platform/encryption-keys.ts';
import { type EntryForm, EncryptedForm, keyIdIn, plainForm } from './entry-form.ts';

/** Returns true if the log could be read with the right key. */
export const isKeyError = (thrown: unknown): boolean =>
  thrown instanceof OperationalError && ['ENCRYPTION_KEY', 'CONFIG'].includes(thrown.code);

export class LogKeys {
  static readonly none = new LogKeys(undefined, false);
  /** True if new segments are encrypted. */
  readonly encrypts: boolean;
  readonly #read: (() => EncryptionKeys) | undefined;
  #keys: EncryptionKeys | undefined;

  /**
   * Creates the keys; calls `read` once, when a key is first needed. Without `encrypts`, keys only open existing
   * segments.
   */
  constructor(read: (() => EncryptionKeys) | undefined, encrypts: boolean) {
    assert(read !== undefined || !encrypts, 'an encryption key must be set');
    this.#read = read;
    this.encrypts = encrypts;
  }

  /** Returns the keys in `file`; none if it is ''. */
  static of(file: string, encrypts = false): LogKeys {
    return new LogKeys(file === '' ? undefined : () => readEncryptionKeys(file), encrypts);
  }

  get #known(): EncryptionKeys | undefined {
    this.#keys ??= this.#read?.();
    return this.#keys;
  }

  /** Id of the key for new segments; undefined: none. */
  get currentId(): string | undefined {
    return this.encrypts ? must(this.#known).newest.id : undefined;
  }

  /** Returns whether a segment of this form may still be written to. */
  isCurrent({ keyId }: EntryForm): boolean {
    return keyId === this.currentId;
  }

  has(id: string): boolean {
    return this.#known?.byId(id) !== undefined;
  }

  /** Returns the form of a new segment. */
  makeForm(): EntryForm {
    return this.encrypts ? EncryptedForm.make(must(this.#known).newest) : plainForm;
  }

  /**
   * Returns the form of the segment at `path`, whose header has this key part. Throws OperationalError ENCRYPTION_KEY
   * if its key is missing.
   */
  formOf(keyPart: Uint8Array, path: string): EntryForm {
    const id = keyIdIn(keyPart);
    const refuse = (text: string): OperationalError =>
      new OperationalError(
        'ENCRYPTION_KEY',
        `${path} is encrypted with key ${JSON.stringify(id)}, ${text}. Nothing was changed`,
      );
    const keys = this.#known;
    if (keys === undefined) throw refuse('but no key file is set; set object-store-key-file, or use --key-file');
    const key = keys.byId(id);
    if (key === undefined)
      throw refuse(
        `which is not in ${keys.path} (it has ${keys.ids.map((known) => JSON.stringify(known)).join(', ')}); add the line of that key`,
      );
    const form = EncryptedForm.of(id, key, keyPart);
    if (form === undefined) throw refuse(`but ${keys.path} has a different key under that id; put the right key there`);
    return form;
  }
}
