/**
 * The unencrypted fields of a token: u8 format version, u8 kind, u32 domain key id
 * (docs/internals/formats/token.md).
 */
const DOMAIN_KEY_AT = 2;

/** Returns the id of the domain key that encrypts the token. */
export function domainKeyOf(token: Uint8Array): number {
  return new DataView(token.buffer, token.byteOffset, token.byteLength).getUint32(DOMAIN_KEY_AT);
}
