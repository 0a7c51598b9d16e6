/**
 * Rotates the AWS managed keys after the server's seal has been rotated. The server must do this itself,
 * because tenants cannot rotate AWS managed keys.
 */

import type { Renewer } from '@lockholm/platform/database/table';
import type { Kms } from '../dependencies.ts';
import { rotateMaterial } from '../lifecycle/rotation.ts';
import { type MaterialRow, materialRowId } from '../material/rows.ts';
import { arnOf, currentMaterial, keyTable } from '../model/key.ts';

export const managedKeyRenewer: Renewer<MaterialRow, Kms> = {
  async renew({ id }, { sealGeneration }, kms) {
    const stored = await kms.rows.get(keyTable, id.slice(0, id.lastIndexOf('/')));
    if (stored?.value.manager !== 'AWS') return;
    const previous = currentMaterial(stored.value);
    // This runs for each stored material. Rotate only for the current one, and once per rotation of the seal.
    if (id !== materialRowId(stored.value, previous.id) || previous.sealGeneration === sealGeneration) return;
    const event = kms.events.begin();
    // Rotate "on demand", because an automatic rotation would move the date of the next automatic rotation.
    const { key, change } = await rotateMaterial(kms, stored, 'ON_DEMAND', event, { sealGeneration });
    await kms.events.commit(change, {
      ...event,
      account: key.account,
      region: key.region,
      name: 'RotateKey',
      resources: [arnOf(key)],
      additionalEventData: {
        rotationType: 'ON_DEMAND',
        previousKeyMaterialId: previous.id,
        currentKeyMaterialId: currentMaterial(key).id,
        sealGeneration,
      },
    });
  },
  findDelay: ({ materials }) =>
    materials.isAnyWithheld ? 'aws/s3 and aws/ebs use their new material once the backup has it' : undefined,
};
