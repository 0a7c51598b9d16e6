/**
 * Helpers for the cryptographic operations of KMS: using a key's current material, validating encryption
 * contexts, ending dry runs, and hiding the cause of decryption failures.
 */
import { canonicalContext, type EncryptionContext, textSize } from '@lockholm/base/aws/encryption-context';
import { EngineError } from '@lockholm/keys/engine/protocol/messages';
import type { Kms, KmsCall } from '../../dependencies.ts';
import { dryRunSucceeded, invalidCiphertext, validationError } from '../../errors.ts';
import type { KeyWith, UseName, UseReply, UseRequest } from '../../model/backend.ts';

/** Uses the key's current material, and records the use in the call's audit event. */
export async function useCurrentMaterial<N extends UseName>(
  key: KeyWith<N>,
  request: UseRequest<N>,
  call: KmsCall,
  kms: Kms,
): Promise<UseReply<N>> {
  const material = await kms.materials.current(key);
  const used = await kms.backend.use(material, request, call);
  call.record.uses.push(used.use);
  return used;
}

/**
 * The limit on the total bytes of an encryption context's keys and values. AWS's undocumented limit is close
 * to this. The two contexts of a ReEncrypt fit within the server's limit on JSON values in a request, so
 * every new ciphertext can be decrypted and re-encrypted.
 */
const MAX_CONTEXT_BYTES = 8150;
const INVALID_CONTEXT = 'Invalid EncryptionContext';

/**
 * Encodes the context of a new ciphertext, and refuses empty values and large contexts as AWS does.
 * Decryption still accepts them, because existing ciphertexts may have them.
 */
export function encodeNewContext(context: EncryptionContext | undefined): Buffer {
  const encoded = canonicalContext(context);
  if (context !== undefined && Object.values(context).includes('')) throw validationError(INVALID_CONTEXT);
  if (textSize(encoded) > MAX_CONTEXT_BYTES)
    throw validationError(
      `${INVALID_CONTEXT}. Its keys and values can have at most ${MAX_CONTEXT_BYTES} bytes.`,
    );
  return encoded;
}

/** Ends a dry run that passed all checks, by throwing DryRunOperationException. */
export function throwDryRunSucceeded(): never {
  throw dryRunSucceeded();
}

/**
 * Converts the engine's decryption failure to InvalidCiphertextException, which does not reveal the cause. If
 * AWS would refuse the request's `context`, throws ValidationException instead. That reveals nothing, because
 * it depends only on the request.
 */
export async function hideDecryptionCause<T>(work: Promise<T>, context?: EncryptionContext): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof EngineError) || error.code !== 'invalid-ciphertext') throw error;
    // This throws if the context is invalid.
    encodeNewContext(context);
    throw invalidCiphertext();
  }
}
