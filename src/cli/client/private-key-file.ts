/** Parses the file of a private key that a user imports into KMS. */
import { createPrivateKey, type KeyObject } from 'node:crypto';
import { type KeySpecProperties, keySpecs } from '@lockholm/base/aws/key-specs';
import type { KeySpec } from '@lockholm/base/aws/shapes/kms';

export interface PrivateKeyFile {
  /** The key in unencrypted PKCS #8 and DER. The caller erases it. */
  readonly pkcs8: Buffer;
  /** The algorithm and its size or curve, such as `rsa 2048`. */
  readonly algorithm: string;
  /** Undefined if KMS cannot import such a key. */
  readonly spec: KeySpec | undefined;
}

export type PrivateKeyProblem =
  'not-a-key' | 'no-private-key' | 'several' | 'openssh' | 'encrypted' | 'damaged';

const rows = Object.entries(keySpecs) as [KeySpec, KeySpecProperties][];

/** The specs of the key pairs that KMS imports. */
export const importableKeyPairs: readonly KeySpec[] = rows
  .filter(([, { family }]) => family === 'rsa' || family === 'ecc')
  .map(([spec]) => spec);

/**
 * Parses PKCS #8, PKCS #1 or SEC 1 in PEM, or PKCS #8 in DER. Other PEM blocks, such as certificates, are
 * ignored. KMS checks whether the key's numbers are valid.
 */
export function parsePrivateKeyFile(file: Buffer): PrivateKeyFile | PrivateKeyProblem {
  const isPem = file.includes('-----BEGIN ');
  const problem = isPem ? problemOfPem(file) : undefined;
  if (problem !== undefined) return problem;
  try {
    const key = createPrivateKey({ key: file, format: isPem ? 'pem' : 'der', type: 'pkcs8' });
    return { ...identify(key), pkcs8: key.export({ type: 'pkcs8', format: 'der' }) };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_MISSING_PASSPHRASE') return 'encrypted';
    return isPem ? 'damaged' : 'not-a-key';
  }
}

function problemOfPem(pem: Buffer): PrivateKeyProblem | undefined {
  const end = 'PRIVATE KEY-----';
  let boundaries = 0;
  for (let at = pem.indexOf(end); at !== -1; at = pem.indexOf(end, at + 1)) boundaries++;
  if (boundaries === 0) return 'no-private-key';
  // OpenSSL would silently choose the first key.
  if (boundaries > 2) return 'several';
  if (pem.includes(`OPENSSH ${end}`)) return 'openssh';
  return pem.includes(`ENCRYPTED ${end}`) || pem.includes('Proc-Type: 4,ENCRYPTED') ? 'encrypted' : undefined;
}

function identify({ asymmetricKeyType: type, asymmetricKeyDetails: details }: KeyObject) {
  const { modulusLength, namedCurve } = details ?? {};
  const matches = ({ family, size, curve }: KeySpecProperties): boolean =>
    family === 'rsa' ? type === 'rsa' && size === modulusLength : curve === (namedCurve ?? type);
  return {
    algorithm: `${type} ${modulusLength ?? namedCurve ?? ''}`.trim(),
    spec: importableKeyPairs.find((spec) => matches(keySpecs[spec])),
  };
}
