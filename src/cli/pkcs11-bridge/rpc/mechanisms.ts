/** Converts PKCS #11 mechanisms and their parameters from p11-kit's encoding to the HSMs'. */

import type { Reader } from '@lockholm/base/wire/codec';
import {
  type Hash,
  hashes,
  type Mechanism,
  mechanisms,
  type Scheme,
} from '@lockholm/keys/hsm/protocol/mechanisms';
import { CallError } from '../errors.ts';
import { type Argument, NULL_LENGTH, readBytes, readNumber } from './values.ts';

type Parameters = Omit<Mechanism, 'type'>;
const CKZ_DATA_SPECIFIED = 1;
/**
 * The first protocol version in which a marker byte precedes a parameter, and nothing follows a mechanism
 * that has no parameter.
 */
const MARKS_PARAMETERS = 2;

const invalid = (why?: string): CallError => new CallError('CKR_MECHANISM_PARAM_INVALID', why);

/** Reads a CK_ULONG that must fit into 32 bits. */
function readSmall(reader: Reader): number {
  const value = readNumber(reader);
  if (value >= 2 ** 32) throw invalid();
  return value;
}

/**
 * Copies a byte array. An operation outlives its request, and a view would keep the whole request in memory.
 */
const readCopy = (reader: Reader): Buffer => Buffer.from(readBytes(reader));
const readIv = (reader: Reader): Parameters => ({ iv: readCopy(reader) });

/**
 * How to read the parameter of each scheme (a family of mechanisms). `none` means that it has no parameter,
 * and `unsupported` that p11-kit does not forward it.
 */
const readers: Record<Scheme, 'none' | 'unsupported' | ((reader: Reader) => Parameters)> = {
  'aes-generate': 'none',
  'secret-generate': 'none',
  'rsa-generate': 'none',
  'ec-generate': 'none',
  ecb: 'none',
  hmac: 'none',
  pkcs1: 'none',
  ecdsa: 'none',
  cbc: readIv,
  'cbc-pad': readIv,
  ctr: (reader) => ({ counterBits: readSmall(reader), iv: readCopy(reader) }),
  gcm(reader) {
    const iv = readCopy(reader);
    // PKCS #11 v3.1, section 6.13.6, says not to use ulIvBits.
    readNumber(reader);
    return { iv, aad: readCopy(reader), tagBits: readSmall(reader) };
  },
  pss: (reader) => ({ hash: readSmall(reader), mgf: readSmall(reader), saltLength: readSmall(reader) }),
  oaep(reader) {
    const hash = readSmall(reader);
    const mgf = readSmall(reader);
    const source = readSmall(reader);
    const label = readCopy(reader);
    // Many applications leave the source at 0 if there is no label.
    if (source !== CKZ_DATA_SPECIFIED && (source !== 0 || label.length > 0)) throw invalid();
    return { hash, mgf, label };
  },
  ecdh(reader) {
    const kdf = readSmall(reader);
    if (readBytes(reader).length > 0) throw invalid('ECDH takes no shared data');
    return { kdf, publicData: readCopy(reader) };
  },
  'edwards-generate': 'unsupported',
  eddsa: 'unsupported',
  kw: 'unsupported',
  kwp: 'unsupported',
  'rsa-aes': 'unsupported',
};

/** The hashes that the bridge computes itself, by their CKM numbers. */
export const digests: ReadonlyMap<number, Hash> = new Map(
  (Object.keys(hashes) as Hash[]).map((name) => [hashes[name].type, name]),
);

function readerOf(type: number): (typeof readers)[Scheme] {
  const scheme = mechanisms.get(type)?.scheme;
  if (scheme !== undefined) return readers[scheme];
  return digests.has(type) ? 'none' : 'unsupported';
}

/** The CKM numbers that applications can use. An old p11-kit client hides some of them. */
export const offeredMechanisms: readonly number[] = [...mechanisms.keys(), ...digests.keys()].filter(
  (type) => readerOf(type) !== 'unsupported',
);

/** A null mechanism, which cancels an operation, is read as undefined. */
export const mechanismOrNull: Argument<Mechanism | undefined> = {
  signature: 'M',
  // The client encodes for the version that it offered, regardless of the version that the bridge chose.
  read(reader, version) {
    const type = reader.u32();
    if (type === NULL_LENGTH) return undefined;
    const read = readerOf(type);
    if (read === 'unsupported')
      throw new CallError('CKR_MECHANISM_INVALID', `there is no mechanism 0x${type.toString(16)}`);
    if (read === 'none') {
      if (version < MARKS_PARAMETERS) readBytes(reader);
      return { type };
    }
    if (version >= MARKS_PARAMETERS && reader.u8() === 0) throw invalid('the mechanism needs a parameter');
    return { type, ...read(reader) };
  },
};

export const mechanism: Argument<Mechanism> = {
  signature: 'M',
  read(reader, version) {
    const given = mechanismOrNull.read(reader, version);
    if (given === undefined) throw new CallError('CKR_ARGUMENTS_BAD');
    return given;
  },
};
