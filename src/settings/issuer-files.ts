/**
 * Checks and reads the files of `web-identity-keys` (docs/identity/workload-identity.md), which have the
 * signing keys of OIDC issuers. Their content becomes part of the setting's value. So all nodes use the same
 * keys, and multi-party approval covers the keys and not just a path.
 */
import { createPublicKey, type webcrypto } from 'node:crypto';
import { providerName } from '@lockholm/base/aws/issuers';
import { messageOf } from '@lockholm/base/errors';
import { readTextFileSync } from '@lockholm/base/files/text-file';
import { SettingsError } from './problems.ts';
import type { Settings } from './table.ts';

/** The maximum size of a key file, whose content is stored in the database. One key has about 500 bytes. */
const MAX_BYTES = 32 * 1024;
const MIN_RSA_BITS = 2048;

/**
 * Refuses a second source of keys for one issuer in one account. A trust policy could not distinguish the
 * two, so the pods of one Kubernetes cluster would get the roles of the other.
 */
export function issuerFileProblems({ webIdentityKeys, webIdentityIssuers }: Settings): readonly string[] {
  const fetched = webIdentityIssuers.map(providerName);
  const uses = webIdentityKeys.flatMap((each) =>
    [...new Set(each.accounts)].map((account) => `${providerName(each.issuer)} in account ${account}`),
  );
  return [
    ...webIdentityKeys
      .filter((each) => fetched.includes(providerName(each.issuer)))
      .map((each) => `${each.issuer} has a file in web-identity-keys: remove it from web-identity-issuers`),
    ...[...new Set(uses.filter((use, index) => uses.indexOf(use) !== index))].map(
      (use) =>
        `web-identity-keys has two files for ${use}: give each cluster its own account, or its own issuer`,
    ),
  ];
}

/**
 * Returns the settings with the content of each file. Throws SettingsError if a file is not a JSON Web Key
 * Set.
 */
export function withIssuerKeys(settings: Settings): Settings {
  const webIdentityKeys = settings.webIdentityKeys.map((each) => {
    try {
      return { ...each, content: readKeySet(each.file) };
    } catch (error) {
      throw new SettingsError([
        `web-identity-keys: ${each.file} cannot be used: ${messageOf(error).replace(/\.$/, '')}. ` +
          'For Kubernetes, write it with: kubectl get --raw /openid/v1/jwks',
      ]);
    }
  });
  return { ...settings, webIdentityKeys };
}

function readKeySet(file: string): string {
  const content = readTextFileSync(file, { maxBytes: MAX_BYTES });
  const keys = keysIn(content);
  if (!Array.isArray(keys) || keys.length === 0) throw new Error('it is not JSON with a list of "keys"');
  keys.forEach(requirePublicKey);
  return content;
}

/**
 * Parses a key set, or returns undefined. A syntax error is discarded, because its message would quote the
 * file, which may be a secret that was named by mistake.
 */
function keysIn(content: string): unknown {
  try {
    return JSON.parse(content).keys;
  } catch {
    return undefined;
  }
}

function requirePublicKey(key: webcrypto.JsonWebKey | null): void {
  if (key?.kty !== 'RSA' && key?.kty !== 'EC') throw new Error('it has a key that is neither RSA nor EC');
  if ('d' in key) throw new Error('it has a private key');
  const { modulusLength = MIN_RSA_BITS } = createPublicKey({ key, format: 'jwk' }).asymmetricKeyDetails ?? {};
  if (modulusLength < MIN_RSA_BITS) throw new Error(`it has an RSA key of less than ${MIN_RSA_BITS} bits`);
}
