/**
 * Backward compatibility for key restrictions that an earlier version derived from how keys
 * were used (docs/internals/formats/hsm-store.md, "Keys"). Nothing writes these rules any more, but the files
 * of an HSM that has run version 0.5.0 can still contain them. Ignoring them would remove the protection of
 * its keys.
 *
 * The rules are converted to PKCS #11 templates whenever a key is read, so members and backups of both
 * versions agree without a migration. They cannot be converted at startup, because only an unlocked HSM can
 * read its files.
 *
 * The *vault* holds the HSM's stored objects. An *RSA-AES blob* is the output of CKM_RSA_AES_KEY_WRAP: a
 * temporary AES key that is encrypted with RSA-OAEP, followed by the wrapped key.
 */
import { createHash, type KeyObject } from 'node:crypto';
import { TEMPORARY_KEY_SIZE } from '../../algorithms/key-wrap.ts';
import type { Key } from '../files/objects.ts';
import type { Vault } from '../files/vault.ts';
import { type Attributes, attributesOf, isSet, nested, toTemplate } from '../objects/attributes.ts';
import { publicKeyOf } from '../objects/material.ts';
import type { HsmObject } from '../objects/object.ts';
import { encodeTemplate } from '../protocol/attributes.ts';
import { keyUsages } from '../protocol/values.ts';

/** The protections that a rule can require, strictest first. Each implies the later ones. */
const protections = [
  ['not-extractable', { EXTRACTABLE: false }],
  ['wrap-with-trusted', { WRAP_WITH_TRUSTED: true }],
  ['sensitive', { SENSITIVE: true }],
] as const;
const ruleNames = [...keyUsages, 'rsa-aes'];

/**
 * Converts a key's rules into an unwrap or derive template, which imposes the same protection on the keys
 * that it unwraps or derives. The rules of RSA keys are not converted, because any user could add one through
 * the public key.
 */
export function convertedTemplate(vault: Vault, key: HsmObject): Attributes {
  const material = secretOf(vault, key);
  if (material === undefined || material.asymmetricKeyType === 'rsa') return new Map();
  const prefix = `${hashOf(material)}/parent/`;
  const [, imposed] = protections.find(([name]) => vault.get('restriction', prefix + name)) ?? [];
  if (imposed === undefined) return new Map();
  const name = material.type === 'secret' ? 'UNWRAP_TEMPLATE' : 'DERIVE_TEMPLATE';
  const merged = new Map([...nested(key.attributes, name), ...attributesOf(imposed)]);
  return attributesOf({ [name]: encodeTemplate(toTemplate(merged)) });
}

/**
 * Whether the conversion may have dropped a restriction of this key: the key had a rule, or can unwrap a key
 * that had a rule. Every rule also restricted usage, which a template does not replace.
 */
export function hasLostRule(vault: Vault, key: HsmObject): boolean {
  const material = secretOf(vault, key);
  if (material === undefined) return false;
  if (isSet(key.attributes, 'UNWRAP')) return true;
  return hasRule(vault, material, 'key') || hasRule(vault, material, 'parent');
}

/**
 * Whether this OAEP ciphertext is the first part of an RSA-AES blob that the earlier version made. The
 * temporary AES key in such a blob is not marked as temporary.
 */
export const isLegacyRsaAesPrefix = (vault: Vault, ciphertext: Uint8Array): boolean =>
  vault.get('restriction', `${hashOfBytes('head', ciphertext)}/head/rsa-aes`) !== undefined;

/**
 * Whether `key` may be the temporary AES key of an RSA-AES blob that the earlier version made under `pair`.
 * When that version wrapped a session key, which may be a copy of a stored key, it recorded a rule only for
 * the pair. A key with rules of its own was a stored key, and so is not a temporary one.
 */
export const mayBeEarlierTemporaryKey = (vault: Vault, pair: KeyObject, key: KeyObject): boolean =>
  key.symmetricKeySize === TEMPORARY_KEY_SIZE &&
  hasRule(vault, pair, 'parent', ['rsa-aes']) &&
  !hasRule(vault, key, 'key');

function hasRule(vault: Vault, material: KeyObject, scope: 'key' | 'parent', names = ruleNames): boolean {
  const hash = hashOf(material);
  return names.some((name) => vault.get('restriction', `${hash}/${scope}/${name}`));
}

/**
 * Returns the material of a secret or private key. Returns undefined for other objects, and if the cluster
 * has no rules at all.
 */
function secretOf(vault: Vault, { material }: Key): KeyObject | undefined {
  if (vault.entries('restriction').next().done) return undefined;
  return material.type === 'secret' || material.type === 'private' ? material : undefined;
}

function hashOf(key: KeyObject): string {
  const material = publicKeyOf(key);
  const raw =
    material.type === 'secret' ? material.export() : material.export({ type: 'spki', format: 'der' });
  const hash = hashOfBytes(material.type, raw);
  raw.fill(0);
  return hash;
}

const hashOfBytes = (type: string, bytes: Uint8Array): string =>
  createHash('sha256')
    .update(`lockholm/hsm-restriction/1/${type}\0`)
    .update(bytes)
    .digest('hex')
    .slice(0, 32);
