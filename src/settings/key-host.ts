/**
 * Checks the settings of a server that uses a key host, a separate machine that holds the seal and the root
 * key. See docs/deployment/key-host.md.
 */
import { join } from 'node:path';
import type { Settings } from './table.ts';

/** Returns an error message if a server has both a key host and a seal of its own. */
export function keyHostProblems({
  keyHost,
  data,
  seal,
  sealCommand,
  sealPkcs11,
}: Settings): readonly string[] {
  const namesSeal = seal !== join(data, 'seal') || sealCommand !== null || sealPkcs11 !== null;
  if (keyHost === null || !namesSeal) return [];
  return [
    'a key-host cannot be combined with seal, seal-command or seal-pkcs11: a seal that is unsealed here gives this ' +
      'machine the root key. To use another seal, start a second key host with it',
  ];
}
