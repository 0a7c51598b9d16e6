import { generateKeyPairSync } from 'node:crypto';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { authorityKeyPath } from '../../src/operator/tls/authority-files.ts';
import { type LocalAuthority, openLocalAuthority } from '../../src/operator/tls/local-authority.ts';

/** Opens a CA in the folder that can sign for any name, like the `tls: auto` of Lockholm 0.10.0. */
export async function openTestAuthority(folder: string): Promise<LocalAuthority> {
  const path = authorityKeyPath(folder);
  if (!existsSync(path)) {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(path, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
  }
  return openLocalAuthority(folder, []);
}
