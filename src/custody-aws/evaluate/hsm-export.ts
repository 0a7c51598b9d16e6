/**
 * Looks for evidence that an imported KMS key was exported from CloudHSM. In this pattern, a key is generated
 * in CloudHSM, exported and imported into KMS, and the HSM is then deleted to save its cost.
 *
 * No API reports where imported material came from, so the evidence is never proof. One source is
 * CloudTrail's events, which last 90 days. The other is the cluster's last backup, which AWS keeps
 * indefinitely. The HSM may be in any examined account or Region.
 */
import type { HsmBackup, TrailEvent } from '../collect/hsms.ts';
import { type AwsKey, keyIdOf } from '../collect/keys.ts';

export interface HsmExportSigns {
  /** A phrase that follows the key's name, and names the cluster that fits best. */
  readonly summary: string;
  readonly evidence: readonly string[];
}

const CLOSE_DAYS = 7;
/** Converts an ISO 8601 time to days since the epoch. */
const days = (time: string): number => Date.parse(time) / 86_400_000;
const minute = (time: string): string => `${time.slice(0, 16).replace('T', ' ')} UTC`;

/**
 * Returns a function that finds the evidence for an imported key. That function returns undefined if the
 * import itself is the only evidence.
 */
export function hsmExportFinder(
  backups: readonly HsmBackup[],
  events: readonly TrailEvent[],
): (key: AwsKey) => HsmExportSigns | undefined {
  const imports = Map.groupBy(
    events.filter(({ name }) => name === 'ImportKeyMaterial'),
    ({ target }) => keyIdOf(target),
  );
  const lives = hsmLives(events);
  const emptied = backups.filter(({ clusterIs }) => clusterIs === 'emptied' || clusterIs === 'gone');
  return (key) => {
    const own = imports.get(keyIdOf(key.arn)) ?? [];
    const steps = findSequence(own, lives);
    const cluster = steps?.[0]?.target;
    const dates = [key.created ?? [], own.map(({ time }) => time)].flat().map(days);
    const match = closestBackup(
      emptied.filter((each) => cluster === undefined || each.cluster === cluster),
      dates,
    );
    const evidence = [
      ...(match ? describeBackup(match) : []),
      ...(steps ?? own.slice(0, 1)).map(({ name, time, by }) => `${minute(time)}: ${name}, by ${by}.`),
    ];
    if (match)
      return {
        summary: `was imported within days of a backup of ${match.cluster}, which no longer has any HSMs`,
        evidence,
      };
    return steps && { summary: `was imported while a short-lived HSM existed in ${cluster}`, evidence };
  };
}

/**
 * Returns the backup that is closest in time to any of the dates, within `CLOSE_DAYS`. An HSM is backed up
 * when it is deleted, so only a backup from around the import is evidence.
 */
function closestBackup(backups: readonly HsmBackup[], dates: readonly number[]): HsmBackup | undefined {
  const distance = ({ created }: HsmBackup) =>
    created
      ? dates.reduce((least, date) => Math.min(least, Math.abs(date - days(created))), Infinity)
      : Infinity;
  return backups.filter((each) => distance(each) <= CLOSE_DAYS).sort((a, b) => distance(a) - distance(b))[0];
}

const describeBackup = ({ id, cluster, clusterIs, region, account }: HsmBackup): readonly string[] => [
  `${cluster} ${clusterIs === 'gone' ? 'no longer exists' : 'has no HSMs'}, but its backup ${id} remains in ${region} of account ${account}.`,
  `The backup was made within ${CLOSE_DAYS} days of the key's creation or import.`,
];

type HsmLife = readonly [created: TrailEvent, deleted: TrailEvent];

/** Pairs each DeleteHsm with the latest CreateHsm of its cluster, if that was at most two weeks earlier. */
function hsmLives(events: readonly TrailEvent[]): readonly HsmLife[] {
  const latest = new Map<string, TrailEvent>();
  // A service's own events have the same names as the calls, but no parameter that names the cluster.
  const inOrder = events.filter(({ target }) => target !== '').sort((a, b) => days(a.time) - days(b.time));
  return inOrder.flatMap((event): readonly HsmLife[] => {
    if (event.name === 'CreateHsm') latest.set(event.target, event);
    const created = event.name === 'DeleteHsm' ? latest.get(event.target) : undefined;
    return created && days(event.time) - days(created.time) <= 2 * CLOSE_DAYS ? [[created, event]] : [];
  });
}

/**
 * Finds an import during the life of a short-lived HSM, and returns the creation, import and deletion events.
 */
function findSequence(
  imports: readonly TrailEvent[],
  lives: readonly HsmLife[],
): readonly TrailEvent[] | undefined {
  for (const [created, deleted] of lives) {
    const imported = imports.find(({ time }) => created.time <= time && time <= deleted.time);
    if (imported) return [created, imported, deleted];
  }
  return undefined;
}
