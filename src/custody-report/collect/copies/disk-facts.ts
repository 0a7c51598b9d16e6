/**
 * Produces the facts about the content and the data keys of volumes and snapshots on the server's machine.
 */

import { enforced, recorded, withBasis } from '@lockholm/custody-rules/basis';
import { heldKeyFact } from '@lockholm/custody-rules/data-keys';
import { CLEAR, type Fact, type FactWithoutBasis } from '@lockholm/custody-rules/facts';
import {
  API_PROCESS,
  DATA_FOLDER,
  DATABASE,
  SEAL,
  UNENCRYPTED,
  VOLUME_HOST,
  VOLUME_KEY,
} from '@lockholm/custody-rules/names';
import { dataKeyPeriods, isVolumeKey } from '../shared/disks.ts';
import { type AccessPeriod, exposures } from '../shared/exposures.ts';
import type { ExposureContext } from '../shared/material-exposures.ts';
import type { Question } from '../shared/question.ts';
import type { BackupGroup } from '../shared/stored-secrets.ts';

/**
 * Returns facts (inputs of the custody rules) about the volume host's memory, now and in the past, and about
 * content that is stored without encryption. `question` MUST be a result of `Disks.widen`.
 */
export function diskFacts(
  { machine, accessPeriods, now }: ExposureContext & { readonly now: number },
  question: Question,
  backups: readonly BackupGroup[],
): readonly Fact[] {
  const { subject, keys, relatives = [] } = question;
  const { host, user } = machine;
  const dataKeyExposures = exposures(
    VOLUME_KEY,
    dataKeyPeriods(question, now),
    accessPeriods,
    ({ server }) => server.memory,
  );
  // These stand for unencrypted content and for data keys in memory: see ../shared/disks.ts.
  const pseudoKeys = keys.filter(isVolumeKey);
  const servedKeys = 'key' in subject && relatives.length > 0 ? keys : pseudoKeys;
  if (servedKeys.length === 0) return dataKeyExposures;
  const materials = pseudoKeys.flatMap((key) => key.materials);
  const unencrypted = materials.find(({ id }) => id === UNENCRYPTED);
  const backupCopies = backups
    .filter(({ place, secrets }) => place !== DATABASE && secrets.some(({ name }) => name === UNENCRYPTED))
    .map(({ place, backups: [first] }) => ({ place, under: first?.where === 'bucket' ? SEAL : CLEAR }));
  return [
    ...withBasis(
      enforced('the volume host, which serves an attached volume whatever the state of its KMS key', host),
      { fact: 'proc', process: VOLUME_HOST, role: VOLUME_HOST, host, user, state: 'run' },
      ...servedKeys.flatMap(({ nameInFacts: key }) =>
        [VOLUME_HOST, API_PROCESS].map((process) => ({ fact: 'passes', process, key }) as const),
      ),
      ...materials.flatMap(({ id }): readonly FactWithoutBasis[] => [
        heldKeyFact(VOLUME_HOST, id),
        { fact: 'extractable', process: API_PROCESS, material: id, answer: 'no' },
      ]),
    ),
    ...(unencrypted ? [{ place: DATA_FOLDER, under: CLEAR }, ...backupCopies] : []).flatMap((copy) =>
      withBasis(recorded('store'), { fact: 'stored', secret: UNENCRYPTED, ...copy }),
    ),
    ...exposures(UNENCRYPTED, unencrypted?.storagePeriods ?? [], accessPeriods, readersOfContent),
    ...dataKeyExposures,
  ];
}

/**
 * Returns who could have copied unencrypted content. That needs no seal, so every reader of a backup counts.
 */
const readersOfContent = ({ partiesWithAccess, people }: AccessPeriod): readonly string[] => [
  ...partiesWithAccess,
  ...people.each('reader').map(({ party }) => party),
];
