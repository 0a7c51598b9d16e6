/**
 * A certificate authority in this data folder (`--tls auto`), for clients that need no public CA. Its keys
 * protect connections, and no stored data. The server's own key is created at each start, and only in memory.
 */

import { createPrivateKey, createPublicKey, generateKeyPairSync, hash, type KeyObject } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { DAY_MS } from '@lockholm/base/clock';
import { distinguishedName, issueCertificate } from '@lockholm/base/crypto/certificates';
import { spkiOfPem } from '@lockholm/base/crypto/public-key';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';
import { type TlsCertificate, Validity } from '@lockholm/base/files/trust/validity';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import {
  AuthorityKeyIdentifier,
  BasicConstraints,
  ExtendedKeyUsage,
  Extension,
  GeneralName,
  id_ce_authorityKeyIdentifier,
  id_ce_basicConstraints,
  id_ce_extKeyUsage,
  id_ce_keyUsage,
  id_ce_subjectAltName,
  id_ce_subjectKeyIdentifier,
  id_kp_serverAuth,
  KeyIdentifier,
  KeyUsage,
  KeyUsageFlags,
  SubjectAlternativeName,
} from '@peculiar/asn1-x509';
import { authorityKeyPath, authorityPath } from './authority-files.ts';

const NAME = 'Lockholm local CA';
const CA_DAYS = 3650;
/** Clients refuse certificates that are valid for more than 398 days. */
const SERVER_DAYS = 397;

export interface LocalAuthority {
  /** Returns a new key and its certificate for this machine and `names`. */
  issue(names: readonly string[]): TlsCertificate;
}

/**
 * Loads the data folder's certificate authority. It is created if its key is missing, and renewed if it is
 * due. A server MUST call `settleAuthority` first, which refuses to replace a key that was lost.
 */
export async function openLocalAuthority(data: string): Promise<LocalAuthority> {
  const keyPem = await readFileIfExists(authorityKeyPath(data));
  const key = keyPem === undefined ? newKey() : createPrivateKey(keyPem);
  if (keyPem === undefined || !existsSync(authorityPath(data))) await writeAuthority(data, key);
  await renewLocalAuthority(data);
  return {
    issue: (names) => issueFor([...new Set(['localhost', '127.0.0.1', '::1', hostname(), ...names])], key),
  };
}

/**
 * Renews the certificate if it expires soon, and returns whether it did. The key stays, so clients work with
 * the old certificate or the new one.
 */
export async function renewLocalAuthority(data: string): Promise<boolean> {
  const found = await readAuthority(data);
  if (found === undefined || new Validity(found.pem, 'authorities').warning(Date.now()) === undefined)
    return false;
  await writeAuthority(data, found.key);
  return true;
}

/** Whether a certificate is that of a private key. Both are in PEM. False if either is missing or damaged. */
export function certifiesKey(certificate = '', key = ''): boolean {
  try {
    return spkiOfPem(Buffer.from(certificate)).equals(spkiOf(createPrivateKey(key)));
  } catch {
    return false;
  }
}

async function readAuthority(data: string) {
  const pem = await readFileIfExists(authorityPath(data));
  const key = await readFileIfExists(authorityKeyPath(data));
  return pem === undefined || key === undefined ? undefined : { pem, key: createPrivateKey(key) };
}

/**
 * Writes the CA's key and a new certificate. The key is written first, so a certificate without a key
 * means that the key was lost.
 */
async function writeAuthority(data: string, key: KeyObject): Promise<void> {
  await mkdir(join(data, 'tls'), { recursive: true, mode: 0o700 });
  await replaceFileDurably(authorityKeyPath(data), pemOfKey(key), 0o600);
  await replaceFileDurably(authorityPath(data), selfSigned(NAME, key), 0o644);
}

/** Returns the certificate of a new CA whose key is discarded, so that it can never sign for a server. */
export const newUnusedAuthority = (): string => selfSigned('Lockholm unused CA', newKey());

function selfSigned(CN: string, key: KeyObject): string {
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
    ],
  });
}

function issueFor(names: readonly string[], issuerKey: KeyObject): TlsCertificate {
  const key = newKey();
  const cert = issueCertificate({
    spki: spkiOf(key),
    subject: distinguishedName({ CN: 'Lockholm' }),
    issuer: distinguishedName({ CN: NAME }),
    issuerKey,
    ...validity(SERVER_DAYS),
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
  return { cert, key: pemOfKey(key) };
}

const newKey = (): KeyObject => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
const pemOfKey = (key: KeyObject): string => key.export({ type: 'pkcs8', format: 'pem' }).toString();
const spkiOf = (key: KeyObject): Buffer => createPublicKey(key).export({ type: 'spki', format: 'der' });
const keyIdentifier = (key: KeyObject): KeyIdentifier =>
  new KeyIdentifier(new Uint8Array(hash('sha1', spkiOf(key), 'buffer')).buffer);

/** Returns a validity period that began yesterday, because clocks differ. */
const validity = (days: number) => ({
  from: new Date(Date.now() - DAY_MS),
  to: new Date(Date.now() + days * DAY_MS),
});

const extension = (extnID: string, value: object, critical = false): Extension =>
  new Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) });

const generalName = (name: string): GeneralName =>
  new GeneralName(isIP(name) === 0 ? { dNSName: name } : { iPAddress: name });
