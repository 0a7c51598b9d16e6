import { joinChanges } from '@lockholm/platform/database/table';
import { operation } from '../dependencies.ts';
import { imagesAndGrantsOf, scheduleRemoval } from '../lifecycle/cleanup.ts';
import { storeDefaults } from '../model/defaults.ts';
import { snapshotTable } from '../model/rows.ts';
import { onOwnSnapshot } from '../requests/condition-keys.ts';
import { withShares } from './snapshot-attributes.ts';

/**
 * EC2 API reference, "DeleteSnapshot". Volumes and copies that were made from the snapshot keep their blocks.
 * The commit also ends the sharing with other accounts, and schedules the removal of the disk image.
 */
export const deleteSnapshot = operation('DeleteSnapshot', {
  on: onOwnSnapshot(),
  accepts: 'all',
  audit: ['SnapshotId'],
  readOnly: false,
  async run(_input, call, found, { rows }) {
    await storeDefaults(rows, call);
    await call.commit(
      joinChanges(
        withShares(snapshotTable.delete(found), found.value, []),
        scheduleRemoval(call, imagesAndGrantsOf(found.value), call.time),
      ),
    );
  },
});
