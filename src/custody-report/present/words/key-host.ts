/**
 * Sentences about the limits of a key host, the separate machine that holds the server's root key. Every
 * custody answer that relies on a key host includes them.
 */

export const KEEPS_WHAT_IT_READ = 'They keep any data or data keys that they have decrypted.';

/** Clauses that follow the words "This assumes that". */
export const KEY_HOST_ASSUMPTIONS: readonly string[] = [
  'the key host is neither stolen nor broken into',
  'nobody tampered with the server when key material was created or imported',
];

export const PROTECTS_ONLY_KEYS = `A key host protects keys, not data: whoever controls the server can decrypt everything, and the audit log does not show it. ${KEEPS_WHAT_IT_READ}`;
