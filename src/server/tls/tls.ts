/** The TLS certificate of the API, and its renewal while the server runs. */
import { X509Certificate } from 'node:crypto';
import { unwatchFile, watchFile } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createSecureContext } from 'node:tls';
import { DAY_MS } from '../../core/clock.ts';
import { FIRST_ACCOUNT } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import type { Settings } from '../settings/settings.ts';
import { openLocalAuthority } from './local-authority.ts';

/** PEM. */
export interface TlsCertificate {
  readonly cert: string;
  readonly key: string;
}

export interface Tls {
  readonly certificate: TlsCertificate;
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
  const issue = () => authority.issue(names);
  return {
    certificate: issue(),
    follow(use) {
      const timer = setInterval(() => use(issue()), RENEWAL_MS).unref();
      return () => clearInterval(timer);
    },
  };
}

const isAny = (host: string): boolean => host === '0.0.0.0' || host === '::';

async function fromFiles(certPath: string, keyPath: string, log: Log): Promise<Tls> {
  const read = async (): Promise<TlsCertificate> => {
    try {
      const [cert, key] = await Promise.all([certPath, keyPath].map((path) => readFile(path, 'utf8')));
      const certificate = { cert: cert ?? '', key: key ?? '' };
      // Throws if one of them is not PEM, or the key belongs to another certificate.
      createSecureContext(certificate);
      return certificate;
    } catch (error) {
      const { message } = error as Error;
      throw new TlsError(`--tls-cert ${certPath} and --tls-key ${keyPath} cannot be used: ${message}`);
    }
  };
  let current = await read();
  return {
    certificate: current,
    follow(use) {
      const renew = async (): Promise<void> => {
        try {
          const next = await read();
          if (next.cert === current.cert && next.key === current.key) return;
          use(next);
          current = next;
          log.info('the TLS certificate was renewed', { validTo: new X509Certificate(next.cert).validTo });
        } catch (error) {
          log.error('the TLS certificate was not renewed: the previous one stays in use', { error });
        }
      };
      const changed = () => void renew();
      for (const path of [certPath, keyPath])
        watchFile(path, { interval: POLL_MS, persistent: false }, changed);
      return () => {
        for (const path of [certPath, keyPath]) unwatchFile(path, changed);
      };
    },
  };
}
