import { relatedArns } from '../lifecycle/related-keys.ts';
import {
  requireOnDemandRotationLeft,
  rotateMaterial,
  rotateToPendingMaterial,
} from '../lifecycle/rotation.ts';
import { arnOf, currentMaterial } from '../model/key.ts';
import { onKey } from '../operation.ts';

/**
 * Rotates a key now, without changing its automatic schedule. A key with imported material switches to the
 * material that is pending rotation. Source: KMS API reference, "RotateKeyOnDemand".
 */
export const rotateKeyOnDemand = onKey('RotateKeyOnDemand', {
  key: 'KeyId',
  forms: 'id-or-arn',
  origins: ['AWS_KMS', 'EXTERNAL'],
  state: 'enabled',
  primaryOnly: true,
  rotates: true,
  readOnly: false,
  audit: ['KeyId'],
  async run(_input, call, stored, kms) {
    requireOnDemandRotationLeft(stored.value);
    const { key, change } =
      stored.value.origin === 'EXTERNAL'
        ? await rotateToPendingMaterial(stored, kms, call)
        : await rotateMaterial(kms, stored, 'ON_DEMAND', call);
    call.record.additionalEventData = {
      rotationType: 'ON_DEMAND',
      previousKeyMaterialId: currentMaterial(stored.value).id,
      currentKeyMaterialId: currentMaterial(key).id,
    };
    call.record.resources.push(...relatedArns(key));
    await call.commit(change);
    return { KeyId: arnOf(key) };
  },
});
