/** The TLS certificate of the API, and its renewal while the server runs. */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createSecureContext } from 'node:tls';
import { DAY_MS } from '../../core/clock.ts';
import { FIRST_ACCOUNT } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { repeat } from '../../core/repeat.ts';
import { coalesceRuns } from '../../platform/database/coalesce-runs.ts';
import type { Settings } from '../../settings/settings.ts';
import { openLocalAuthority } from './local-authority.ts';
import type { TlsCertificate } from './validity.ts';
import { Validity } from './validity.ts';

export interface Tls {
  /** The certificate in use. */
  certificate: TlsCertificate;
  validity: Validity;
  /** Why the configured files are not in use, or undefined if they are. */
  rejection?: string | undefined;
  /** Calls `use` with each new certificate. Returns a function that stops this. */
  follow(use: (certificate: TlsCertificate) => void): () => void;
}

/** The configured certificate or key is unreadable or malformed, or the two do not match. */
export class TlsError extends Error {
  override readonly name = 'TlsError';
}

const RENEWAL_MS = 14 * DAY_MS;
/** How often the files are polled. Polling follows symbolic links, which Kubernetes swaps to renew a certificate. */
const POLL_MS = 2000;

/** Loads or issues the certificate; undefined for plain HTTP. Rejects with TlsError if the files cannot be used. */
export async function openTls(settings: Settings, log: Log): Promise<Tls | undefined> {
  const { tls, tlsCert, tlsKey, listen, data, s3Domain } = settings;
  if (tlsCert !== null && tlsKey !== null) return fromFiles(tlsCert, tlsKey, log);
  if (tls === 'off') return undefined;
  const authority = await openLocalAuthority(data);
  const names = [
    // S3 Control is at ACCOUNT.localhost. OpenSSL does not accept a wildcard for a top-level domain.
    '*.localhost',
    `${FIRST_ACCOUNT}.localhost`,
    ...(isAny(listen.host) ? [] : [listen.host]),
    ...(s3Domain === null ? [] : [s3Domain, `*.${s3Domain}`]),
  ];
  const issue = () => withValidity(authority.issue(names));
  return {
    ...issue(),
    follow(this: Tls, use) {
      return repeat(RENEWAL_MS, () => use(Object.assign(this, issue()).certificate));
    },
  };
}

const withValidity = (certificate: TlsCertificate) => ({
  certificate,
  validity: new Validity(certificate.cert),
});

const isAny = (host: string): boolean => host === '0.0.0.0' || host === '::';

/** Loads a certificate and its key. `flag` begins the names of their settings. Rejects with TlsError. */
export async function fromFiles(certPath: string, keyPath: string, log: Log, flag = '--tls'): Promise<Tls> {
  const read = async () => {
    try {
      const [cert, key] = await Promise.all([certPath, keyPath].map((path) => readFile(path, 'utf8')));
      const certificate = { cert: cert ?? '', key: key ?? '' };
      // Throws if one of them is not PEM, or the key belongs to another certificate.
      createSecureContext(certificate);
      // That check accepts an empty key, and one of another algorithm. Both occur midway through a renewal.
      if (!key || !new X509Certificate(certificate.cert).checkPrivateKey(createPrivateKey(key)))
        throw new Error('the key file does not contain the key of the certificate');
      return withValidity(certificate);
    } catch (error) {
      const { message } = error as Error;
      throw new TlsError(`${flag}-cert ${certPath} and ${flag}-key ${keyPath} cannot be used: ${message}`);
    }
  };
  const first = await read();
  // An invalid certificate does not stop the server, because that would also lock its attended HSMs.
  const problem = first.validity.problem(Date.now());
  if (problem !== undefined) log.error('clients will refuse the TLS certificate', { problem });
  return {
    ...first,
    follow(this: Tls, use) {
      const renew = async (): Promise<void> => {
        const next = await read();
        if (next.certificate.cert === this.certificate.cert) return;
        const refusal = next.validity.refusalToReplace(this.validity, Date.now());
        if (refusal !== undefined) throw new TlsError(`${flag}-cert ${certPath} cannot be used: ${refusal}`);
        use(next.certificate);
        Object.assign(this, next);
        log.info('the TLS certificate was renewed', {
          validTo: new Date(next.validity.expires).toISOString(),
        });
      };
      // Unchanged files are checked too, because a certificate that is not valid yet becomes valid.
      const poll = coalesceRuns(async () => {
        const reason = await renew().then(
          () => undefined,
          ({ message }: Error) => message,
        );
        if (reason !== undefined && reason !== this.rejection)
          log.error('the TLS certificate was not renewed: the previous one stays in use', { reason });
        this.rejection = reason;
      });
      return repeat(POLL_MS, poll);
    },
  };
}
