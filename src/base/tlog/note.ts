/**
 * Parses and verifies *signed notes*, the text format in which the audit log's checkpoints are signed with
 * Ed25519 (c2sp.org/signed-note). Witnesses, independent services that vouch for the log, add their
 * signatures as in c2sp.org/tlog-cosignature.
 */
import { createPublicKey, hash, verify } from 'node:crypto';
import { TlogError } from './error.ts';

const keyTypes = { log: 1, witness: 4 } as const;
type KeyType = keyof typeof keyTypes;

export interface VerifierKey {
  readonly type: KeyType;
  readonly name: string;
  /** The key id (4 bytes). */
  readonly id: Buffer;
  /** The Ed25519 public key (32 bytes). */
  readonly publicKey: Buffer;
  /** `NAME+ID+KEY`, the form in which people exchange it. */
  readonly text: string;
}

export interface Note {
  /** The signed text, with its last newline. */
  readonly text: string;
  /** The signatures, which are not verified yet. `bytes` begins with the key id. */
  readonly signatures: readonly { readonly name: string; readonly bytes: Buffer }[];
}

const NOTE_MAX = 64 * 1024;
const SIGNATURES_MAX = 100;
const ID_SIZE = 4;
const TIME_SIZE = 8;
const SIGNATURE_SIZE = 64;
/**
 * The pattern of a key's name. It is stricter than the specification, because names are printed in terminals.
 */
const NAME = /^[!-*,-~]{1,255}$/;

export function verifierKey(type: KeyType, name: string, publicKey: Uint8Array): VerifierKey {
  const typed = Buffer.concat([Buffer.of(keyTypes[type]), publicKey]);
  const id = hash('sha256', Buffer.concat([Buffer.from(`${name}\n`), typed]), 'buffer').subarray(0, ID_SIZE);
  const text = `${name}+${id.toString('hex')}+${typed.toString('base64')}`;
  return { type, name, id, publicKey: typed.subarray(1), text };
}

/** Throws TlogError unless `text` is a verifier key of this type. */
export function parseVerifierKey(type: KeyType, text: string): VerifierKey {
  const [name = '', , ...rest] = text.split('+');
  const key = verifierKey(type, name, Buffer.from(rest.join('+'), 'base64').subarray(1));
  if (NAME.test(name) && key.publicKey.length === 32 && key.text === text) return key;
  throw new TlogError('malformed', `the key of a ${type} must be its Ed25519 verifier key, NAME+ID+KEY`);
}

/** Returns the line of a note for a signature. */
export const signatureLine = ({ name, id }: VerifierKey, signature: Uint8Array): string =>
  `— ${name} ${Buffer.concat([id, signature]).toString('base64')}\n`;

/** Splits a note into its text and signatures. Throws TlogError. */
export function parseNote(note: string): Note {
  const malformed = (problem: string) => new TlogError('malformed', `the signed note ${problem}`);
  if (note.length > NOTE_MAX) throw malformed('is too long');
  if (/\p{Cc}/u.test(note.replaceAll('\n', ''))) throw malformed('has a control character');
  const end = note.lastIndexOf('\n\n');
  const lines = note.slice(end + 2).split('\n');
  if (end === -1 || lines.pop() !== '' || lines.length === 0)
    throw malformed('does not end with a signature');
  if (lines.length > SIGNATURES_MAX) throw malformed('has too many signatures');
  const signatures = lines.map((line) => {
    const [dash, name = '', encoded = '', ...more] = line.split(' ');
    const bytes = Buffer.from(encoded, 'base64');
    if (dash !== '—' || more.length > 0 || bytes.length <= ID_SIZE || bytes.toString('base64') !== encoded)
      throw malformed('has a line that is not a signature');
    return { name, bytes };
  });
  return { text: note.slice(0, end + 1), signatures };
}

/** Throws TlogError unless the note has a valid signature by the log's key. */
export function verifyNote(note: Note, key: VerifierKey): void {
  const signature = signatureBy(note, key);
  if (signature === undefined || !isSignedBy(key, Buffer.from(note.text), signature))
    throw new TlogError('mismatch', `the checkpoint is not signed by the key ${key.text}`);
}

export interface Cosignature {
  /** When the witness signed, by its own clock, in milliseconds since the epoch. */
  readonly time: number;
  readonly line: string;
}

/**
 * Returns a witness's cosignature, or undefined if the note has none. Throws TlogError if it is not valid.
 */
export function findCosignature(note: Note, witness: VerifierKey): Cosignature | undefined {
  const bytes = signatureBy(note, witness);
  if (bytes === undefined) return undefined;
  const seconds = bytes.length === TIME_SIZE + SIGNATURE_SIZE ? bytes.readBigUInt64BE() : undefined;
  const message = Buffer.from(`cosignature/v1\ntime ${seconds}\n${note.text}`);
  const time = new Date(Number(seconds) * 1000).getTime();
  if (Number.isNaN(time) || !isSignedBy(witness, message, bytes.subarray(TIME_SIZE)))
    throw new TlogError('mismatch', `the cosignature of ${witness.name} is not valid`);
  return { time, line: signatureLine(witness, bytes) };
}

export function isSignedBy({ publicKey }: VerifierKey, message: Uint8Array, signature: Uint8Array): boolean {
  const jwk = { kty: 'OKP', crv: 'Ed25519', x: publicKey.toString('base64url') };
  return verify(null, message, createPublicKey({ key: jwk, format: 'jwk' }), signature);
}

const signatureBy = ({ signatures }: Note, key: VerifierKey): Buffer | undefined =>
  signatures
    .find(({ name, bytes }) => name === key.name && bytes.subarray(0, ID_SIZE).equals(key.id))
    ?.bytes.subarray(ID_SIZE);
