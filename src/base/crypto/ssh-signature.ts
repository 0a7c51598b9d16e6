/**
 * Verifies the output of `ssh-keygen -Y sign` for Ed25519 keys: OpenSSH's PROTOCOL.sshsig and PROTOCOL.u2f.
 */

import { createPublicKey, hash, verify } from 'node:crypto';

const PLAIN_KEY = 'ssh-ed25519';
const SECURITY_KEY = 'sk-ssh-ed25519@openssh.com';
const MAGIC = Buffer.from('SSHSIG');
const HEADER = Buffer.concat([MAGIC, Buffer.of(0, 0, 0, 1)]);
const ARMOR = /^-----BEGIN SSH SIGNATURE-----([A-Za-z0-9+/=\r\n]+)-----END SSH SIGNATURE-----$/;
const USER_PRESENT = 0x01;

/** Reads the strings of RFC 4251, section 5. Its methods throw RangeError for malformed input. */
class Reader {
  #rest: Buffer;
  constructor(bytes: Buffer) {
    this.#rest = bytes;
  }
  bytes(size: number): Buffer {
    if (size > this.#rest.length) throw new RangeError('truncated');
    const taken = this.#rest.subarray(0, size);
    this.#rest = this.#rest.subarray(size);
    return taken;
  }
  string(): Buffer {
    return this.bytes(this.bytes(4).readUInt32BE());
  }
  end(): void {
    if (this.#rest.length > 0) throw new RangeError('trailing bytes');
  }
}

function encodeString(value: string | Buffer): Buffer {
  const encoded = Buffer.concat([Buffer.alloc(4), Buffer.from(value)]);
  encoded.writeUInt32BE(encoded.length - 4);
  return encoded;
}

function unlessMalformed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

function decodeKey(blob: Buffer) {
  const reader = new Reader(blob);
  const type = reader.string().toString();
  const point = reader.string();
  if (![PLAIN_KEY, SECURITY_KEY].includes(type) || point.length !== 32) throw new RangeError('not Ed25519');
  const application = type === SECURITY_KEY ? reader.string() : undefined;
  reader.end();
  return {
    type,
    application,
    point: point.toString('base64url'),
    text: `${type} ${blob.toString('base64')}`,
  };
}

export interface SshKey {
  /** The type and the key, as in a `.pub` file without its comment. */
  readonly text: string;
  /**
   * The Ed25519 public key in base64url. Unlike `text`, it is the same whether the key is listed as a plain
   * key or as a FIDO security key.
   */
  readonly point: string;
}

/** Parses a line of a `.pub` file. Returns undefined unless it has an Ed25519 key. */
export function parseSshKey(line: string): SshKey | undefined {
  const [type, encoded = ''] = line.trim().split(' ');
  const key = unlessMalformed(() => decodeKey(Buffer.from(encoded, 'base64')));
  return key?.type === type ? key : undefined;
}

/** Returns a key's fingerprint as `ssh-keygen -l` prints it. */
export const sshFingerprint = (text: string): string =>
  `SHA256:${hash('sha256', Buffer.from(text.split(' ')[1] ?? '', 'base64'), 'base64').slice(0, -1)}`;

/**
 * Returns the `text` of the key that signed the message in this namespace, or undefined if the signature is
 * invalid. The caller MUST check whose key it is.
 */
export const findSshSigner = (armored: string, namespace: string, message: string): string | undefined =>
  unlessMalformed(() => {
    const reader = new Reader(Buffer.from(ARMOR.exec(armored.trim())?.[1] ?? '', 'base64'));
    if (!reader.bytes(HEADER.length).equals(HEADER)) return undefined;
    const key = decodeKey(reader.string());
    if (reader.string().toString() !== namespace || reader.string().length > 0) return undefined;
    const digest = reader.string().toString();
    if (digest !== 'sha512' && digest !== 'sha256') return undefined;
    const signature = new Reader(reader.string());
    reader.end();
    const fields = [namespace, '', digest, hash(digest, message, 'buffer')].map(encodeString);
    return isSignedBy(key, signature, Buffer.concat([MAGIC, ...fields])) ? key.text : undefined;
  });

function isSignedBy(
  { type, point, application }: ReturnType<typeof decodeKey>,
  reader: Reader,
  data: Buffer,
): boolean {
  if (reader.string().toString() !== type) return false;
  const signature = reader.string();
  let signed = data;
  // A FIDO security key signs the hashes of the application and the data, with its flags and counter.
  if (application !== undefined) {
    const flagsAndCounter = reader.bytes(5);
    if ((flagsAndCounter.readUInt8() & USER_PRESENT) === 0) return false;
    signed = Buffer.concat([
      hash('sha256', application, 'buffer'),
      flagsAndCounter,
      hash('sha256', data, 'buffer'),
    ]);
  }
  reader.end();
  return verify(
    null,
    signed,
    createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x: point } }),
    signature,
  );
}
