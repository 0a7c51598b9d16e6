/**
 * Formats and parses a custom key store's secrets file, which has everything that its owner needs for the HSM
 * cluster: the administrator's password, the code that unlocks the HSMs, the key that decrypts their backups,
 * and the CA certificate. See docs/internals/formats/backups.md#a-key-stores-secrets-file.
 */
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { readCredentialFileSync } from '@lockholm/base/files/text-file';

const SECRETS_HEADER = 'lockholm key store secrets v1';

/**
 * The content of a secrets file. A field is undefined if its line is missing. For example, the unlock code is
 * removed once a separate holder has it.
 */
export interface StoreSecrets {
  readonly clusterId: string | undefined;
  /** The password of `admin`. */
  readonly password: string | undefined;
  readonly unlockCode: string | undefined;
  /** The private age key that opens the backups from a tenant's machine. */
  readonly recoveryKey: string | undefined;
  /** The cluster's CA in PEM. */
  readonly trustAnchor: string | undefined;
}

export const secretsFileName = (clusterId: string): string => `${clusterId}.txt`;

export const formatSecrets = (secrets: StoreSecrets): string =>
  [
    SECRETS_HEADER,
    '# Keep two copies away from the server. Without them, the keys of this store are lost.',
    secrets.clusterId && `cluster: ${secrets.clusterId}`,
    secrets.password && `password: ${secrets.password}`,
    secrets.unlockCode && `unlock-code: ${secrets.unlockCode}`,
    secrets.recoveryKey,
    secrets.trustAnchor,
  ]
    .flatMap((line) => (line ? `${line.trimEnd()}\n` : []))
    .join('');

/**
 * Parses a secrets file, or returns undefined for any other text. It accepts CRLF, and names in any case,
 * because the file may come from a password manager, or have been typed from paper.
 */
export function parseSecrets(text: string): StoreSecrets | undefined {
  const lines = text.trimStart().split(/\r?\n/);
  if (lines[0]?.trimEnd().toLowerCase() !== SECRETS_HEADER) return undefined;
  const field = (name: string) =>
    lines
      .find((line) => line.toLowerCase().startsWith(`${name}:`))
      ?.slice(name.length + 1)
      .trim() || undefined;
  const first = lines.findIndex((line) => line.startsWith('-----BEGIN CERTIFICATE-----'));
  const last = lines.findIndex((line) => line.startsWith('-----END CERTIFICATE-----'));
  return {
    clusterId: field('cluster'),
    password: field('password'),
    unlockCode: field('unlock-code'),
    recoveryKey: lines.find((line) => line.startsWith('AGE-SECRET-KEY-'))?.trim(),
    trustAnchor: first >= 0 && last > first ? `${lines.slice(first, last + 1).join('\n')}\n` : undefined,
  };
}

/** The secrets that commands replace, by the names of their lines. */
export type SecretName = 'password' | 'unlock-code';

/** Returns the text with a new secret. The replaced one stays as `former-NAME`, because earlier backups need it. */
export function withNewSecret(text: string, name: SecretName, value: string): string {
  const lines = text.split('\n');
  const at = lines.findIndex((line) => line.toLowerCase().startsWith(`${name}:`));
  return lines.flatMap((line, i) => (i === at ? [`${name}: ${value}`, `former-${line}`] : line)).join('\n');
}

/**
 * Reads a secrets file. Returns undefined if `path` is missing, or is another kind of file. Throws
 * TextFileError if the file is in UTF-16.
 */
export const readSecretsFile = (path: string): StoreSecrets | undefined =>
  statSync(path, { throwIfNoEntry: false })?.isFile()
    ? parseSecrets(readCredentialFileSync(path))
    : undefined;

/** Whether the file begins like a secrets file. None of its secrets is read. */
export function isSecretsFile(path: string): boolean {
  if (!statSync(path, { throwIfNoEntry: false })?.isFile()) return false;
  // A byte order mark or blank lines may precede the header.
  const start = Buffer.alloc(2 * SECRETS_HEADER.length);
  const file = openSync(path, 'r');
  try {
    readSync(file, start);
  } finally {
    closeSync(file);
  }
  return start.toString().toLowerCase().includes(SECRETS_HEADER);
}
