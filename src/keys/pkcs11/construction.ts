/**
 * The interface for encrypting with a key that stays in a PKCS #11 token, and the two cipher constructions
 * that implement it (docs/internals/formats/device-ciphertext.md).
 */

/** New keys use `xaes-256-gcm`. Keys that version 0.4.0 or earlier generated use `aes-gcm`. */
export type Construction = 'xaes-256-gcm' | 'aes-gcm';

/** A key in a token. It MUST always be used with the same construction. */
export interface TokenKey {
  readonly label: string;
  readonly construction: Construction;
}

/** Authenticated encryption with one key. Both methods throw Pkcs11Error if the token fails. */
export interface Cipher {
  /** Returns nonce || ciphertext || tag. */
  encrypt(plaintext: Uint8Array, aad: Uint8Array): Buffer;
  /** Returns undefined if the message does not authenticate. The caller erases the result. */
  decrypt(sealed: Uint8Array, aad: Uint8Array): Buffer | undefined;
}
