/**
 * A certificate authority in this data folder (`--tls auto`), for clients that need no public CA. Its keys
 * protect connections, and no stored data.
 *
 * Many clients trust a CA for every host, so whoever took its key could impersonate any site to them. Name
 * constraints alone do not prevent that. Java ignores those of a trusted CA, and OpenSSL does not apply them
 * to a wildcard in the common name. So a new CA signs all the server's certificates for its lifetime at once,
 * and its key is never stored. `ca.key` has the server's key, those certificates, and the CA's certificate.
 *
 * Up to 0.10.0, `ca.key` had only the CA's key. Such a CA signs a new certificate at each start.
 */

import { createPrivateKey, createPublicKey, generateKeyPairSync, hash, type KeyObject } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { DAY_MS } from '@lockholm/base/clock';
import { distinguishedName, issueCertificate } from '@lockholm/base/crypto/certificates';
import { spkiOfPem } from '@lockholm/base/crypto/public-key';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';
import { certificatesIn, type TlsCertificate } from '@lockholm/base/files/trust/validity';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import {
  AuthorityKeyIdentifier,
  BasicConstraints,
  ExtendedKeyUsage,
  Extension,
  GeneralName,
  GeneralSubtree,
  GeneralSubtrees,
  id_ce_authorityKeyIdentifier,
  id_ce_basicConstraints,
  id_ce_extKeyUsage,
  id_ce_keyUsage,
  id_ce_nameConstraints,
  id_ce_subjectAltName,
  id_ce_subjectKeyIdentifier,
  id_kp_serverAuth,
  KeyIdentifier,
  KeyUsage,
  KeyUsageFlags,
  NameConstraints,
  SubjectAlternativeName,
} from '@peculiar/asn1-x509';
import { authorityKeyPath, authorityPath } from './authority-files.ts';
import { withMachineNames } from './server-names.ts';

const NAME = 'Lockholm local CA';
const CA_DAYS = 3650;
/** Clients refuse certificates that are valid for more than 398 days. */
const SERVER_DAYS = 397;
/** The time between the starts of two certificates of the server. They overlap for a month. */
const STEP_DAYS = 365;

export interface LocalAuthority {
  /**
   * Returns the server's key and its current certificate. Only a CA that has its key adds `names` to it. Any
   * other has the names with which it was created.
   */
  issue(names: readonly string[]): TlsCertificate;
}

/**
 * Loads the data folder's certificate authority. If `ca.key` is missing, it creates one for this machine and
 * `names`. A server MUST call `settleAuthority` first, which refuses to replace a key that was lost.
 */
export async function openLocalAuthority(data: string, names: readonly string[]): Promise<LocalAuthority> {
  const found = await readFileIfExists(authorityKeyPath(data));
  const pem = found ?? newKeyFile(withMachineNames(names));
  // The key is written first, so a certificate without a key means that the key was lost.
  if (found === undefined) {
    await mkdir(join(data, 'tls'), { recursive: true, mode: 0o700 });
    await replaceFileDurably(authorityKeyPath(data), pem, 0o600);
  }
  const key = createPrivateKey(pem);
  const certificates = [...certificatesIn(pem)];
  const authority = certificates.pop();
  if (found === undefined || !existsSync(authorityPath(data)))
    await replaceFileDurably(authorityPath(data), authority?.toString() ?? selfSigned(NAME, key), 0o644);
  return {
    issue(wanted) {
      const current =
        certificates.findLast(({ validFromDate }) => +validFromDate + DAY_MS <= Date.now()) ??
        certificates[0];
      if (current !== undefined) return { cert: current.toString(), key: pemOfKey(key) };
      const own = newKey();
      return { cert: certifyServer(own, withMachineNames(wanted), key), key: pemOfKey(own) };
    },
  };
}

/** Whether a CA's certificate belongs to the content of `ca.key`. False if either is missing or damaged. */
export function belongsToKeyFile(certificate = '', keyFile = ''): boolean {
  try {
    const key = createPrivateKey(keyFile);
    const certificates = [...certificatesIn(keyFile)];
    const authority = certificates.pop()?.publicKey ?? createPublicKey(key);
    return (
      spkiOfPem(Buffer.from(certificate)).equals(authority.export({ type: 'spki', format: 'der' })) &&
      certificates.every((each) => each.checkPrivateKey(key) && each.verify(authority))
    );
  } catch {
    return false;
  }
}

