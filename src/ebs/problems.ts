/**
 * Defines the monitoring alerts for the volume host, and how each one is detected. `minutes` is how long a
 * problem must last before its alert fires.
 */

import { setTimeout as delay } from 'node:timers/promises';
import type { VolumeReply } from '@lockholm/keys/volume-host/messages';
import type { Problems } from '@lockholm/platform/service/problems';
import { listed } from '@lockholm/platform/service/problems';
import type { Ec2 } from './dependencies.ts';

/** The volume host's status. It is undefined if no volume has needed the host yet. */
type HostStatus = Partial<VolumeReply<'status'>> | undefined;

const HOST_WAIT_MS = 1000;

export const ec2Problems: Problems<Ec2, HostStatus> = {
  read: volumeHostStatus,
  kinds: {
    VolumesFailing: {
      level: 'critical',
      minutes: 1,
      summary: 'The volume host does not answer, or cannot read or write volumes.',
      advice:
        '`lockholm status` shows the cause. If the disk is full, enlarge it or have tenants delete snapshots; writes then resume. ' +
        'If a file is damaged, `lockholm admin scrub` shows the next step. ' +
        'After an I/O error, repair the disk and restart the server. If a separate host is permanently lost, run `lockholm machine mark-lost volume-host`.',
      detect: (_, host) => listed(host?.problems),
    },
    VolumeNotServed: {
      level: 'critical',
      minutes: 5,
      summary: 'An attached volume could not be opened again after a restart.',
      advice:
        'Look for `cannot be served` in the server log. The server retries every minute. ' +
        'If the volume’s KMS key is disabled, its key store is disconnected or its grant was revoked, `lockholm status` lists the volume, but no alert fires.',
      // Either the owner has made the key unusable, or a problem of its key store reports the cause.
      detect: ({ attachments }) =>
        attachments.unserved.map(({ id, cause }) =>
          cause === 'key'
            ? { detail: `${id}, whose KMS key cannot be used`, isNotice: true }
            : { detail: id },
        ),
    },
  },
};

async function volumeHostStatus({ volumeHost }: Ec2): Promise<HostStatus> {
  if (volumeHost.state === 'unused') return undefined;
  const silent = { problems: [volumeHost.problem ?? 'the volume host does not answer'] };
  if (volumeHost.problem !== undefined) return silent;
  return Promise.race([
    volumeHost.call('status', {}).catch(() => silent),
    delay(HOST_WAIT_MS, silent, { ref: false }),
  ]);
}
