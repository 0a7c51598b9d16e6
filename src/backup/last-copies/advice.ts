/** Names last copies, and the commands that carry them over or give them up. */

import { join } from 'node:path';
import { quoteForShell } from '@lockholm/base/text/printable';
import { retiredPath } from '@lockholm/keys/seal/state';
import { backupBucket } from '@lockholm/settings/backup';
import type { Settings } from '@lockholm/settings/settings';
import { findOwnConfig } from '../own-config.ts';
import { type CopyPlace, type CopyRecord, namesFiles } from './records.ts';

type NamedCopy = CopyRecord & { readonly standing: string; readonly description: string };

const MAX_NAMED = 20;

export function nameCopies(copies: readonly Pick<NamedCopy, 'description'>[]): string {
  const more = copies.length > MAX_NAMED ? [`${copies.length - MAX_NAMED} more`] : [];
  return [...copies.slice(0, MAX_NAMED).map(({ description }) => description), ...more].join('; ');
}

/** `generation` is that of the seal in force. */
export function describeLeftBehind(
  copies: readonly NamedCopy[],
  settings: Settings,
  generation: number,
): string {
  const sentences: string[] = [];
  for (const inPlace of Map.groupBy(copies, ({ place }) => `${place.repository} ${place.seal}`).values())
    for (const [describe, group] of Map.groupBy(inPlace, describerOf))
      if (group[0]) sentences.push(describe(group[0].place, nameCopies(group), settings, generation));
  const ids = copies.slice(0, MAX_NAMED).map(({ id }) => id);
  const giveUp = commandOf('mark-lost', ...ids, '--data', settings.data);
  return [...sentences, `To give that up instead, run \`${giveUp}\`.`].join(' ');
}

/** Returns the function that words the next step for a copy. */
function describerOf(copy: NamedCopy): typeof describeCarrying {
  if (copy.standing === 'replaceable') return describeCopying;
  return namesFiles(copy) ? describeCarrying : describeUnrecorded;
}

const describeCopying = ({ path }: CopyPlace, named: string): string =>
  `The server's data is still being backed up, so try again later. Until then, keep ${path} for ${named}.`;

function describeUnrecorded(
  { path, seal }: CopyPlace,
  named: string,
  _: Settings,
  generation: number,
): string {
  const step =
    seal === undefined || seal === generation
      ? `change the setting backup back to ${path}, let the server write a recovery point, and move again`
      : `restore that backup with generation ${seal} of the seal`;
  return `Only ${path} may still have ${named}. An earlier release wrote that, so it cannot be carried over. To keep it, unlock the HSMs if they are intact, or else ${step}.`;
}

function describeCarrying(
  { path, seal }: CopyPlace,
  named: string,
  settings: Settings,
  generation: number,
): string {
  const { backup, keyHost } = settings;
  if (backup === null) return `Only ${path} may still have ${named}.`;
  const run = (from: string, earlierSeal?: number) =>
    `run \`${carryCommand(from, backup, earlierSeal, settings)}\`.`;
  if (seal !== undefined && seal !== generation) {
    const carry =
      keyHost === null
        ? run(path, seal)
        : `start a second key host with that seal, name it with --from-machines, and ${run(path)}`;
    return `Only ${path}, under generation ${seal} of the seal, may still have ${named}. To carry that over, ${carry}`;
  }
  return path === backup
    ? `Only the repository that was at ${path} before may still have ${named}. If you have it, or a copy, ${run('FORMER-REPOSITORY')}`
    : `Only ${path} may still have ${named}. To carry that over, ${run(path)}`;
}

const commandOf = (...words: readonly string[]): string =>
  ['lockholm', 'backup', ...words].map(quoteForShell).join(' ');

/** Saving a rotated seal moves the earlier one to the recovery folder. */
const lastingSealPath = ({ seal, recoveryFolder, keyHost, store }: Settings): string =>
  recoveryFolder === null || keyHost !== null || store !== null ? seal : join(recoveryFolder, 'seal');

function carryCommand(from: string, to: string, earlierSeal: number | undefined, settings: Settings): string {
  const config = findOwnConfig();
  const bucket = backupBucket(settings) ?? backupBucket({ ...settings, backup: from });
  const flags = {
    '--data': settings.data,
    '--config': config,
    // Name these even with a configuration file, because the server may have got them as flags.
    ...(bucket && {
      '--backup-endpoint': bucket.endpoint,
      '--backup-ca': bucket.ca,
      '--backup-credentials': bucket.credentials,
      '--seal': settings.keyHost === null ? settings.seal : undefined,
    }),
    '--from-seal': earlierSeal && retiredPath(lastingSealPath(settings), earlierSeal),
  };
  const given = Object.entries(flags).flatMap(([flag, value]) => (value ? [flag, value] : []));
  return commandOf('carry-over', from, to, ...given);
}
