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
  const exposed = exposures(
    VOLUME_KEY,
    dataKeyPeriods(question, now),
    accessPeriods,
    ({ server }) => server.memory,
  );
  const own = keys.filter(isVolumeKey);
  const served = 'key' in subject && relatives.length > 0 ? keys : own;
  if (served.length === 0) return exposed;
  const materials = own.flatMap((key) => key.materials);
  const clear = materials.find(({ id }) => id === UNENCRYPTED);
  const copies = backups
    .filter(({ place, secrets }) => place !== DATABASE && secrets.some(({ name }) => name === UNENCRYPTED))
    .map(({ place, backups: [first] }) => ({ place, under: first?.where === 'bucket' ? SEAL : CLEAR }));
  return [
    ...withBasis(
      enforced('the volume host, which serves an attached volume whatever the state of its KMS key', host),
      { fact: 'proc', process: VOLUME_HOST, role: VOLUME_HOST, host, user, state: 'run' },
      ...served.flatMap(({ nameInFacts: key }) =>
        [VOLUME_HOST, API_PROCESS].map((process) => ({ fact: 'passes', process, key }) as const),
      ),
      ...materials.flatMap(({ id }): readonly FactWithoutBasis[] => [
        heldKeyFact(VOLUME_HOST, id),
        { fact: 'extractable', process: API_PROCESS, material: id, answer: 'no' },
      ]),
    ),
    ...(clear ? [{ place: DATA_FOLDER, under: CLEAR }, ...copies] : []).flatMap((copy) =>
      withBasis(recorded('store'), { fact: 'stored', secret: UNENCRYPTED, ...copy }),
    ),
    ...exposures(UNENCRYPTED, clear?.storagePeriods ?? [], accessPeriods, readersOfContent),
    ...exposed,
  ];
}

/**
 * Returns who could have copied unencrypted content. That needs no seal, so every reader of a backup counts.
 */
const readersOfContent = ({ partiesWithAccess, people }: AccessPeriod): readonly string[] => [
  ...partiesWithAccess,
  ...people.each('reader').map(({ party }) => party),
];
