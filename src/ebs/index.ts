/**
 * Defines the EC2 service, which implements only EBS volumes and snapshots, and exports what other
 * packages may use.
 */

import * as model from '@lockholm/base/aws/shapes/ec2';
import { ec2Query } from '@lockholm/platform/api/aws-query/ec2';
import { CallerPermissions } from '@lockholm/platform/auth/permissions';
import { defineService } from '@lockholm/platform/service/definition';
import type { ApiOf } from '@lockholm/platform/service/operator/api';
import type { Platform } from '@lockholm/platform/service/platform';
import type { Ec2 } from './dependencies.ts';
import { unsupported } from './errors.ts';
import { Attachments } from './lifecycle/attachments.ts';
import { imagesAndGrantsOf, scheduleRemoval } from './lifecycle/cleanup.ts';
import { leadHolderChecks } from './lifecycle/holder-schedule.ts';
import { volumeJobs } from './lifecycle/jobs.ts';
import { effects } from './model/access-by-action.ts';
import { startExchange } from './model/disk-usage.ts';
import {
  defaultsTable,
  deviceTable,
  type ImageRecord,
  requestTable,
  shareTable,
  slotTable,
  snapshotTable,
  volumeTable,
} from './model/rows.ts';
import * as operations from './operations/index.ts';
import { findUnencryptedVolumes } from './operator/find-unencrypted.ts';
import { connectionKeyRenewer } from './operator/seal-rotation.ts';
import { ec2Problems } from './problems.ts';
import { snapshotResource, volumeResource } from './resources.ts';

async function start(platform: Platform): Promise<Ec2> {
  const attachments = new Attachments(platform);
  platform.volumeHost.onConnected(() => void attachments.reconcile());
  platform.backup.watchSuspensions(() => void attachments.reconcile());
  platform.whileLeading((term) => attachments.lead(term));
  startExchange(platform);
  const ec2 = { ...platform, attachments, permissions: new CallerPermissions(platform.rows) };
  platform.whileLeading((term) => leadHolderChecks(ec2, term));
  return ec2;
}

const operatorOperations = (ec2: Ec2) => [findUnencryptedVolumes(ec2)];

declare module '@lockholm/platform/service/operator/api' {
  interface OperatorApi extends ApiOf<typeof operatorOperations> {}
}

export const ec2Service = defineService({
  name: 'ec2',
  actionPrefix: 'ec2',
  model,
  start,
  protocols: [{ own: (service, signatures) => ec2Query(service, signatures, model.metadata.xmlNamespace) }],
  signatures: 'standard',
  errors: {
    quota: 'ResourceLimitExceeded',
    internal: 'InternalError',
    unavailable: 'Unavailable',
    unsupported,
  },
  tables: [
    volumeTable.withRenewer(connectionKeyRenewer),
    snapshotTable,
    shareTable,
    deviceTable,
    slotTable,
    requestTable,
    defaultsTable,
  ],
  resources: [volumeResource, snapshotResource],
  operations: Object.values(operations),
  // The access to data that each action gives, for the custody report.
  effects,
  // What an account at its storage limit may still call.
  atLimit: { AttachVolume: 'allowed' },
  inConsole: 'all',
  content: {
    listedFiles: async () => [],
    free(_table, deleted, { rows, clock, log }) {
      for (const image of deleted.map(({ value }) => value as ImageRecord))
        rows
          .commit(scheduleRemoval(image, imagesAndGrantsOf(image), clock.now()))
          .catch((error: unknown) => log.warn('an image was not removed', { id: image.id, error }));
    },
  },
  // The service has no section in init files (which declare resources to create).
  init: 'none',
  problems: ec2Problems,
  jobs: volumeJobs,
  operatorOperations,
});

// Other packages may use these exports.

export type { Ec2 } from './dependencies.ts';
export type { Attachments } from './lifecycle/attachments.ts';
export { scheduleFor, scheduleRemoval, Undo } from './lifecycle/cleanup.ts';
export { type Disk, findDisk, listDisks, settleRestoredDisks } from './lifecycle/disks.ts';
export { newImage } from './lifecycle/new-image.ts';
export { chooseKey, contextOf, resolveKey } from './model/data-keys.ts';
export { writerOf } from './model/disk-usage.ts';
export {
  enrollVolumeHost,
  findHost,
  hasVolumeHost,
  isMarkedLost,
  markHostLost,
  mayReplaceHost,
  recordHostKey,
  registeredVolumeHosts,
  replaceHost,
} from './model/host-record.ts';
export { holdersOf, untiedHoldersOf, type WaitingHolder, waitingHoldersOf } from './model/key-holders.ts';
export { recordRead, UNKNOWN_POOL } from './model/provenance.ts';
export {
  backedUpPoolTable,
  defaultsTable,
  GIB,
  type KeyHolder,
  keysOfImage,
  type Provenance,
  type SnapshotRecord,
  snapshotTable,
} from './model/rows.ts';
export { validTags, validText } from './model/tags.ts';
export { claimToken } from './operations/shared/client-token.ts';
export { getVolumeConnection, revokeVolumeConnection } from './operations/volume-connection.ts';
export { snapshotTarget, withTagging } from './requests/condition-keys.ts';
export { findSnapshot, newId, rowId, snapshotResource } from './resources.ts';

export { ec2Problems };
