/** The HSM cluster that the rows of CloudHSM and of the `lockholm` service share. */

import assert from 'node:assert/strict';
import { HsmUser } from '../../../support/cloudhsm.ts';
import { arnOf } from '../row.ts';
import type { Site } from '../site.ts';

async function create({ server }: Site) {
  const user = new HsmUser(server);
  try {
    const { id: ClusterId, hsm } = await user.active({
      TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }],
    });
    await user.deleteHsm(ClusterId, hsm);
    const BackupId = (await user.readyBackups(ClusterId, 1))[0]?.BackupId ?? assert.fail();
    return {
      ClusterId,
      BackupId,
      clusterArn: arnOf('cloudhsm', `cluster/${ClusterId}`),
      backupArn: arnOf('cloudhsm', `backup/${BackupId}`),
    };
  } finally {
    user.close();
  }
}

const created = new WeakMap<Site, ReturnType<typeof create>>();

/** Returns an active cluster whose only HSM was deleted, and the backup of that HSM. */
export const clusterWithBackup = (site: Site) => created.getOrInsertComputed(site, create);
