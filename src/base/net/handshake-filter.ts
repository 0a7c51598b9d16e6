/**
 * Checks the certificates that an untrusted peer sends in a TLS handshake, before OpenSSL parses them
 * (docs/internals/untrusted-keys.md). One crafted handshake could otherwise block the event loop for a
 * minute, and Node has no hook that runs early enough.
 *
 * The filter stands between the TCP socket and the TLS socket. It passes on each record unchanged once it
 * has read it. TLS 1.3 encrypts certificates, so the filter decrypts a copy with the secret that Node's
 * `keylog` event reports. A record that it cannot read closes the connection. The filter authenticates
 * nothing: OpenSSL still verifies the whole handshake.
 *
 * Only the first handshake is checked, so the TLS socket MUST refuse renegotiation.
 */
import { createDecipheriv, createHmac, createSecretKey, type KeyObject } from 'node:crypto';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { isBoundedChain } from '../crypto/untrusted.ts';

/** The types of records and of handshake messages (RFC 8446, sections 5.1 and 4; RFC 8879). */
const records = { changeCipherSpec: 20, alert: 21, handshake: 22, encrypted: 23 } as const;
const messages = { certificate: 11, finished: 20, compressedCertificate: 25 } as const;
const RECORD_HEADER = 5;
const MESSAGE_HEADER = 4;
const TAG_SIZE = 16;
const NONCE_SIZE = 12;

/** The limits of a handshake. Usual ones have fewer than ten records, and fewer than five certificates. */
const MAX_RECORDS = 256;
const MAX_BYTES = 128 * 1024;
const MAX_CERTIFICATES = 16;
/** The limit of the encrypted Finished message of TLS 1.2. No expensive key fits into so few bytes. */
const MAX_FINISHED = 128;

/** The cipher suites of TLS 1.3 that Node enables. */
const suites = [
  { cipher: 'aes-256-gcm', keySize: 32, hash: 'sha384' },
  { cipher: 'aes-128-gcm', keySize: 16, hash: 'sha256' },
  { cipher: 'chacha20-poly1305', keySize: 32, hash: 'sha256' },
] as const;

const NOTHING = Buffer.alloc(0);

/** The stream on which a TLS socket runs instead of `socket`. Pass that TLS socket's key log to `keylog`. */
export class HandshakeFilter extends Duplex {
  readonly socket: Socket;
  readonly #secretLabel: string;
  /** The bytes that have been received, but not passed on. */
  #held: Buffer = NOTHING;
  /** The beginning of an incomplete handshake message. */
  #message: Buffer = NOTHING;
  #secret: KeyObject | undefined;
  #sequence = 0;
  #records = 0;
  #bytes = 0;
  /** In the stage `finishing`, the filter has passed on a handshake record that it could not read. */
  #stage: 'plain' | 'cipher-changed' | 'finishing' | 'done' = 'plain';

  /** `peer` is the role of the other end. */
  constructor(socket: Socket, peer: 'client' | 'server') {
    super({ allowHalfOpen: socket.allowHalfOpen });
    this.socket = socket;
    this.#secretLabel = `${peer.toUpperCase()}_HANDSHAKE_TRAFFIC_SECRET`;
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('end', () => this.push(null));
    socket.on('error', (error) => this.destroy(error));
    socket.on('close', () => {
      // After an orderly end, the TLS socket still has to read what is buffered.
      if (!socket.readableEnded) this.destroy();
    });
  }

