/**
 * Verifies AWS Signature Version 2, which only S3 accepts. Its HMAC key is the secret access key itself,
 * which stays in the engine process, so the engine checks every signature.
 */

import type { Caller } from '@lockholm/base/aws/call';
import { encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import { accessKeyBinding, accessKeyTable } from './access-keys.ts';
import type { SignedV2 } from './authenticator.ts';
import { claimsBytes, decodeSession, requireLiveSession } from './session.ts';
import { MalformedSessionToken, SignatureMismatch, unrecognized } from './signature-errors.ts';
import { findKeySigner, findSessionSigner, type SignatureParts } from './signer.ts';

/** Returns the signer, or rejects with the same errors as version 4. Nothing is cached. */
export const verifyV2 = (signed: SignedV2, parts: SignatureParts): Promise<Caller> =>
  signed.token === undefined ? verifyAccessKey(signed, parts) : verifySession(signed, signed.token, parts);

async function verifyAccessKey(
  { accessKeyId, message, signature }: SignedV2,
  { rows, engine }: SignatureParts,
): Promise<Caller> {
  const key = await rows.get(accessKeyTable, accessKeyId);
  const signer = key && (await findKeySigner(key, rows));
  if (key === undefined || signer === undefined) throw unrecognized();
  const binding = encodeBinding(accessKeyBinding(accessKeyId, key.value));
  // This token is the encrypted secret of the access key. The engine decrypts it only with the matching
  // binding.
  const token = Buffer.from(key.value.token, 'base64');
  const { valid } = await engine.call('verifySignatureV2', { binding, token, message, signature });
  if (!valid) throw mismatch(message);
  return signer.caller;
}

async function verifySession(
  { accessKeyId, message, signature }: SignedV2,
  token: string,
  { rows, engine, clock, sessionKeys }: SignatureParts,
): Promise<Caller> {
  const claims = decodeSession(token);
  if (claims === undefined) throw new MalformedSessionToken();
  requireLiveSession(claims, sessionKeys(), clock.now());
  const signer = await findSessionSigner(accessKeyId, claims, rows);
  if (signer === undefined) throw unrecognized();
  const request = { keyId: claims.key, claims: claimsBytes(token), message, signature };
  if (!(await engine.call('verifySessionSignatureV2', request)).valid) throw mismatch(message);
  return signer.caller;
}

const mismatch = (message: Buffer) => new SignatureMismatch({ stringToSign: message.toString() });
