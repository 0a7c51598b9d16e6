/** Makes attestation documents as the Nitro hypervisor does, under a root certificate of the tests. */
import { spawnSync } from 'node:child_process';
import {
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import {
  AlgorithmIdentifier,
  BasicConstraints,
  Certificate,
  Extension,
  Extensions,
  KeyUsage,
  KeyUsageFlags,
  SubjectPublicKeyInfo,
  TBSCertificate,
  Validity,
  Version,
} from '@peculiar/asn1-x509';
import { encode } from 'cborg';
import { distinguishedName, pemOf } from '../../src/base/crypto/certificates.ts';
import { inFolder } from './wrapping.ts';

const ECDSA_WITH_SHA384 = new AlgorithmIdentifier({ algorithm: '1.2.840.10045.4.3.3' });
const HOUR = 3_600_000;

interface Holder {
  readonly name: string;
  readonly key: KeyObject;
  readonly certificate: Certificate;
}

interface Issued {
  readonly name: string;
  readonly issuer?: Holder;
  readonly isAuthority: boolean;
  readonly from: number;
}

const bytes = (data: Uint8Array): ArrayBuffer => new Uint8Array(data).buffer;

function issue({ name, issuer, isAuthority, from }: Issued): Holder {
  const { privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-384' });
  const extension = (extnID: string, value: object) =>
    new Extension({ extnID, critical: true, extnValue: new OctetString(AsnConvert.serialize(value)) });
  const flags = isAuthority ? KeyUsageFlags.keyCertSign : KeyUsageFlags.digitalSignature;
  const tbsCertificate = new TBSCertificate({
    version: Version.v3,
    serialNumber: bytes(Buffer.concat([Buffer.from([1]), randomBytes(8)])),
    signature: ECDSA_WITH_SHA384,
    issuer: distinguishedName({ CN: issuer?.name ?? name }),
    validity: new Validity({ notBefore: new Date(from), notAfter: new Date(from + 3 * HOUR) }),
    subject: distinguishedName({ CN: name }),
    subjectPublicKeyInfo: AsnConvert.parse(
      createPublicKey(key).export({ format: 'der', type: 'spki' }),
      SubjectPublicKeyInfo,
    ),
    extensions: new Extensions([
      extension('2.5.29.19', new BasicConstraints({ cA: isAuthority })),
      extension('2.5.29.15', new KeyUsage(flags)),
    ]),
  });
  const signed = Buffer.from(AsnConvert.serialize(tbsCertificate));
  const certificate = new Certificate({
    tbsCertificate,
    signatureAlgorithm: ECDSA_WITH_SHA384,
    signatureValue: bytes(sign('sha384', signed, issuer?.key ?? key)),
  });
  return { name, key, certificate };
}

interface Measured {
  readonly publicKey: KeyObject;
  readonly registers: Readonly<Record<number, Buffer>>;
  readonly platform?: 'pcrs' | 'nitrotpm_pcrs';
}

export interface TestHypervisor {
  /** PEM. */
  readonly root: string;
  document(measured: Measured): Buffer;
}

/**
 * Its certificates are valid for three hours from `time` on. The certificate `forged` names the right issuer,
 * but another key signs it.
 */
export function startHypervisor(time: number, forged?: 'zone' | 'module'): TestHypervisor {
  const from = time;
  const root = issue({ name: 'root', isAuthority: true, from });
  const impostor = ({ name }: Holder) => issue({ name, isAuthority: true, from });
  const zone = issue({
    name: 'zone',
    issuer: forged === 'zone' ? impostor(root) : root,
    isAuthority: true,
    from,
  });
  const module = issue({
    name: 'module',
    issuer: forged === 'module' ? impostor(zone) : zone,
    isAuthority: false,
    from,
  });
  const der = ({ certificate }: Holder) => Buffer.from(AsnConvert.serialize(certificate));
  return {
    root: pemOf('CERTIFICATE', root.certificate),
    document({ publicKey, registers, platform = 'pcrs' }) {
      const content = encode(
        new Map<string, unknown>([
          ['module_id', 'i-0123456789abcdef0-enc0123456789abcdef'],
          ['digest', 'SHA384'],
          ['timestamp', time],
          [platform, new Map(Object.entries(registers).map(([number, value]) => [Number(number), value]))],
          ['certificate', der(module)],
          ['cabundle', [der(root), der(zone)]],
          ['public_key', publicKey.export({ format: 'der', type: 'spki' })],
        ]),
      );
      const header = encode(new Map([[1, -35]]));
      const signed = encode(['Signature1', header, new Uint8Array(0), content]);
      const signature = sign('sha384', signed, { key: module.key, dsaEncoding: 'ieee-p1363' });
      return Buffer.from(encode([header, new Map(), content, signature]));
    },
  };
}

/** Returns the content of CMS EnvelopedData, decrypted by openssl. */
export const openEnvelope = (content: Uint8Array, privateKey: KeyObject): Buffer =>
  inFolder({ content, key: Buffer.from(privateKey.export({ format: 'pem', type: 'pkcs8' })) }, (cwd) => {
    const command = ['cms', '-decrypt', '-binary', '-inform', 'DER', '-in', 'content', '-inkey', 'key'];
    const { stdout, stderr, status } = spawnSync('openssl', command, { cwd });
    if (status !== 0) throw new Error(stderr.toString());
    return stdout;
  });

/** In capitals, without colons. */
export const fingerprintOf = (pem: string): string =>
  new X509Certificate(pem).fingerprint256.replaceAll(':', '');
