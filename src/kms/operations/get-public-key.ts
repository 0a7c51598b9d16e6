import { isKeyPair } from '@lockholm/base/aws/key-specs';
import { notForKeySpec } from '../errors.ts';
import { arnOf } from '../model/key.ts';
import { onKey } from '../operation.ts';
import { keySpecMembers } from './shared/key-metadata.ts';

/**
 * Returns the public key of an asymmetric key, even if the key is disabled. Source: KMS API reference,
 * "GetPublicKey".
 */
export const getPublicKey = onKey('GetPublicKey', {
  key: 'KeyId',
  forms: 'any',
  state: 'enabledOrDisabled',
  readOnly: true,
  audit: ['KeyId'],
  async run(_input, _call, { value: key }, kms) {
    if (!isKeyPair(key.keySpec)) throw notForKeySpec();
    return {
      KeyId: arnOf(key),
      PublicKey: await kms.generator.publicKey(await kms.materials.current(key)),
      ...keySpecMembers(key),
      KeyOrigin: key.origin,
    };
  },
});
