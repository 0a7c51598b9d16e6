/**
 * Encrypts secrets to a recipient's RSA key as CMS EnvelopedData (RFC 5652, section 6), using RSAES-OAEP with
 * SHA-256 and AES-256-CBC, as AWS KMS does. AWS's SDK for enclaves reads exactly these BER encodings:
 * structures of indefinite length around parts of definite length.
 *
 * A recipient is the party, such as an enclave, that a KMS request names in its `Recipient` parameter.
 */
import { constants, createCipheriv, createHash, publicEncrypt } from 'node:crypto';
import { recipientKey } from '@lockholm/base/crypto/public-key';
import { randomBytes } from '@lockholm/base/crypto/random';
import { EngineError } from '../../protocol/messages.ts';

const KEY_SIZE = 32;
const IV_SIZE = 16;

const INTEGER = 0x02;
const OCTET_STRING = 0x04;
const SEQUENCE = 0x30;
const SET = 0x31;
/** The context-specific tag 0, primitive. */
const PRIMITIVE_0 = 0x80;
const CONSTRUCTED_0 = 0xa0;
const INDEFINITE = 0x80;
const END = Buffer.alloc(2);

const oid = (hex: string): Buffer => Buffer.from(hex, 'hex');
const ENVELOPED_DATA = oid('06092a864886f70d010703');
const DATA = oid('06092a864886f70d010701');
const AES_256_CBC = oid('060960864801650304012a');
/** RSAES-OAEP with SHA-256, and MGF1 with SHA-256 (RFC 4055, section 4.1). */
const RSAES_OAEP_SHA_256 = Buffer.from(
  '303c06092a864886f70d010107302fa00f300d06096086480165030402010500a11c301a06092a864886f70d010108300d06096086480165030402010500',
  'hex',
);
/**
 * The version of both EnvelopedData and RecipientInfo. It is 2 because a key identifier names the recipient.
 */
const VERSION_2 = element(INTEGER, Buffer.from([2]));

/** Returns the plaintext unchanged if there is no recipient, and otherwise encrypts it to the recipient. */
export function plaintextFor(recipient: Uint8Array | undefined, plaintext: Buffer): Buffer {
  return recipient === undefined ? plaintext : envelope(recipient, plaintext);
}

/**
 * Encrypts the plaintext to `recipient`, an RSA public key (SubjectPublicKeyInfo, DER), and erases the
 * plaintext. Throws `refused` if the key is unsuitable.
 */
export function envelope(recipient: Uint8Array, plaintext: Buffer): Buffer {
  const key = randomBytes(KEY_SIZE);
  try {
    const publicKey = recipientKey(recipient);
    if (publicKey === undefined) throw new EngineError('refused', 'the recipient has no suitable RSA key');
    const padding = constants.RSA_PKCS1_OAEP_PADDING;
    const encryptedKey = publicEncrypt({ key: publicKey, padding, oaepHash: 'sha256' }, key);
    const iv = randomBytes(IV_SIZE);
    const cipher = createCipheriv('aes-256-cbc', key, iv);
    const content = Buffer.concat([cipher.update(plaintext), cipher.final()]);
    return envelopedData(createHash('sha256').update(recipient).digest(), encryptedKey, iv, content);
  } finally {
    key.fill(0);
    plaintext.fill(0);
  }
}

function envelopedData(keyId: Buffer, encryptedKey: Buffer, iv: Buffer, content: Buffer): Buffer {
  const recipientInfo = element(
    SEQUENCE,
    VERSION_2,
    element(PRIMITIVE_0, keyId),
    RSAES_OAEP_SHA_256,
    element(OCTET_STRING, encryptedKey),
  );
  const contentInfo = open(
    SEQUENCE,
    DATA,
    element(SEQUENCE, AES_256_CBC, element(OCTET_STRING, iv)),
    element(PRIMITIVE_0, content),
  );
  const data = open(SEQUENCE, VERSION_2, element(SET, recipientInfo), contentInfo);
  return open(SEQUENCE, ENVELOPED_DATA, open(CONSTRUCTED_0, data));
}

/** Encodes an element of indefinite length. */
const open = (tag: number, ...parts: readonly Buffer[]): Buffer =>
  Buffer.concat([Buffer.from([tag, INDEFINITE]), ...parts, END]);

/** Encodes an element of definite length, as DER requires. */
function element(tag: number, ...parts: readonly Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  const { length } = body;
  const long = length < 0x100 ? [0x81, length] : [0x82, length >>> 8, length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...(length < 0x80 ? [length] : long)]), body]);
}
