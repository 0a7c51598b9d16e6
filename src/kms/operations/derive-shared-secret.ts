import { EngineError } from '@lockholm/keys/engine/protocol/messages';
import { invalidPeerKey } from '../errors.ts';
import { onKey } from '../operation.ts';
import { throwDryRunSucceeded, useCurrentMaterial } from './shared/key-use.ts';
import { secretMember, verifyRecipient } from './shared/recipient.ts';

/**
 * Derives a shared secret from the KMS key and a peer's public key (ECDH). Source: KMS API reference,
 * "DeriveSharedSecret".
 */
export const deriveSharedSecret = onKey('DeriveSharedSecret', {
  key: 'KeyId',
  forms: 'any',
  usage: 'KEY_AGREEMENT',
  state: 'enabled',
  algorithm: 'KeyAgreementAlgorithm',
  readOnly: true,
  audit: ['KeyId', 'KeyAgreementAlgorithm', 'DryRun'],
  conditions: { 'kms:KeyAgreementAlgorithm': 'KeyAgreementAlgorithm' },
  async run({ PublicKey: publicKey, KeyAgreementAlgorithm, Recipient, DryRun }, call, { value: key }, kms) {
    const recipient = await verifyRecipient(Recipient, call, kms);
    if (DryRun === true) return throwDryRunSucceeded();
    const work = useCurrentMaterial(key, { use: 'deriveSharedSecret', publicKey, ...recipient }, call, kms);
    const { reply, use } = await work.catch((error: unknown) => {
      if (!(error instanceof EngineError && error.code === 'refused')) throw error;
      throw invalidPeerKey();
    });
    const secret = secretMember('SharedSecret', reply.sharedSecret, recipient);
    return { KeyId: use.keyArn, ...secret, KeyAgreementAlgorithm, KeyOrigin: key.origin };
  },
});
