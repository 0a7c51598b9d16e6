/**
 * The operator operations that mark a volume host as lost. ../volumes/replacement-host.ts then restores the
 * volumes from the backup onto the next host that connects.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { flag, isoTime, listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { findHost, isMarkedLost, markHostLost, settleRestoredDisks } from '@lockholm/ebs';
import { joinChanges } from '@lockholm/platform/database/table';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { WatchedBackup } from '../problems.ts';
import { capturedTimes } from '../volumes/captures.ts';

interface Parts extends Pick<WatchedBackup, 'rows'> {
  readonly volumeHost: Pick<WatchedBackup['volumeHost'], 'machine' | 'call'>;
  readonly suspension: Pick<WatchedBackup['suspension'], 'serverAllows'>;
}

/** How long the volume host has to respond before it counts as unreachable. */
const ANSWER_MS = 5000;

const EFFECTS = [
  'Refuse the present volume host for good, and detach all volumes. Its files are not erased.',
  'Fill the next host that connects from the backup. Writes since the last capture of each volume are lost.',
  'Volumes and snapshots that are not completely in the backup fail.',
];

/** Returns what would be lost if the volume host were marked as lost. */
export const describeVolumeHost = (parts: Parts) =>
  operatorOperation({
    name: 'DescribeVolumeHost',
    input: structure({}),
    output: structure({
      MarkedLost: flag,
      Effects: listOf(text),
      /** `SavedTime` is the time of the content in the backup. It is absent if the backup has no content. */
      Disks: listOf(structure({ Id: text, AccountId: text, SavedTime: text }, ['SavedTime'])),
    }),
    readOnly: true,
    audit: [],
    run: async () => ({
      MarkedLost: isMarkedLost(await requireHost(parts)),
      Effects: EFFECTS,
      Disks: (await capturedTimes(parts.rows)).map(({ id, account, captured }) => ({
        Id: id,
        AccountId: account,
        ...(captured !== undefined && { SavedTime: isoTime(captured) }),
      })),
    }),
  });

/** Marks the volume host as lost, so that nodes stop waiting for it. The call is idempotent. */
export const markVolumeHostLost = (parts: Parts) =>
  operatorOperation({
    name: 'MarkVolumeHostLost',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    approval: {
      describe: async () => ({
        effects: EFFECTS,
        accounts: 'all',
        boundTo: [(await requireHost(parts)).version],
      }),
    },
    audit: [],
    async run(_, call) {
      if (!parts.suspension.serverAllows('production')) throw validationError('Promote this server first.');
      if (!isMarkedLost(await requireHost(parts)) && (await isAnswering(parts)))
        throw validationError(
          'The volume host answers, so it is not lost. If its disk has failed, stop it first.',
        );
      const host = await requireHost(parts);
      if (isMarkedLost(host)) return {};
      const detached = await Array.fromAsync(settleRestoredDisks(parts.rows, async () => true, call.time));
      await call.commit(joinChanges(markHostLost(host, call.time), detached));
      return {};
    },
  });

async function requireHost({ rows, volumeHost }: Parts) {
  const host = volumeHost.machine === undefined ? undefined : await findHost(rows);
  if (host === undefined) throw validationError('This server has never used a separate volume host.');
  return host;
}

const isAnswering = ({ volumeHost }: Parts): Promise<boolean> =>
  Promise.race([
    volumeHost.call('identify', {}).then(
      () => true,
      () => false,
    ),
    delay(ANSWER_MS, false, { ref: false }),
  ]);