/** Returns the content of `ca.key` for a new CA, whose own key is discarded. */
function newKeyFile(names: readonly string[]): string {
  const [authorityKey, key] = [newKey(), newKey()];
  const certificates = Array.from({ length: CA_DAYS / STEP_DAYS }, (_, year) =>
    certifyServer(key, names, authorityKey, year * STEP_DAYS),
  );
  return [pemOfKey(key), ...certificates, selfSigned(NAME, authorityKey, [constraintsFor(names)])].join('');
}

/**
 * Returns the name constraints (RFC 5280, section 4.2.1.10), from which a client can tell what it trusts. A
 * DNS name includes its subdomains.
 */
function constraintsFor(names: readonly string[]): Extension {
  const bases = new Set(names.map((name) => name.replace(/^\*\./, '')));
  const subtrees = [...bases].map((name) => {
    const base =
      isIP(name) === 0 ? { dNSName: name } : { iPAddress: `${name}/${isIP(name) === 4 ? 32 : 128}` };
    return new GeneralSubtree({ base: new GeneralName(base) });
  });
  const constraints = new NameConstraints({ permittedSubtrees: new GeneralSubtrees(subtrees) });
  return extension(id_ce_nameConstraints, constraints, true);
}

/** Returns the certificate of a new CA whose key is discarded, so that it can never sign for a server. */
export const newUnusedAuthority = (): string => selfSigned('Lockholm unused CA', newKey());

function selfSigned(CN: string, key: KeyObject, extensions: readonly Extension[] = []): string {
  const name = distinguishedName({ CN });
  const usage = new KeyUsage(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign);
  return issueCertificate({
    spki: spkiOf(key),
    subject: name,
    issuer: name,
    issuerKey: key,
    ...validity(CA_DAYS),
    extensions: [
      extension(id_ce_basicConstraints, new BasicConstraints({ cA: true, pathLenConstraint: 0 }), true),
      extension(id_ce_keyUsage, usage, true),
      extension(id_ce_subjectKeyIdentifier, keyIdentifier(key)),
      ...extensions,
    ],
  });
}

function certifyServer(key: KeyObject, names: readonly string[], issuerKey: KeyObject, inDays = 0): string {
  return issueCertificate({
    spki: spkiOf(key),
    subject: distinguishedName({ CN: 'Lockholm' }),
    issuer: distinguishedName({ CN: NAME }),
    issuerKey,
    ...validity(SERVER_DAYS, inDays),
    extensions: [
      extension(id_ce_basicConstraints, new BasicConstraints({ cA: false }), true),
      extension(id_ce_keyUsage, new KeyUsage(KeyUsageFlags.digitalSignature), true),
      extension(id_ce_extKeyUsage, new ExtendedKeyUsage([id_kp_serverAuth])),
      extension(id_ce_subjectAltName, new SubjectAlternativeName(names.map(generalName))),
      extension(id_ce_subjectKeyIdentifier, keyIdentifier(key)),
      extension(
        id_ce_authorityKeyIdentifier,
        new AuthorityKeyIdentifier({ keyIdentifier: keyIdentifier(issuerKey) }),
      ),
    ],
  });
}

const newKey = (): KeyObject => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
const pemOfKey = (key: KeyObject): string => key.export({ type: 'pkcs8', format: 'pem' }).toString();
const spkiOf = (key: KeyObject): Buffer => createPublicKey(key).export({ type: 'spki', format: 'der' });
const keyIdentifier = (key: KeyObject): KeyIdentifier =>
  new KeyIdentifier(new Uint8Array(hash('sha1', spkiOf(key), 'buffer')).buffer);

/** Returns a validity period for use `inDays` from now. It begins a day earlier, because clocks differ. */
function validity(days: number, inDays = 0): { readonly from: Date; readonly to: Date } {
  const start = Date.now() + inDays * DAY_MS;
  return { from: new Date(start - DAY_MS), to: new Date(start + days * DAY_MS) };
}

const extension = (extnID: string, value: object, critical = false): Extension =>
  new Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) });

const generalName = (name: string): GeneralName =>
  new GeneralName(isIP(name) === 0 ? { dNSName: name } : { iPAddress: name });
