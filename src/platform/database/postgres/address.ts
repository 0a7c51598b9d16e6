/**
 * Parses the URL of a PostgreSQL database. Its parameters have libpq's names (PostgreSQL manual, section
 * 34.1.2).
 */
import { isIPv4 } from 'node:net';
import { type ConnectionOptions, checkServerIdentity } from 'node:tls';
import { authoritiesFile, certificateFiles } from '@lockholm/base/files/trust/material';
import type { TlsCertificate } from '@lockholm/base/files/trust/validity';

const SSL_MODES = ['disable', 'require', 'verify-ca', 'verify-full'] as const;
const PARAMETERS = ['host', 'sslmode', 'sslrootcert', 'sslcert', 'sslkey'];

export interface PostgresAddress {
  /** A host name, an IP address, or the folder of a Unix socket. */
  readonly host: string;
  readonly port: number;
  readonly database: string;
  readonly user: string;
  /** A function, so that logging an address cannot reveal the password. */
  readonly password: () => string;
  readonly sslMode: (typeof SSL_MODES)[number];
  /** Paths of PEM files. */
  readonly sslFiles: Readonly<Record<'ca' | 'cert' | 'key', string | undefined>>;
}

/**
 * Parses `postgres://USER[:PASSWORD]@HOST[:PORT]/DATABASE[?PARAMETERS]`. Without `sslmode`, a server on
 * another machine must have a valid certificate for its name. Throws RangeError, whose message never repeats
 * a part of the URL.
 */
export function parsePostgresUrl(text: string): PostgresAddress {
  const url = URL.parse(text);
  if (url === null || !/^postgres(?:ql)?:$/.test(url.protocol) || url.hash !== '') throw malformed();
  const parameter = (name: string) => url.searchParams.get(name) ?? undefined;
  if (url.searchParams.keys().some((name) => !PARAMETERS.includes(name)))
    throw new RangeError(`may have only the parameters ${PARAMETERS.join(', ')}`);
  const host = parameter('host') ?? decode(url.hostname).replace(/^\[|\]$/g, '');
  const user = decode(url.username);
  const password = decode(url.password);
  const database = url.pathname.slice(1);
  if (host === '' || user === '' || !/^[^/@]+$/.test(database)) throw malformed();
  const sslFiles = { ca: parameter('sslrootcert'), cert: parameter('sslcert'), key: parameter('sslkey') };
  const isPlain = isLocal(host) && Object.values(sslFiles).every((path) => path === undefined);
  const wanted = parameter('sslmode') ?? (isPlain ? 'disable' : 'verify-full');
  const sslMode = SSL_MODES.find((mode) => mode === wanted);
  if (sslMode === undefined) throw new RangeError(`must have an sslmode of ${SSL_MODES.join(', ')}`);
  if (sslMode === 'verify-ca' && (sslFiles.ca ?? 'system') === 'system')
    throw new RangeError('must name a file in sslrootcert if sslmode is verify-ca');
  const port = Number(url.port || 5432);
  return { host, port, database: decode(database), user, password: () => password, sslMode, sslFiles };
}

/** Returns the address as a URL without password and parameters, for messages. */
export function describeAddress({ user, host, port, database }: PostgresAddress): string {
  const name = host.includes(':') ? `[${host}]` : encodeURIComponent(host);
  return `postgres://${encodeURIComponent(user)}@${name}:${port}/${encodeURIComponent(database)}`;
}

/** Returns the sources of the address's certificates. */
export function trustSourcesOf({ sslMode, sslFiles }: PostgresAddress) {
  const { ca, cert, key = cert } = sslMode === 'disable' ? NO_FILES : sslFiles;
  return {
    ca: ca === undefined || ca === 'system' ? undefined : authoritiesFile('sslrootcert', ca),
    client:
      cert && key ? certificateFiles(`sslcert ${cert} and sslkey ${key}`, cert, key, 'clients') : undefined,
  };
}

const NO_FILES = { ca: undefined, cert: undefined, key: undefined };

/**
 * Returns the driver's TLS options. As in libpq, `require` verifies the chain only if a root certificate is
 * given.
 */
export function tlsOptions(
  { host, sslMode, sslFiles: { ca } }: PostgresAddress,
  authorities: string | undefined,
  client: TlsCertificate | undefined,
): ConnectionOptions | false {
  if (sslMode === 'disable') return false;
  const checksName = sslMode === 'verify-full' || ca === 'system';
  return {
    ...(authorities !== undefined && { ca: authorities }),
    ...client,
    rejectUnauthorized: sslMode !== 'require' || ca !== undefined,
    // Check the name against `host` explicitly. The driver passes no name for an IP address, and Node would
    // then compare with `localhost`.
    checkServerIdentity: (_name, certificate) =>
      checksName ? checkServerIdentity(host, certificate) : undefined,
  };
}

const isLocal = (host: string): boolean =>
  host.startsWith('/') || host === 'localhost' || host === '::1' || (isIPv4(host) && host.startsWith('127.'));

const malformed = (): RangeError =>
  new RangeError(
    'must look like postgres://USER@HOST:5432/DATABASE, with special characters percent-encoded',
  );

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw malformed();
  }
}
