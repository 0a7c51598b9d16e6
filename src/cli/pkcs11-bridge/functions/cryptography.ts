/**
 * The bridge's PKCS #11 functions for encryption, digests, signatures and random bytes (PKCS #11 v3.1,
 * sections 5.8 to 5.15, and 5.19). The bridge forwards an application's calls to an HSM cluster. Each
 * function is defined with its number in p11-kit's RPC protocol.
 */

import { MAX_PLAINTEXT } from '@lockholm/keys/hsm/client';
import type { Mechanism } from '@lockholm/keys/hsm/protocol/mechanisms';
import { CKA } from '@lockholm/keys/pkcs11/constants';
import type { OperationKind, Session } from '../application.ts';
import { CallError } from '../errors.ts';
import { Cipher } from '../operations/cipher.ts';
import { createDigest } from '../operations/digest.ts';
import type { Operation } from '../operations/operation.ts';
import { Signature } from '../operations/signature.ts';
import { digests, mechanismOrNull } from '../rpc/mechanisms.ts';
import { capacity, EMPTY, handle, input, type Output, output } from '../rpc/values.ts';
import { inSession, withKey } from './define.ts';

/** The attribute that a key needs for each kind of operation. */
const attributeOf = {
  encrypt: CKA.ENCRYPT,
  decrypt: CKA.DECRYPT,
  sign: CKA.SIGN,
  verify: CKA.VERIFY,
} as const;
/** The most random bytes that an HSM returns at once. */
const RANDOM_PART = 1024;

/** Starts an operation. A null mechanism cancels the current one instead. */
async function begin(
  { application, operations }: Session,
  kind: OperationKind,
  mechanism: Mechanism | undefined,
  create: (mechanism: Mechanism) => Operation | Promise<Operation>,
): Promise<void> {
  if (mechanism === undefined) return void operations.delete(kind);
  if (operations.has(kind)) throw new CallError('CKR_OPERATION_ACTIVE');
  const operation = await create(mechanism);
  if (operation.heldBytes > 0) application.checkMemory(operation.heldBytes);
  operations.set(kind, { operation, isMultiPart: false });
}

/**
 * Continues an operation with the whole message, a part, or its end. As section 5.2 requires, a failure ends
 * the operation, but a request for the size of the output or a buffer that is too small leaves it unchanged.
 */
async function proceed(
  { application, operations }: Session,
  kind: OperationKind,
  step: 'whole' | 'part' | 'end',
  data: Buffer,
  capacity: number | undefined,
  signature?: Buffer,
): Promise<Output> {
  const active = operations.get(kind);
  if (active === undefined) throw new CallError('CKR_OPERATION_NOT_INITIALIZED');
  const { operation } = active;
  try {
    if (step === 'whole' && active.isMultiPart) throw new CallError('CKR_OPERATION_ACTIVE');
    const size = operation.outputSize(data.length, step !== 'part');
    // Only the end of a decryption can return less than `size`, so only that is tried with a smaller buffer.
    const isExact = step === 'part' || kind !== 'decrypt';
    if (capacity === undefined || (isExact && capacity < size && signature === undefined)) return size;
    if (step === 'part') {
      active.isMultiPart = true;
      const result = await operation.update(data);
      if (operation.heldBytes > 0) application.checkMemory();
      return result;
    }
    const result = await operation.finish(data, signature);
    if (result.length > capacity) return result.length;
    operations.delete(kind);
    return result;
  } catch (error) {
    operations.delete(kind);
    throw error;
  }
}

/** Defines a function that starts an operation with a key, such as C_EncryptInit. */
const init = (id: number, kind: keyof typeof attributeOf) =>
  withKey(
    inSession(id, [mechanismOrNull, handle], [], (session, given, handle) =>
      begin(session, kind, given, async (mechanism) => {
        const { hsm } = session.application;
        const size = await hsm.check({ handle, mechanism, function: attributeOf[kind] });
        return kind === 'sign' || kind === 'verify'
          ? new Signature(hsm, handle, mechanism, size)
          : new Cipher(hsm, handle, mechanism, size, kind === 'encrypt');
      }),
    ),
  );

/** Defines a function that takes data and returns output, such as C_Encrypt or C_EncryptUpdate. */
const transform = (id: number, kind: OperationKind, step: 'whole' | 'part') =>
  withKey(
    inSession(id, [input, capacity], [output], async (session, data, capacity) => [
      await proceed(session, kind, step, data, capacity),
    ]),
  );

/** Defines a function that takes a part of the message and returns nothing, such as C_SignUpdate. */
const absorb = (id: number, kind: OperationKind) =>
  inSession(id, [input], [], (session, data) => proceed(session, kind, 'part', data, 0));

/** Defines a function that ends a multi-part operation, such as C_EncryptFinal. */
const final = (id: number, kind: OperationKind) =>
  withKey(
    inSession(id, [capacity], [output], async (session, capacity) => [
      await proceed(session, kind, 'end', EMPTY, capacity),
    ]),
  );

export const cryptographyFunctions = {
  C_EncryptInit: init(29, 'encrypt'),
  C_Encrypt: transform(30, 'encrypt', 'whole'),
  C_EncryptUpdate: transform(31, 'encrypt', 'part'),
  C_EncryptFinal: final(32, 'encrypt'),

  C_DecryptInit: init(33, 'decrypt'),
  C_Decrypt: transform(34, 'decrypt', 'whole'),
  C_DecryptUpdate: transform(35, 'decrypt', 'part'),
  C_DecryptFinal: final(36, 'decrypt'),

  C_DigestInit: inSession(37, [mechanismOrNull], [], (session, given) =>
    begin(session, 'digest', given, ({ type }) => {
      const hash = digests.get(type);
      if (hash === undefined) throw new CallError('CKR_MECHANISM_INVALID');
      return createDigest(hash);
    }),
  ),
  C_Digest: transform(38, 'digest', 'whole'),
  C_DigestUpdate: absorb(39, 'digest'),
  C_DigestFinal: final(41, 'digest'),

  C_SignInit: init(42, 'sign'),
  C_Sign: transform(43, 'sign', 'whole'),
  C_SignUpdate: absorb(44, 'sign'),
  C_SignFinal: final(45, 'sign'),

  C_VerifyInit: init(48, 'verify'),
  C_Verify: withKey(
    inSession(49, [input, input], [], (session, data, signature) =>
      proceed(session, 'verify', 'whole', data, 0, signature),
    ),
  ),
  C_VerifyUpdate: absorb(50, 'verify'),
  C_VerifyFinal: withKey(
    inSession(51, [input], [], (session, signature) =>
      proceed(session, 'verify', 'end', EMPTY, 0, signature),
    ),
  ),

  C_SeedRandom: inSession(63, [input], [], () => {
    throw new CallError('CKR_RANDOM_SEED_NOT_SUPPORTED');
  }),

  C_GenerateRandom: inSession(64, [capacity], [output], async ({ application: { hsm } }, size = 0) => {
    if (size > MAX_PLAINTEXT) throw new CallError('CKR_ARGUMENTS_BAD', 'one call returns 512 KiB at most');
    const parts: Uint8Array[] = [];
    for (let left = size; left > 0; left -= RANDOM_PART)
      parts.push((await hsm.call('random', { length: Math.min(left, RANDOM_PART) })).value);
    return [Buffer.concat(parts)];
  }),
};
