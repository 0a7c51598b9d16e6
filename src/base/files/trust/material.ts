/**
 * Reloads TLS *trust material*: a certificate with its key, or a list of CAs. Certificates expire, so a
 * process that read them only at startup would fail months later, even if the files were renewed in time.
 *
 * The files are therefore read every two seconds. A valid new version is used for new connections. If the new
 * version is invalid, the previous one stays in use, and `rejection` gives the reason.
 */
import { createPublicKey } from 'node:crypto';
import { createSecureContext, getCACertificates, setDefaultCACertificates } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../errors.ts';
import { repeat } from '../../scheduling/repeat.ts';
import { readPemFile } from '../text-file.ts';
import { certificatesIn, type Purpose, type TlsCertificate, Validity } from './validity.ts';

/** A configured certificate or key is unreadable or malformed, or the two do not match. */
export class TlsError extends Error {
  override readonly name = 'TlsError';
}

export interface TrustSource<T> {
  /** Names the setting and its files in messages. */
  readonly name: string;
  /** Returns the present version, or throws. It runs every two seconds, so it MUST be quick. */
  read(): T;
  /** Throws if the version is malformed. It runs only for a version that differs from the one in use. */
  check(value: T): Validity;
}

/**
 * The polling interval. Unlike a file watch, polling follows the symbolic links that Kubernetes swaps to
 * renew a certificate.
 */
const POLL_MS = 2000;

/** Holds the last valid version of a `TrustSource`, and polls for new ones. */
export class TrustMaterial<T> {
  /** Why the present version of the source is not in use, or undefined if it is. */
  rejection: string | undefined;
  readonly #source: TrustSource<T>;
  readonly #followers: (() => void)[] = [];
  readonly #stop: () => void;
  #inUse: { readonly value: T; readonly validity: Validity } | undefined;

  /** Reads the source now and until `close`. Never throws. */
  constructor(source: TrustSource<T>) {
    this.#source = source;
    this.#stop = repeat(POLL_MS, () => this.refresh(), { startsNow: true });
  }

  get name(): string {
    return this.#source.name;
  }

  /** The version in use. Throws TlsError if no version could be read so far. */
  get current(): T {
    if (this.#inUse === undefined) throw new TlsError(this.rejection);
    return this.#inUse.value;
  }

  get validity(): Validity | undefined {
    return this.#inUse?.validity;
  }

  /** Calls `changed` after each new version, and each new rejection. */
  follow(changed: () => void): void {
    this.#followers.push(changed);
  }

  /**
   * Reads the source now. A rejected version is checked again, because a certificate that is not valid yet
   * becomes valid.
   */
  refresh(): void {
    const inUse = this.#inUse;
    const rejection = this.rejection;
    try {
      this.#adopt(this.#source.read());
      this.rejection = undefined;
    } catch (error) {
      this.rejection = `${this.name} cannot be used: ${messageOf(error)}`;
    }
    if (inUse !== this.#inUse || rejection !== this.rejection)
      for (const changed of this.#followers) changed();
  }

  close(): void {
    this.#stop();
  }

  /**
   * Starts using a version, or throws if it must not replace the current one. The first version is used even
   * if it has expired, because stopping the server would also lock the HSMs that need a manual unlock.
   */
  #adopt(value: T): void {
    if (this.#inUse !== undefined && isDeepStrictEqual(value, this.#inUse.value)) return;
    const validity = this.#source.check(value);
    const refusal = this.#inUse && validity.refusalToReplace(this.#inUse.validity, Date.now());
    if (refusal !== undefined) throw new Error(refusal);
    this.#inUse = { value, validity };
  }
}

/**
 * Returns a source of CA certificates in PEM. An empty list is refused, because Node would then trust the
 * public CAs.
 */
export const authorities = (name: string, read: () => string): TrustSource<string> => ({
  name,
  read,
  check: (pem) => new Validity(pem, 'authorities'),
});

export const authoritiesFile = (setting: string, path: string): TrustSource<string> =>
  authorities(`${setting} ${path}`, () => readPemFile(path));

/**
 * Keeps the default CAs of this thread current, because Node reads NODE_EXTRA_CA_CERTS only at its start.
 * Code that keeps a TLS context with the default CAs MUST replace it when `getCACertificates()` returns
 * another array.
 */
export function followExtraAuthorities(extra: TrustMaterial<string> | undefined): void {
  extra?.follow(() => {
    if (extra.rejection === undefined)
      setDefaultCACertificates([
        ...getCACertificates('bundled'),
        ...certificatesIn(extra.current).map(String),
      ]);
  });
}

/** Returns a source that reads a certificate chain and its key from two files. */
export const certificateFiles = (
  name: string,
  certPath: string,
  keyPath: string,
  purpose: Purpose,
): TrustSource<TlsCertificate> => ({
  name,
  read: () => ({ cert: readPemFile(certPath), key: readPemFile(keyPath) }),
  check(certificate) {
    requireMatchingKey(certificate, certPath, keyPath);
    // OpenSSL has further rules, such as a minimum size of keys.
    createSecureContext(certificate);
    return new Validity(certificate.cert, purpose);
  },
});

/**
 * Throws unless the key belongs to the first certificate. `createSecureContext` names neither the file nor
 * the cause. It also accepts an empty key, and a key of another algorithm, which occur during a renewal.
 */
function requireMatchingKey({ cert, key }: TlsCertificate, certPath: string, keyPath: string): void {
  const chain = parseOrThrow(() => certificatesIn(cert), `${certPath} has a damaged certificate`);
  if (chain.length === 0) throw new Error(`${certPath} has no certificate in PEM`);
  const block = key.split(/(?=-----BEGIN )/).find((each) => each.includes('PRIVATE KEY-----'));
  if (block === undefined) throw new Error(`${keyPath} has no private key in PEM`);
  if (/BEGIN ENCRYPTED |Proc-Type: 4,ENCRYPTED/.test(block))
    throw new Error(
      `the key in ${keyPath} is encrypted. Write a copy without a passphrase with openssl pkey`,
    );
  const publicKey = parseOrThrow(
    () => createPublicKey(block),
    `the key in ${keyPath} is damaged, or is not in a format of OpenSSL`,
  );
  const position = chain.findIndex((each) => publicKey.equals(each.publicKey));
  if (position < 0) throw new Error(`${keyPath} does not contain the key of the certificate in ${certPath}`);
  if (position > 0)
    throw new Error(
      `the chain in ${certPath} is in the wrong order. Put the certificate for the key first, and then its issuers`,
    );
}

function parseOrThrow<T>(parse: () => T, problem: string): T {
  try {
    return parse();
  } catch (cause) {
    throw new Error(problem, { cause });
  }
}