  /** Takes a line of the TLS socket's key log (RFC 9850). */
  keylog(line: Buffer): void {
    const [label, , secret = ''] = line.toString('latin1').trim().split(' ');
    // With TLS 1.2, OpenSSL logs this line when it sends Finished. It then accepts no more certificates.
    if (label === 'CLIENT_RANDOM') this.#stage = 'done';
    else if (label === this.#secretLabel) this.#secret = createSecretKey(secret, 'hex');
    // OpenSSL is in the middle of a call, and must not get more input yet.
    queueMicrotask(() => this.#receive(NOTHING));
  }

  override _read(): void {
    this.socket.resume();
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    this.socket.write(chunk, done);
  }

  override _final(done: () => void): void {
    this.socket.end(done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.socket.destroy();
    done(error);
  }

  #receive(chunk: Buffer): void {
    this.#held = this.#held.length === 0 ? chunk : Buffer.concat([this.#held, chunk]);
    for (let size = this.#nextSize(); size > 0 && !this.destroyed; size = this.#nextSize()) {
      const next = this.#held.subarray(0, size);
      this.#held = this.#held.subarray(size);
      if (this.#stage !== 'done' && !this.#acceptRecord(next)) this.#refuse();
      else if (!this.push(next)) this.socket.pause();
    }
    if (this.#held.length > MAX_BYTES) this.#refuse();
  }

  #refuse(): void {
    const error = new Error(
      'the TLS handshake is malformed, or has certificates that are too expensive to check',
    );
    this.destroy(Object.assign(error, { code: 'ERR_TLS_HANDSHAKE_REFUSED' }));
  }

  /** Returns how many of the held bytes can be handled now. */
  #nextSize(): number {
    const held = this.#held;
    if (this.#stage === 'done') return held.length;
    if (held.length < RECORD_HEADER) return 0;
    // Do not wait for the rest of something that is not TLS.
    if (!Object.values<number>(records).includes(held.readUInt8(0))) return held.length;
    // An encrypted record waits until OpenSSL has derived its key from the earlier records.
    if (held[0] === records.encrypted && this.#secret === undefined) return 0;
    const size = RECORD_HEADER + held.readUInt16BE(3);
    return size <= held.length ? size : 0;
  }

  #acceptRecord(record: Buffer): boolean {
    this.#records += 1;
    this.#bytes += record.length;
    if (this.#records > MAX_RECORDS || this.#bytes > MAX_BYTES) return false;
    const [type] = record;
    const content = record.subarray(RECORD_HEADER);
    if (type === records.encrypted) return this.#acceptEncrypted(record);
    if (type === records.changeCipherSpec && this.#stage === 'plain') this.#stage = 'cipher-changed';
    if (type !== records.handshake) return type === records.changeCipherSpec || type === records.alert;
    // The unread record may have begun a message, so nothing may continue it.
    if (this.#stage === 'finishing' || this.#sequence > 0) return false;
    if (this.#stage === 'plain' || content.length > MAX_FINISHED || this.#message.length > 0)
      return this.#acceptMessages(content, false);
    this.#stage = 'finishing';
    return true;
  }

  #acceptEncrypted(record: Buffer): boolean {
    // A message cannot continue across a change of keys (RFC 8446, section 5.1).
    if (this.#secret === undefined || (this.#sequence === 0 && this.#message.length > 0)) return false;
    const padded = decryptRecord(record, this.#secret, this.#sequence);
    this.#sequence += 1;
    if (padded === undefined) return false;
    // The content is followed by its type, and then by zeros.
    const end = padded.findLastIndex((byte) => byte !== 0);
    if (padded[end] !== records.handshake) return padded[end] === records.alert;
    return this.#acceptMessages(padded.subarray(0, end), true);
  }

  /** Checks each message that the fragment completes. OpenSSL parses only complete messages. */
  #acceptMessages(fragment: Buffer, isTls13: boolean): boolean {
    let rest: Buffer = Buffer.concat([this.#message, fragment]);
    while (rest.length >= MESSAGE_HEADER && rest.length >= MESSAGE_HEADER + rest.readUIntBE(1, 3)) {
      const [type] = rest;
      const body = rest.subarray(MESSAGE_HEADER, MESSAGE_HEADER + rest.readUIntBE(1, 3));
      if (type === messages.compressedCertificate) return false;
      if (type === messages.certificate && !acceptsCertificates(body, isTls13)) return false;
      if (type === messages.finished && isTls13) this.#stage = 'done';
      rest = rest.subarray(MESSAGE_HEADER + body.length);
    }
    this.#message = rest;
    return true;
  }
}

/** Checks a Certificate message (RFC 5246, section 7.4.2; RFC 8446, section 4.4.2). */
function acceptsCertificates(body: Buffer, isTls13: boolean): boolean {
  const chain: Buffer[] = [];
  // TLS 1.3 adds a context before the list, and extensions after each certificate.
  let rest = splitVector(isTls13 ? splitVector(body, 1)?.rest : body, 3)?.content;
  while (rest !== undefined && rest.length > 0) {
    const certificate = splitVector(rest, 3);
    if (chain.length === MAX_CERTIFICATES || certificate === undefined) return false;
    chain.push(certificate.content);
    rest = isTls13 ? splitVector(certificate.rest, 2)?.rest : certificate.rest;
  }
  return rest !== undefined && isBoundedChain(chain);
}

/** Splits off the bytes that follow a length of `size` bytes. Returns undefined if they are incomplete. */
function splitVector(bytes: Buffer | undefined, size: number): { content: Buffer; rest: Buffer } | undefined {
  if (bytes === undefined || bytes.length < size) return undefined;
  const end = size + bytes.readUIntBE(0, size);
  return end <= bytes.length ? { content: bytes.subarray(size, end), rest: bytes.subarray(end) } : undefined;
}

/** Decrypts a record of TLS 1.3 with the suite that authenticates it (RFC 8446, sections 5.2 and 7.3). */
function decryptRecord(record: Buffer, secret: KeyObject, sequence: number): Buffer | undefined {
  if (record.length <= RECORD_HEADER + TAG_SIZE) return undefined;
  const ciphertext = record.subarray(RECORD_HEADER, -TAG_SIZE);
  for (const { cipher, keySize, hash } of suites) {
    const key = createSecretKey(expandLabel(hash, secret, 'key', keySize));
    const nonce = expandLabel(hash, secret, 'iv', NONCE_SIZE);
    nonce.writeUInt16BE(nonce.readUInt16BE(NONCE_SIZE - 2) ^ sequence, NONCE_SIZE - 2);
    const decipher = createDecipheriv(cipher as 'aes-256-gcm', key, nonce, { authTagLength: TAG_SIZE });
    decipher.setAAD(record.subarray(0, RECORD_HEADER)).setAuthTag(record.subarray(-TAG_SIZE));
    try {
      return Buffer.concat([decipher.update(ciphertext), decipher.final()]);
    } catch {
      // The handshake uses another suite.
    }
  }
  return undefined;
}

/** HKDF-Expand-Label without a context, for at most one block of the hash (RFC 8446, section 7.1). */
function expandLabel(hash: string, secret: KeyObject, label: string, size: number): Buffer {
  const name = Buffer.from(`tls13 ${label}`);
  const info = Buffer.concat([Buffer.of(0, size, name.length), name, Buffer.of(0)]);
  return createHmac(hash, secret).update(info).update(Buffer.of(1)).digest().subarray(0, size);
}
