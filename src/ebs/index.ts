/**
 * Defines the EC2 service, which implements only EBS volumes and snapshots, and exports what other
 * packages may use.
 */

import * as model from '@lockholm/base/aws/shapes/ec2';
import { ec2Query } from '@lockholm/platform/api/aws-query/ec2';
import { defineService } from '@lockholm/platform/service/definition';
import type { Platform } from '@lockholm/platform/service/platform';
import { Attachments } from './attachments.ts';
import { imagesAndGrantsOf, scheduleRemoval } from './cleanup.ts';
import { startExchange } from './disk-usage.ts';
import type { Ec2 } from './ec2.ts';
import { effects } from './effects.ts';
import { unsupported } from './errors.ts';
import { volumeJobs } from './jobs.ts';
import * as operations from './operations/index.ts';
import { ec2Problems } from './problems.ts';
import { connectionKeyRenewer } from './renewal.ts';
import { snapshotResource, volumeResource } from './resources.ts';
import {
  defaultsTable,
  deviceTable,
  type ImageRecord,
  requestTable,
  shareTable,
  slotTable,
  snapshotTable,
  volumeTable,
} from './tables.ts';

async function start(platform: Platform): Promise<Ec2> {
  const attachments = new Attachments(platform);
  platform.volumeHost.onConnected(() => void attachments.reconcile());
  platform.backup.watchSuspensions(() => void attachments.reconcile());
  platform.whileLeading((term) => attachments.lead(term));
  startExchange(platform);
  return { ...platform, attachments };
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
  operatorOperations: () => [],
});

// Other packages may use these exports.

export type { Attachments } from './attachments.ts';
export { scheduleFor, scheduleRemoval, Undo } from './cleanup.ts';
export { claimToken } from './client-token.ts';
export { getVolumeConnection, revokeVolumeConnection } from './connection.ts';
export { writerOf } from './disk-usage.ts';
export { type Disk, findDisk, listDisks, settleRestoredDisks } from './disks.ts';
export type { Ec2 } from './ec2.ts';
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
} from './host-record.ts';
export { holdersOf } from './key-holders.ts';
export { chooseKey, contextOf, resolveKey } from './keys.ts';
export { newImage } from './new-image.ts';
export { recordRead, UNKNOWN_POOL } from './provenance.ts';
export { findSnapshot, newId, rowId, snapshotResource } from './resources.ts';
export { validTags, validText } from './rules/tags.ts';
export { snapshotTarget, withTagging } from './rules/targets.ts';
export {
  backedUpPoolTable,
  defaultsTable,
  GIB,
  keysOfImage,
  type Provenance,
  type SnapshotRecord,
  snapshotTable,
} from './tables.ts';

export { ec2Problems };
