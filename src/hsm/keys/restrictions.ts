/**
 * Remembers how keys were protected, so that unwrapping or deriving one again cannot weaken it, even after its deletion
 * (docs/decisions/hsm-objects.md, "Restrictions"). A restriction belongs to key material, and is never lifted. It binds
 * either the key itself, or all keys that it unwraps or derives, as their parent.
 */
import { createHash, createSecretKey, type KeyObject } from 'node:crypto';
import { decryptOaep } from '../../core/algorithms/key-wrap.ts';
import { modulusSize } from '../../core/algorithms/rsa-signatures.ts';
import { CKM } from '../../pkcs11/constants.ts';
import { isSet } from '../objects/attributes.ts';
import { publicKeyOf } from '../objects/material.ts';
import { type HsmObject, isReadable } from '../objects/object.ts';
import { oaepParameters } from '../objects/parameters.ts';
import { HsmError, membersDown } from '../protocol/errors.ts';
import type { Mechanism } from '../protocol/mechanisms.ts';
import { keyOrigins, keyUsages, MAX_RESTRICTIONS } from '../protocol/values.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';
import { inSoftware, isStored, type Keys } from './keys.ts';

/** The names are stored. */
const protections = [...keyUsages, 'sensitive', 'wrap-with-trusted', 'not-extractable'] as const;
const names = [...protections, 'rsa-aes'] as const;
type Restriction = (typeof names)[number];
type Names = readonly Restriction[];

export interface Wrapping {
  readonly mechanism: Mechanism;
  readonly wrapped: Uint8Array;
}

/** The rest is reserved for parents, of which a cluster has few. */
const MAX_OF_SINGLE_KEYS = MAX_RESTRICTIONS / 2;

/** Returns the restrictions that a key satisfies. */
export function restrictionsOf({ usage, extractable, attributes }: HsmObject): Names {
  const holds: Partial<Record<Restriction, boolean>> = {
    [keyUsages[usage] ?? 'kms']: true,
    sensitive: !isReadable(attributes),
    'wrap-with-trusted': !extractable || isSet(attributes, 'WRAP_WITH_TRUSTED'),
    'not-extractable': !extractable,
  };
  return names.filter((name) => holds[name]);
}

/** Checks and records restrictions. Each method rejects with `members-down` or `full` if it cannot store a new one. */
export class Restrictions {
  readonly #hsm: UnlockedHsm;
  readonly #keys: Keys;
  /** The restrictions of parents that cannot outlive their session. */
  readonly #inMemory = new WeakMap<KeyObject, Names>();
  /** The ids of restrictions that another member may lack. */
  readonly #unconfirmed = new Set<string>();

  constructor(hsm: UnlockedHsm, keys: Keys) {
    this.#hsm = hsm;
    this.#keys = keys;
  }

  /** Whether the key has restrictions that a stored copy would lose. */
  areInMemory({ material }: HsmObject): boolean {
    return this.#inMemory.has(material as KeyObject);
  }

  /**
   * MUST resolve before a derived key is added. It binds the parent, because the secret for one point follows from the
   * secret for a related point. Rejects with `template-inconsistent`.
   */
  derive(key: HsmObject, parent: HsmObject): Promise<void> {
    return this.#bindParent(key, parent, protections);
  }

