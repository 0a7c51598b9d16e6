/** The sources of the certificates with which the server listens. */

import { DAY_MS } from '../../core/clock.ts';
import { FIRST_ACCOUNT } from '../../core/ids.ts';
import { certificateFiles, type TrustSource } from '../../platform/files/trust/material.ts';
import { type TlsCertificate, Validity } from '../../platform/files/trust/validity.ts';
import type { Settings } from '../../settings/settings.ts';
import { openLocalAuthority } from './local-authority.ts';

const RENEWAL_MS = 14 * DAY_MS;

/** Returns the source of the API's certificate; undefined for plain HTTP. */
export async function apiCertificate(settings: Settings): Promise<TrustSource<TlsCertificate> | undefined> {
  const { tls, tlsCert, tlsKey, listen, data, s3Domain } = settings;
  if (tlsCert !== null && tlsKey !== null) return serverFiles('--tls', tlsCert, tlsKey);
  if (tls === 'off') return undefined;
  const authority = await openLocalAuthority(data);
  const names = [
    // S3 Control is at ACCOUNT.localhost. OpenSSL does not accept a wildcard for a top-level domain.
    '*.localhost',
    `${FIRST_ACCOUNT}.localhost`,
    ...(isAny(listen.host) ? [] : [listen.host]),
    ...(s3Domain === null ? [] : [s3Domain, `*.${s3Domain}`]),
  ];
  let issued = { at: Date.now(), certificate: authority.issue(names) };
  return {
    name: 'the certificate of --tls auto',
    read() {
      if (Math.abs(Date.now() - issued.at) > RENEWAL_MS)
        issued = { at: Date.now(), certificate: authority.issue(names) };
      return issued.certificate;
    },
    check: ({ cert }) => new Validity(cert),
  };
}

/** `flag` begins the names of the two settings. */
export const serverFiles = (flag: string, cert: string, key: string): TrustSource<TlsCertificate> =>
  certificateFiles(`${flag}-cert ${cert} and ${flag}-key ${key}`, cert, key, 'servers');

const isAny = (host: string): boolean => host === '0.0.0.0' || host === '::';
