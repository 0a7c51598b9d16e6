/** Supplies the server's TLS certificates, from the configured files or from the local CA (`--tls auto`). */

import { DAY_MS } from '@lockholm/base/clock';
import { messageOf } from '@lockholm/base/errors';
import { certificateFiles, type TrustSource } from '@lockholm/base/files/trust/material';
import { type TlsCertificate, Validity } from '@lockholm/base/files/trust/validity';
import type { Settings } from '@lockholm/settings/settings';
import { openLocalAuthority } from './local-authority.ts';
import { serverNames } from './server-names.ts';

const RENEWAL_MS = 14 * DAY_MS;

/** Returns the source of the API's certificate; undefined for plain HTTP. */
export async function apiCertificate(settings: Settings): Promise<TrustSource<TlsCertificate> | undefined> {
  const { tls, tlsCert, tlsKey, data } = settings;
  if (tlsCert !== null && tlsKey !== null) return serverFiles('--tls', tlsCert, tlsKey);
  if (tls === 'off') return undefined;
  const names = serverNames(settings);
  const authority = await openLocalAuthority(data, names);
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

/**
 * Returns the source of a certificate in files. `flag` is the common prefix of the two settings, such as
 * `--tls`.
 */
export const serverFiles = (flag: string, cert: string, key: string): TrustSource<TlsCertificate> =>
  certificateFiles(`${flag}-cert ${cert} and ${flag}-key ${key}`, cert, key, 'servers');

/**
 * Throws if clients would refuse a certificate that the settings name, or if its key is not the right one.
 */
export function checkServerFiles({ tlsCert, tlsKey, xksTlsCert, xksTlsKey }: Settings): void {
  const sources = [
    ...(tlsCert && tlsKey ? [serverFiles('--tls', tlsCert, tlsKey)] : []),
    ...(xksTlsCert && xksTlsKey ? [serverFiles('--xks-tls', xksTlsCert, xksTlsKey)] : []),
  ];
  for (const source of sources) {
    try {
      const problem = source.check(source.read()).problem(Date.now());
      if (problem !== undefined) throw new Error(problem);
    } catch (cause) {
      throw new Error(`${source.name} cannot be used: ${messageOf(cause)}`, { cause });
    }
  }
}
