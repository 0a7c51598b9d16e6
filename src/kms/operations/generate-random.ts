import { unsupported, validationError } from '../errors.ts';
import { connectedStore } from '../key-stores/preconditions.ts';
import { onAccount } from '../operation.ts';
import { secretMember, verifyRecipient } from './shared/recipient.ts';

/**
 * Returns 1 to 1,024 random bytes, from an HSM if the request names a custom key store. Source: KMS API
 * reference, "GenerateRandom".
 */
export const generateRandom = onAccount('GenerateRandom', {
  readOnly: true,
  audit: ['NumberOfBytes', 'CustomKeyStoreId'],
  async run(input, call, kms) {
    if (input.NumberOfBytes === undefined) throw validationError('NumberOfBytes is required.');
    const recipient = await verifyRecipient(input.Recipient, call, kms);
    if (input.CustomKeyStoreId === undefined)
      return secretMember('Plaintext', await kms.random(input.NumberOfBytes, recipient.recipient), recipient);
    if (await kms.keyStores.getExternal(call, input.CustomKeyStoreId))
      throw unsupported('An external key store cannot generate random bytes.');
    const store = await connectedStore(input.CustomKeyStoreId, call, kms);
    const random = await kms.storeBackend.random(store.value, input.NumberOfBytes);
    const given = recipient.recipient ? await kms.envelope(random, recipient.recipient) : random;
    return secretMember('Plaintext', given, recipient);
  },
});
