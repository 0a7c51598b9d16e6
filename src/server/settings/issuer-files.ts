/**
 * The settings for OIDC issuers, including `web-identity-keys` (docs/identity/workload-identity.md). That
 * setting names files with the issuers' signing keys, and their content becomes part of the setting's value.
 * So all nodes use the same keys, and multi-party approval covers the keys and not just a path.
 *
 * Each `row` defines one setting. Its `ifOutdated` rates the risk of restoring the server with an old value.
 */

import { createPublicKey, type webcrypto } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { type IssuerFile, providerName } from '../../base/aws/issuers.ts';
import { messageOf } from '../../base/errors.ts';
import { hasMore, unsafeIf } from './outdated.ts';
import { accountId, issuers, type Parser, path, records } from './parsers.ts';
import { NotAllowed, SettingsError } from './problems.ts';
import { row, type SettingRow } from './row.ts';
import type { Settings } from './values.ts';

/** The maximum size of a key file, whose content is stored in the database. One key has about 500 bytes. */
const MAX_BYTES = 32 * 1024;
const MIN_RSA_BITS = 2048;

const issuer: Parser<string> = (raw, folder) => {
  const [found] = typeof raw === 'string' ? issuers([raw], folder) : [];
  if (found === undefined) throw new NotAllowed('a URL, such as https://kubernetes.default.svc');
  return found;
};

const accounts: Parser<readonly string[]> = (raw, folder) => {
  if (Array.isArray(raw) && raw.length > 0) return raw.map((each) => accountId(each, folder));
  throw new NotAllowed('a list of accounts, such as ["000000000000"]');
};

const party: Parser<string> = (raw) => {
  if (typeof raw === 'string' && /^\P{C}{1,500}$/u.test(raw)) return raw;
  throw new NotAllowed('a name from the declared facts');
};

/**
 * Parses `web-identity-keys` without reading the files, because a restore loads the settings before it has
 * put the files back.
 */
const issuerFiles: Parser<readonly IssuerFile[]> = records(
  {
    noun: 'an item',
    keys: ['issuer', 'file', 'accounts', 'supplied-by'],
    allowed: 'a YAML list of items, each with issuer, file and accounts',
  },
  (member, given) => ({
    issuer: member('issuer', issuer),
    file: member('file', path),
    accounts: member('accounts', accounts),
    ...('supplied-by' in given && { suppliedBy: member('supplied-by', party) }),
  }),
);

export const issuerRows: readonly SettingRow[] = [
  row('webIdentityIssuers', {
    takes: '<urls>',
    description: 'the OIDC issuers whose tokens can be exchanged for role credentials, separated by commas',
    default: '',
    defaultText: 'none',
    parse: issuers,
    reloads: true,
    needsApproval: true,
    isShared: true,
    ifOutdated: unsafeIf(hasMore),
  }),
  row('webIdentityKeys', {
    takes: '<yaml>',
    description:
      'additional OIDC issuers, each with a file of signing keys and a list of accounts; see docs/identity/workload-identity.md',
    default: '[]',
    defaultText: 'none',
    parse: issuerFiles,
    reloads: true,
    needsApproval: true,
    isShared: true,
    ifOutdated: 'unsafe',
  }),
];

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
        `web-identity-keys: ${each.file} cannot be used: ${messageOf(error)}. ` +
          'For Kubernetes, write it with: kubectl get --raw /openid/v1/jwks',
      ]);
    }
  });
  return { ...settings, webIdentityKeys };
}

function readKeySet(file: string): string {
  const bytes = readFileSync(file);
  if (bytes.length > MAX_BYTES) throw new Error(`it has more than ${MAX_BYTES} bytes`);
  const content = bytes.toString();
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
