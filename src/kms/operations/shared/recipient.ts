/**
 * Handles the `Recipient` parameter, with which a Nitro enclave or an EC2 instance proves its identity to
 * KMS. The secret in the response is then encrypted to the recipient, and is never returned in plaintext.
 */
import type { RecipientInfo } from '@lockholm/base/aws/shapes/kms';
import { recipientInEvent } from '../../attestation/recipients.ts';
import type { Kms, KmsCall } from '../../dependencies.ts';

interface ForRecipient {
  readonly recipient?: Uint8Array;
}

/**
 * Returns the recipient's public key for the engine, and records in the audit log who the recipient is.
 * Rejects with ValidationException if its attestation document is invalid.
 */
export async function verifyRecipient(
  info: RecipientInfo | undefined,
  call: KmsCall,
  kms: Kms,
): Promise<ForRecipient> {
  if (info === undefined) return {};
  const { publicKey, document } = await kms.recipients.verify(info, call);
  call.record.additionalEventData = {
    ...call.record.additionalEventData,
    recipient: recipientInEvent(document),
  };
  return { recipient: publicKey };
}

type Secret<Name extends string> = { readonly [N in Name | 'CiphertextForRecipient']?: Uint8Array };

/**
 * Returns the response member for a secret: `name`, or CiphertextForRecipient if the request had a recipient.
 */
export const secretMember = <Name extends string>(
  name: Name,
  secret: Uint8Array,
  { recipient }: ForRecipient,
): Secret<Name> => ({ [recipient === undefined ? name : 'CiphertextForRecipient']: secret }) as Secret<Name>;
