/**
 * Access control for the keys and other PKCS #11 objects in an HSM: which objects a user may see, use and
 * manage, and what the HSM reports about them. An object is either stored in the vault (the HSM's persistent
 * objects) or belongs to one session.
 *
 * A *receipt* is a signed record that a key was exported. A key and its copies have the same random *lineage*
 * id. A *device* is a hardware HSM that holds a cluster's keys.
 */

import type { KeyObject } from 'node:crypto';
import { randomBytes } from '@lockholm/base/crypto/random';
import { CKA, CKK, CKO } from '../../pkcs11/constants.ts';
import type { Key, Material, ValueOf } from '../files/objects.ts';
import { fromTemplate, isSet, numberOf } from '../objects/attributes.ts';
import { checkValue, inSoftware } from '../objects/key-record.ts';
import { publicKeyOf } from '../objects/material.ts';
import { type HsmObject, hasSecret, objectOf } from '../objects/object.ts';
import { HsmError } from '../protocol/errors.ts';
import { UNWRAPPED_PAGE } from '../protocol/host-messages.ts';
import { type KeyProtection, type KeyUsage, keyOrigins, keyUsages, MAX_KEYS } from '../protocol/values.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';
import type { Session } from '../users/sessions.ts';

const HANDLE_SIZE = 8;

/** Looks up objects in the vault and in sessions, and enforces ownership, sharing and quotas. */
export class Keys {
  /**
   * The material of session keys that were exported without a stored receipt. They MUST NOT become stored
   * keys.
   */
  readonly leftUnrecorded = new WeakSet<Material>();
  readonly #hsm: UnlockedHsm;
  readonly #resolved = new WeakMap<Key, HsmObject>();

  constructor(hsm: UnlockedHsm) {
    this.#hsm = hsm;
  }

  /**
   * Invalidates the cached attributes of a key. It MUST be called when an object of kind `attribute` has
   * changed.
   */
  attributeChanged(id: string): void {
    const key = this.#hsm.vault.get('key', id.slice(0, 2 * HANDLE_SIZE));
    if (key !== undefined) this.#resolved.delete(key);
  }

  /** Returns a stored key of this usage that the user may use. Throws `not-found`, `key-usage`. */
  forUse(handle: string, session: Session, usage: KeyUsage): HsmObject {
    const key = this.#stored(handle, session.user);
    if (keyUsages[key.usage] !== usage)
      throw new HsmError('key-usage', `the key is for ${keyUsages[key.usage]}, not for ${usage}`);
    return key;
  }

  /**
   * Returns an object that the session may use. Throws `not-found` for any other object, so as not to reveal
   * that it exists.
   */
  visible(handle: string, session: Session): HsmObject {
    return session.objects.get(handle) ?? this.#stored(handle, session.user);
  }

  /**
   * Returns an object that the user owns. Throws `not-found`, or `not-allowed` if the user may only use it.
   */
  owned(handle: string, session: Session): HsmObject {
    const key = this.visible(handle, session);
    if (key.owner !== session.user)
      throw new HsmError('not-allowed', 'only the owner of the key may do this');
    return key;
  }

