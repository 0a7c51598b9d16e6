/** Keys: who may use them, for what, and what the HSM reports about them. */
import { createCipheriv, createHash, type KeyObject, randomBytes } from 'node:crypto';
import type { Material, ValueOf } from '../files/objects.ts';
import { HsmError } from '../protocol/errors.ts';
import {
  type KeyOrigin,
  type KeyUsage,
  keyOrigins,
  keyUsages,
  LABEL,
  MAX_EXPORTS,
  MAX_EXPORTS_OF_KEY,
  MAX_KEYS,
} from '../protocol/values.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';

export type Key = ValueOf<'key'>;

const HANDLE_SIZE = 8;
const LINEAGE_SIZE = 16;
export const AES_KEY_SIZE = 32;
const MAX_UNWRAPPED_AT_ONCE = 500;

export interface NewKey {
  readonly label: string;
  readonly usage: KeyUsage;
  readonly origin: KeyOrigin;
  readonly extractable: boolean;
  readonly material: Material;
}

/** Looks up keys in the vault and enforces ownership, sharing, usage and quotas. */
export class Keys {
  readonly #hsm: UnlockedHsm;

  constructor(hsm: UnlockedHsm) {
    this.#hsm = hsm;
  }

  /**
   * Returns a key that the user owns or that is shared with the user. Throws `not-found`, also for keys of other
   * users, and `key-usage`.
   */
  forUse(handle: string, user: string, usage: KeyUsage): Key {
    const key = this.visible(handle, user);
    if (keyUsages[key.usage] !== usage)
      throw new HsmError('key-usage', `the key is for ${keyUsages[key.usage]}, not for ${usage}`);
    return key;
  }

  /** Returns a key that the user may use. Throws `not-found` for any other, so as not to reveal that it exists. */
  visible(handle: string, user: string): Key {
    const key = this.#hsm.vault.get('key', handle);
    if (key === undefined || !this.#mayUse(handle, key, user))
      throw new HsmError('not-found', 'the user has no key with this handle');
    return key;
  }

  /** Returns a key that the user owns. Throws `not-found`, or `not-allowed` if the user may only use it. */
  owned(handle: string, user: string): Key {
    const key = this.visible(handle, user);
    if (key.owner !== user) throw new HsmError('not-allowed', 'only the owner of the key may do this');
    return key;
  }

  /** A page in the order of handles, which starts after the handle `after`. */
  find(user: string, label: string, after: string, limit: number): readonly (readonly [string, Key])[] {
    return [...this.#hsm.vault.entries('key')]
      .filter(([handle, key]) => handle > after && (label === '' || key.label === label))
      .filter(([handle, key]) => this.#mayUse(handle, key, user))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .slice(0, limit);
  }

  /** Throws `refused` if the label is invalid, and `full` if the cluster has the maximum number of keys. */
  requireQuota(label: string): void {
    if (!LABEL.test(label))
      throw new HsmError('refused', 'a label must have 1 to 126 printable ASCII characters');
    if (this.#hsm.vault.count('key') >= MAX_KEYS) throw new HsmError('full', 'there are 3,300 keys');
  }

  info(handle: string, key: Key) {
    const { material: _, ...shown } = key;
    return {
      handle,
      ...shown,
      sharedWith: isShareable(key) ? this.sharees(handle) : [],
      exports: this.exports(handle).length,
      uses: this.#hsm.uses.total(handle),
    };
  }

  /** Returns the users that have a stored share of the key, even if its usage forbids sharing. */
  sharees(handle: string): readonly string[] {
    return this.#ofHandle('share', handle).map(([id]) => id.slice(handle.length + 1));
  }

  /** Throws `full`. Receipts are never deleted and must fit into a backup, so their number is limited. */
  requireExportQuota(handle: string): void {
    if (this.exports(handle).length >= MAX_EXPORTS_OF_KEY || this.#hsm.vault.count('export') >= MAX_EXPORTS)
      throw new HsmError(
        'full',
        'a key can be wrapped at most 100 times, with a total of 10,000 per cluster',
      );
  }

  /** Returns the export receipts of a key, in the order in which this HSM stored them. */
  exports(handle: string): readonly Uint8Array[] {
    return this.#ofHandle('export', handle).map(([, { receipt }]) => receipt);
  }

  /** Returns the export receipts of all keys, including deleted ones, sorted by id. */
  everyExport(): readonly { readonly id: string; readonly receipt: Uint8Array }[] {
    return [...this.#hsm.vault.entries('export')]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([id, { receipt }]) => ({ id, receipt }));
  }

  /** Returns unwrapped keys in the order of their handles, after the given one. */
  unwrapped(after: string) {
    return [...this.#hsm.vault.entries('key')]
      .filter(([handle, { origin }]) => handle > after && keyOrigins[origin] === 'unwrapped')
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .slice(0, MAX_UNWRAPPED_AT_ONCE)
      .map(([handle, { lineage, created }]) => ({ handle, lineage, created }));
  }

  #ofHandle<K extends 'share' | 'export'>(
    kind: K,
    handle: string,
  ): readonly (readonly [string, ValueOf<K>])[] {
    return [...this.#hsm.vault.entries(kind)].filter(([id]) => id.startsWith(`${handle}/`));
  }

  /** "Public keys are visible to all" (CloudHSM user guide). */
  #mayUse(handle: string, key: Key, user: string): boolean {
    if (key.owner === user || key.material.type === 'public') return true;
    return isShareable(key) && this.#hsm.vault.get('share', `${handle}/${user}`) !== undefined;
  }
}

/** Keys of key stores cannot be shared: a share would still be valid after the key store is disconnected. */
export const isShareable = ({ usage }: Key): boolean => keyUsages[usage] !== 'kms';

/** Returns the material of a key that the HSM holds itself. Throws `key-usage` for a key in a device. */
export function inSoftware({ material }: Key): KeyObject {
  if (material.type === 'device')
    throw new HsmError('key-usage', 'the key is in a device, which only encrypts with it');
  return material;
}

/** Returns a random key handle of 16 hexadecimal digits. */
export const newHandle = (): string => randomBytes(HANDLE_SIZE).toString('hex');

/** Builds the object to store for a new key, with a new lineage id and its check value. */
export const keyOf = (owner: string, { usage, origin, ...rest }: NewKey): Key => ({
  ...rest,
  owner,
  usage: keyUsages.indexOf(usage),
  origin: keyOrigins.indexOf(origin),
  neverExtractable: origin === 'generated' && !rest.extractable,
  created: Date.now(),
  lineage: randomBytes(LINEAGE_SIZE).toString('hex'),
  checkValue: checkValue(rest.material),
});

/** PKCS #11 v3.1, section 4.10.2 (CKA_CHECK_VALUE) for AES keys. */
function checkValue(material: Material): Buffer {
  if (material.type === 'device') return Buffer.alloc(0);
  if (material.type !== 'secret') {
    const der = material.export({ type: 'spki', format: 'der' });
    return createHash('sha256').update(der).digest().subarray(0, 3);
  }
  const cipher = createCipheriv('aes-256-ecb', material, null);
  return cipher.update(Buffer.alloc(16)).subarray(0, 3);
}
