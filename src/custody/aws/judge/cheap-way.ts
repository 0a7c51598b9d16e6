/**
 * Looks for signs that an imported key was made in CloudHSM, exported, and the HSM deleted to save its price. No API
 * says where imported material came from, so the signs are evidence and never proof. AWS keeps the last backup of a
 * cluster for ever, so that sign outlasts CloudTrail's 90 days. The HSM may be in any examined account or Region.
 */
import type { HsmBackup, TrailEvent } from '../collect/hsms.ts';
import { type AwsKey, keyIdOf } from '../collect/keys.ts';

export interface CheapWaySigns {
  /** A phrase that follows the key's name, and names the cluster that fits best. */
  readonly summary: string;
  /** Whether the dates agree. Otherwise, only an imported key and an emptied cluster were found. */
  readonly isStrong: boolean;
  readonly evidence: readonly string[];
}

const CLOSE_DAYS = 7;
const daysBetween = (a: string, b: string): number => Math.abs(Date.parse(a) - Date.parse(b)) / 86_400_000;
const minute = (time: string): string => `${time.slice(0, 16).replace('T', ' ')} UTC`;

/** Returns undefined if there is no sign but the import itself. */
export function findCheapWay(
  key: AwsKey,
  backups: readonly HsmBackup[],
  events: readonly TrailEvent[],
): CheapWaySigns | undefined {
  const imports = events.filter(
    ({ name, target }) => name === 'ImportKeyMaterial' && keyIdOf(target) === keyIdOf(key.arn),
  );
  const dates = [key.created ?? [], imports.map(({ time }) => time)].flat();
  const distance = ({ created }: HsmBackup) =>
    Math.min(...dates.map((date) => (created ? daysBetween(date, created) : Infinity)), 1e9);
  const sequence = imports.map((each) => findSequence(each, events)).find((each) => each !== undefined);
  const [backup] = backups
    .filter(({ clusterIs }) => clusterIs === 'emptied' || clusterIs === 'gone')
    .filter(({ cluster }) => sequence === undefined || cluster === sequence.cluster)
    .sort((a, b) => distance(a) - distance(b));
  const cluster = sequence?.cluster ?? backup?.cluster;
  if (cluster === undefined) return undefined;
  const isClose = backup !== undefined && distance(backup) <= CLOSE_DAYS;
  const evidence = [
    ...(backup ? describeBackup(backup, isClose) : []),
    ...(sequence?.steps ?? imports.slice(0, 1)).map(
      ({ name, time, by }) => `${minute(time)}: ${name}, by ${by}.`,
    ),
  ];
  const isStrong = isClose || sequence !== undefined;
  const summary = !isStrong
    ? `is imported, and ${cluster} has a backup but no HSM, though the dates do not agree`
    : isClose
      ? `was imported within days of a backup of ${cluster}, which has no HSM now`
      : `was imported during the short life of an HSM of ${cluster}`;
  return { summary, isStrong, evidence };
}

const describeBackup = (
  { id, cluster, clusterIs, region, account }: HsmBackup,
  isClose: boolean,
): readonly string[] => [
  `${cluster} ${clusterIs === 'gone' ? 'is gone' : 'has no HSM'}, but its backup ${id} remains in ${region} of account ${account}.`,
  `The backup was ${isClose ? '' : 'not '}made within ${CLOSE_DAYS} days of the key's creation or import.`,
];

/** Finds an HSM that was created shortly before the import, and deleted shortly after it. */
function findSequence(imported: TrailEvent, events: readonly TrailEvent[]) {
  const near = events
    .filter(({ time }) => daysBetween(time, imported.time) <= CLOSE_DAYS)
    .sort((a, b) => daysBetween(a.time, imported.time) - daysBetween(b.time, imported.time));
  const deleted = near.find(({ name, time }) => name === 'DeleteHsm' && time >= imported.time);
  if (deleted === undefined) return undefined;
  const created = near.find(
    ({ name, time, target }) => name === 'CreateHsm' && target === deleted.target && time <= imported.time,
  );
  return created && { cluster: deleted.target, steps: [created, imported, deleted] };
}