  /** Returns the objects that the session may use, in the order of their handles. */
  allVisible({ user, objects }: Session): readonly HsmObject[] {
    return [...this.allStored().filter((each) => this.#mayUse(each, user)), ...objects.values()].sort(
      byHandle,
    );
  }

  /** Returns the stored objects of all users. */
  allStored(): readonly HsmObject[] {
    return [...this.#hsm.vault.entries('key')].map(([handle, key]) => this.#resolve(handle, key));
  }

  /** Returns the objects of all users and sessions. */
  all(): readonly HsmObject[] {
    return [...this.allStored(), ...this.#hsm.parts.sessions.objects()];
  }

  /**
   * Returns the keys of all users and sessions that have this material, or are the other half of its pair.
   */
  withMaterial(material: KeyObject): readonly HsmObject[] {
    const wanted = publicKeyOf(material);
    const candidates = [checkValue(material, CKK.AES), checkValue(material, CKK.GENERIC_SECRET)];
    return this.all().filter(
      (each) =>
        candidates.some((candidate) => candidate.equals(each.checkValue)) &&
        publicKeyOf(inSoftware(each)).equals(wanted) &&
        (material.type === 'public' || hasSecret(each)),
    );
  }

  /** Returns the handles of all objects that are copies of one another. */
  withLineage(lineage: string): readonly string[] {
    return this.all().flatMap((each) => (each.lineage === lineage ? each.handle : []));
  }

  /** Whether the key is a session key without a stored copy. */
  isTransient(key: HsmObject): boolean {
    return !isStored(key) && !this.allStored().some(({ lineage }) => lineage === key.lineage);
  }

  /** Whether an administrator has ever set or cleared CKA_TRUSTED of the key or of its public half. */
  wasEverTrusted({ handle }: HsmObject): boolean {
    return this.#hsm.vault.get('attribute', `${handle}/${CKA.TRUSTED}`) !== undefined;
  }

  /**
   * Returns the protection that the HSM guarantees for a secret or private key. Only the attributes that the
   * key was created with count.
   */
  protectionOf(key: HsmObject): KeyProtection {
    if (key.neverExtractable) return 'never-leaves';
    const first = this.#hsm.vault.get('key', key.extension?.original || key.handle)?.extension;
    // Whether the original key was created so that it can be wrapped only under trusted keys.
    const isBound = isSet(fromTemplate(first?.attributes ?? []), 'WRAP_WITH_TRUSTED') && !first?.original;
    return isBound && !mayBeKnownOutside(key) ? 'trusted-wrap' : 'as-its-blob';
  }

  /** Whether a stored copy of the key would lack the receipt of an export. */
  lacksReceipts(key: HsmObject): boolean {
    const prefix = receiptPrefix(key);
    return (
      this.leftUnrecorded.has(key.material) ||
      this.#hsm.vault.removed('export').some((id) => id.startsWith(prefix))
    );
  }

  /** Throws `full` unless the cluster has room for this many more objects. */
  requireQuota(more: number): void {
    if (this.#hsm.vault.count('key') + more > MAX_KEYS) throw new HsmError('full', 'there are 3,300 keys');
  }

  info(key: HsmObject) {
    const { material: _, ...shown } = key;
    return {
      ...shown,
      sharedWith: isShareable(key) ? this.sharees(key.handle) : [],
      exports: this.exports(receiptPrefix(key)).length,
      uses: this.#hsm.uses.total(key.handle),
    };
  }

  /** Returns the users that have a stored share of the key, even if its usage forbids sharing. */
  sharees(handle: string): readonly string[] {
    return this.#withPrefix('share', `${handle}/`).map(([id]) => id.slice(handle.length + 1));
  }

  /** Returns the export receipts with a `receiptPrefix`, in the order in which this HSM stored them. */
  exports(prefix: string): readonly Uint8Array[] {
    return this.#withPrefix('export', prefix).map(([, { receipt }]) => receipt);
  }

  /**
   * Returns the export receipts of all keys, including deleted ones, sorted by id. A removed receipt is
   * empty.
   */
  everyExport(): readonly { readonly id: string; readonly receipt: Uint8Array }[] {
    const { vault } = this.#hsm;
    return [
      ...[...vault.entries('export')].map(([id, { receipt }]) => ({ id, receipt })),
      ...vault.removed('export').map((id) => ({ id, receipt: new Uint8Array() })),
    ].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  /**
   * Returns one page of the stored keys that may be known outside the HSMs, such as imported keys, in handle
   * order, starting after `after`.
   */
  fromOutside(after: string) {
    return [...this.#hsm.vault.entries('key')]
      .filter(([handle, key]) => handle > after && mayBeKnownOutside(key))
      .map(([handle, { lineage, created, origin }]) => ({ handle, lineage, created, origin }))
      .sort(byHandle)
      .slice(0, UNWRAPPED_PAGE);
  }

  #stored(handle: string, user: string): HsmObject {
    const key = this.#hsm.vault.get('key', handle);
    const object = key && this.#resolve(handle, key);
    if (object === undefined || !this.#mayUse(object, user))
      throw new HsmError('not-found', 'the user has no key with this handle');
    if (object.extension?.managementQuorum || object.extension?.usageQuorum)
      throw new HsmError('not-allowed', 'the key needs approvals, which this version cannot check');
    return object;
  }

  #resolve(handle: string, key: Key): HsmObject {
    const known = this.#resolved.get(key);
    if (known !== undefined) return known;
    const changed = Object.values(CKA).flatMap((type) => {
      const found = this.#hsm.vault.get('attribute', `${handle}/${type}`);
      return found === undefined ? [] : { type, value: found.value };
    });
    const object = objectOf(handle, key, fromTemplate(changed));
    this.#resolved.set(key, object);
    return object;
  }

  #withPrefix<K extends 'share' | 'export'>(
    kind: K,
    prefix: string,
  ): readonly (readonly [string, ValueOf<K>])[] {
    return [...this.#hsm.vault.entries(kind)].filter(([id]) => id.startsWith(prefix));
  }

  /**
   * Whether the user owns the object, was given a share of it, or may see it because it is public. "Public
   * keys are visible to all" (CloudHSM user guide). So are certificates, unless either has CKA_PRIVATE.
   */
  #mayUse(key: HsmObject, user: string): boolean {
    if (key.owner === user) return true;
    if (
      !hasSecret(key) &&
      !isSet(key.attributes, 'PRIVATE') &&
      numberOf(key.attributes, 'CLASS') !== CKO.DATA
    )
      return true;
    return isShareable(key) && this.#hsm.vault.get('share', `${key.handle}/${user}`) !== undefined;
  }
}

const byHandle = (a: { handle: string }, b: { handle: string }): number => (a.handle < b.handle ? -1 : 1);

/**
 * Whether a key may be shared with other users. The keys of a custom key store may not, because a share would
 * still be valid after the key store is disconnected.
 */
export const isShareable = ({ usage }: Key): boolean => keyUsages[usage] !== 'kms';

/** Whether the object is in the vault, and not in a session. */
export const isStored = ({ attributes }: HsmObject): boolean => isSet(attributes, 'TOKEN');

/** Whether a secret or private key may be known outside the HSMs even without an export receipt. */
export const mayBeKnownOutside = (key: Key): boolean =>
  hasSecret(key) && keyOrigins[key.origin] !== 'generated';

/** Returns the start of the ids of a key's receipts. A key and its copies share their receipts. */
export const receiptPrefix = ({ handle, extension }: Pick<HsmObject, 'handle' | 'extension'>): string =>
  `${extension?.original || handle}/`;

/** Returns a random key handle of 16 hexadecimal digits. */
export const newHandle = (): string => randomBytes(HANDLE_SIZE).toString('hex');
