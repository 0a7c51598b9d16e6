/**
 * Ids and fingerprints of key material (docs/internals/formats/domain-state.md, "Names of key material").
 * Both are HMACs, so that an attacker without the domain state cannot test a guess. They reveal only whether
 * two materials are equal.
 */
import { createHmac, type KeyObject } from 'node:crypto';

/** Returns the HMAC-SHA-256 of u8 length, key id, material: 64 hexadecimal digits. */
export function materialId(key: KeyObject, keyId: string, material: Uint8Array): string {
  const id = Buffer.from(keyId);
  return createHmac('sha256', key).update(Buffer.of(id.length)).update(id).update(material).digest('hex');
}

/**
 * Returns a value that is equal for equal material within an account, but cannot be compared across accounts.
 */
export function fingerprint(key: KeyObject, account: string, material: Uint8Array): string {
  const accountKey = createHmac('sha256', key).update(`account:${account}`).digest();
  const out = createHmac('sha256', accountKey).update(material).digest('hex');
  accountKey.fill(0);
  return out;
}