  /** MUST resolve before an unwrapped key is added. Rejects with `template-inconsistent`. */
  async unwrap(key: HsmObject, parent: HsmObject, how: Wrapping): Promise<void> {
    const own = prefixOf(inSoftware(key), 'key');
    const isKnown = this.#stored(own).length > 0;
    const isHead =
      how.mechanism.type === CKM.RSA_PKCS_OAEP &&
      (this.#stored(headPrefix(parent, how)).length > 0 ||
        (!isKnown && this.#ofParent(parent).includes('rsa-aes')));
    if (isHead)
      throw new HsmError(
        'template-inconsistent',
        'this may be the temporary key of RSA-AES key wrap: use another key pair for OAEP',
      );
    if (!isKnown) requireAll(key, [...this.#ofParent(parent), ...this.#ofTemporaryKey(parent, how)]);
    await this.#bindWrapped(key, parent, how, protections);
  }

  /** MUST resolve before a wrapped key leaves. Rejects with `template-inconsistent` if it could not be unwrapped again. */
  wrap(key: HsmObject, parent: HsmObject, how: Wrapping): Promise<void> {
    return this.#bindWrapped(key, parent, how, keyUsages);
  }

  async #bindWrapped(key: HsmObject, parent: HsmObject, how: Wrapping, checked: Names): Promise<void> {
    const own = prefixOf(inSoftware(key), 'key');
    const getsRecords = isStored(key) && this.#hsm.vault.count('restriction') < MAX_OF_SINGLE_KEYS;
    if (getsRecords || this.#stored(own).length > 0) await this.#bind(own, key, checked);
    else await this.#bindParent(key, parent, checked);
    if (how.mechanism.type !== CKM.RSA_AES_KEY_WRAP) return;
    // The wrapped bytes begin with an AES key under OAEP. Unwrapped alone, it would decrypt the rest.
    if (getsRecords) await this.#bind(headPrefix(parent, how), key, [], ['rsa-aes']);
    else await this.#bindParent(key, parent, [], ['rsa-aes']);
  }

  /** The temporary key of RSA-AES key wrap may be a wrapping key of this cluster, which was wrapped by OAEP. */
  #ofTemporaryKey(parent: HsmObject, how: Wrapping): Names {
    if (how.mechanism.type !== CKM.RSA_AES_KEY_WRAP) return [];
    const raw = decryptOaep(inSoftware(parent), oaepParameters(how.mechanism), headOf(parent, how));
    if (raw === undefined) return [];
    const prefix = prefixOf(createSecretKey(raw), 'parent');
    raw.fill(0);
    return this.#stored(prefix);
  }

  async #bindParent(
    key: HsmObject,
    parent: HsmObject,
    checked: Names,
    added = restrictionsOf(key),
  ): Promise<void> {
    requireAll(key, this.#ofParent(parent), checked);
    if (isReadable(key.attributes)) return;
    const instances = isStored(parent) ? [parent] : this.#keys.withMaterial(inSoftware(parent));
    if (instances.some(mayOutliveSession))
      return this.#bind(prefixOf(inSoftware(parent), 'parent'), key, checked, added);
    for (const material of instances.map(inSoftware))
      this.#inMemory.set(material, [...new Set([...(this.#inMemory.get(material) ?? []), ...added])]);
  }

  async #bind(prefix: string, key: HsmObject, checked: Names, added = restrictionsOf(key)): Promise<void> {
    const { vault } = this.#hsm;
    requireAll(key, this.#stored(prefix), checked);
    const ids = added.map((name) => prefix + name);
    const missing = ids.filter((id) => vault.get('restriction', id) === undefined);
    if (missing.length === 0 && !ids.some((id) => this.#unconfirmed.has(id))) return;
    if (vault.count('restriction') + missing.length > MAX_RESTRICTIONS)
      throw new HsmError(
        'full',
        'the cluster has 40,000 restrictions: use a parent key that was used before',
      );
    this.#hsm.requireAllMembers();
    vault.store.requireSpace();
    for (const id of missing) this.#unconfirmed.add(id);
    const missed = await this.#hsm.commit(() => {
      for (const id of missing) vault.put('restriction', id, {});
    });
    if (missed.length > 0) throw membersDown(missed);
    for (const id of ids) this.#unconfirmed.delete(id);
    // Another member may have stored a conflicting one meanwhile.
    requireAll(key, this.#stored(prefix), checked);
  }

  #ofParent(parent: HsmObject): Names {
    return [
      ...this.#stored(prefixOf(inSoftware(parent), 'parent')),
      ...(this.#inMemory.get(inSoftware(parent)) ?? []),
    ];
  }

  #stored(prefix: string): Names {
    return names.filter((name) => this.#hsm.vault.get('restriction', prefix + name) !== undefined);
  }
}

/** A key that was unwrapped or derived can be made again. */
const mayOutliveSession = (key: HsmObject): boolean =>
  isStored(key) || keyOrigins[key.origin] === 'unwrapped' || keyOrigins[key.origin] === 'derived';

function requireAll(key: HsmObject, bound: Names, checked: Names = protections): void {
  const satisfied = restrictionsOf(key);
  const broken = bound.filter((name) => checked.includes(name) && !satisfied.includes(name));
  if (broken.length > 0)
    throw new HsmError(
      'template-inconsistent',
      `this key, or another under the same parent key, had a protection or usage that it must keep (${broken.join(', ')})`,
    );
}

/** Both halves of a pair have the same prefix. */
function prefixOf(key: KeyObject, scope: 'key' | 'parent'): string {
  const material = publicKeyOf(key);
  const raw =
    material.type === 'secret' ? material.export() : material.export({ type: 'spki', format: 'der' });
  const hash = hashOf(material.type, raw);
  raw.fill(0);
  return `${hash}/${scope}/`;
}

const hashOf = (type: string, bytes: Uint8Array): string =>
  createHash('sha256')
    .update(`lockholm/hsm-restriction/1/${type}\0`)
    .update(bytes)
    .digest('hex')
    .slice(0, 32);

/** Returns the part of the wrapped bytes that is encrypted under an RSA key. */
const headOf = (parent: HsmObject, { wrapped }: Wrapping): Uint8Array =>
  wrapped.subarray(0, modulusSize(inSoftware(parent)));
const headPrefix = (parent: HsmObject, how: Wrapping): string =>
  `${hashOf('head', headOf(parent, how))}/head/`;
