/** The operator operations that find lost volume data (../volumes/volume-check.ts), and accept its loss. */

import { flag, isoTime, listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { messageOf, validationError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { WatchedBackup } from '../problems.ts';
import { describeLosses } from '../volume-advice.ts';
import type { VolumeLoss } from '../volumes/volume-check.ts';

type Parts = Pick<WatchedBackup, 'captures' | 'settings' | 'volumeHost' | 'lastCopies'>;

/** Checks now that the host has the data of every volume and snapshot. */
export const checkVolumes = ({ captures, settings, volumeHost, lastCopies }: Parts) =>
  operatorOperation({
    name: 'CheckVolumes',
    input: structure({}),
    output: structure(
      {
        /** Names the volumes and snapshots that have lost data, with the next step. */
        Losses: text,
        /** The ids of the volumes that can be read, but are older than their backup, or damaged since. */
        Outdated: listOf(text),
        /** Why the check could not finish. */
        Failure: text,
        /** Set if nothing was checked, because the server may not connect to its volume host yet. */
        IsSkipped: flag,
      },
      ['Losses', 'Failure', 'IsSkipped'],
    ),
    readOnly: true,
    audit: [],
    async run() {
      // A restored server must not connect to a separate host before it is promoted. Every other node
      // connects when it starts, so its check fails if the host does not answer.
      const mayConnect = volumeHost.machine === undefined || volumeHost.state !== 'unused';
      const damaged: VolumeLoss[] = [];
      async function check(): Promise<undefined> {
        await captures.check.checkAll();
        damaged.push(...(await captures.listDamaged()));
      }
      const failure = mayConnect ? await check().catch(messageOf) : undefined;
      const losses = [...(await captures.check.listLosses()), ...damaged];
      const described = await describeLosses(losses, { settings, volumeHost, lastCopies });
      return {
        ...(described !== undefined && { Losses: described }),
        Outdated: losses.filter(({ kind }) => kind !== 'missing').map(({ disk }) => disk.id),
        ...(failure !== undefined && { Failure: failure }),
        ...(!mayConnect && { IsSkipped: true }),
      };
    },
  });

/**
 * Accepts the present content of a volume that is older than its backup, or damaged since. It drops the
 * volume's captures, so the backup captures the volume like a new one.
 */
export const acceptVolume = (parts: Parts) =>
  operatorOperation({
    name: 'AcceptVolume',
    input: structure({ VolumeId: text }),
    output: structure({}),
    readOnly: false,
    approval: {
      async describe({ VolumeId }) {
        const { disk, kind, captures, saved = 0 } = await requireOutdated(parts, VolumeId);
        return {
          effects: [
            kind === 'damaged'
              ? `Keep the present content of ${disk.id}, with its damage. The backup discards its good copy of ${isoTime(saved)}.`
              : `Keep the present content of ${disk.id}. The backup discards the writes up to ${isoTime(saved)} that the volume lacks.`,
          ],
          accounts: [disk.account],
          boundTo: captures.map(({ time }) => time),
        };
      },
    },
    audit: ['VolumeId'],
    async run({ VolumeId }) {
      await parts.captures.drop((await requireOutdated(parts, VolumeId)).captures);
      return {};
    },
  });

async function requireOutdated({ captures }: Parts, id: string): Promise<VolumeLoss> {
  const isWanted = ({ disk }: VolumeLoss): boolean => disk.id === id;
  const loss =
    (await captures.check.listLosses()).find(isWanted) ?? (await captures.listDamaged()).find(isWanted);
  if (loss === undefined || loss.kind === 'missing')
    throw validationError('This volume is not known to be older than its backup, or to be damaged.');
  return loss;
}
