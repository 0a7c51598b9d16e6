/**
 * Checks the copies of certificates in the recovery folder, the offline folder from which a server is
 * restored. Certificates are renewed more often than that folder is updated, so its copies are often old.
 * `doctor` therefore tolerates a copy from before a renewal, and `init --restore` reports an expired one.
 */
import { join } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { readPemFile } from '@lockholm/base/files/text-file';
import { certificatesIn, Validity } from '@lockholm/base/files/trust/validity';
import { serverFiles } from '@lockholm/operator/tls/tls';
import type { Settings } from '@lockholm/settings/settings';
import { type NamedFile, recoveryFiles } from './recovery-folder.ts';

/** The settings that name a server certificate and its private key. */
const SERVER_CERTIFICATES = [
  { flag: '--tls', cert: 'tlsCert', key: 'tlsKey' },
  { flag: '--xks-tls', cert: 'xksTlsCert', key: 'xksTlsKey' },
] as const;

/** The settings that name a file of CA certificates. */
const AUTHORITIES = ['objectsCa', 'backupCa'] as const;

export interface RenewedCertificate {
  readonly cert: NamedFile;
  readonly key: NamedFile;
}

/**
 * Returns the server certificates that were renewed after their copy in `folder` was made. A renewal means
 * that the copy is a different certificate for the same names, and that the copy of its key matches it.
 */
export function findRenewedCertificates(settings: Settings, folder: string): readonly RenewedCertificate[] {
  const files = recoveryFiles(settings);
  return SERVER_CERTIFICATES.flatMap((row) => {
    const [cert, key] = [row.cert, row.key].map((name) => files.find(({ setting }) => setting === name));
    if (cert === undefined || key === undefined) return [];
    try {
      const source = serverFiles(row.flag, join(folder, cert.copy), join(folder, key.copy));
      const saved = source.read();
      source.check(saved);
      const present = readPemFile(cert.path);
      return saved.cert !== present && namesOf(saved.cert) === namesOf(present) ? { cert, key } : [];
    } catch {
      // The caller reports a missing or damaged file when it compares the files one by one.
      return [];
    }
  });
}

/** Returns the names for which the first certificate in `pem` is valid, in a form that can be compared. */
function namesOf(pem: string): string | undefined {
  const [leaf] = certificatesIn(pem);
  return leaf?.subjectAltName?.split(', ').toSorted().join() ?? leaf?.subject;
}

/**
 * Returns one line for each certificate file that a restored server cannot use, with the reason and the
 * remediation. The files are read from the paths in `readable`, which may point to the copies in the recovery
 * folder. Messages use the paths in `settings`.
 */
export function describeUnusableCertificates(settings: Settings, readable: Settings): readonly string[] {
  const ofServers = SERVER_CERTIFICATES.flatMap(({ flag, cert, key }) => {
    const [certPath, keyPath] = [readable[cert], readable[key]];
    if (certPath === null || keyPath === null) return [];
    const source = serverFiles(flag, certPath, keyPath);
    const reason = findProblem(() => source.check(source.read()));
    return reason === undefined
      ? []
      : `Clients will refuse ${settings[cert]}: ${reason}. Get a new certificate, and replace that file and ${settings[key]}.`;
  });
  const ofAuthorities = AUTHORITIES.flatMap((name) => {
    const path = readable[name];
    if (path === null) return [];
    const reason = findProblem(() => new Validity(readPemFile(path), 'authorities'));
    return reason === undefined
      ? []
      : `The server cannot use ${settings[name]}: ${reason}. Replace that file with the CA's current certificate.`;
  });
  return [...ofServers, ...ofAuthorities];
}

function findProblem(check: () => Validity): string | undefined {
  try {
    return check().problem(Date.now());
  } catch (error) {
    return messageOf(error);
  }
}
