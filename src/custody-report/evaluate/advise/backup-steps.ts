/**
 * Builds the custody advice for removing deleted data from all backups: which backups to delete, and how long
 * to wait for the others to expire.
 *
 * A backup repository (the continuous backup) holds the data of all tenants, so the advice to one tenant
 * never suggests pruning the repository early. Instead, the steps give the date on which the repository's
 * retention removes the data.
 */

import { DAY_MS } from '@lockholm/base/clock';
import { quoteForShell } from '@lockholm/base/text/printable';
import { toIsoTime } from '@lockholm/custody-rules/basis';
import { OFF_SITE_BACKUP, REPLACED_DATA } from '@lockholm/custody-rules/names';
import type { Collected } from '../../collect/index.ts';
import type { KnownBackup } from '../../collect/state.ts';

export interface BackupSteps {
  /** The loss that the steps cause, if they delete a backup or a seal. */
  readonly impact: readonly string[];
  readonly steps: readonly string[];
  /** The day, as YYYY-MM-DD in UTC, by whose start the data has expired, and the step that waits for it. */
  readonly waiting: { readonly date: string; readonly step: string } | undefined;
  /** That day, if waiting is the only step. */
  readonly onlyWaitUntil: string | undefined;
  /** Whether reports count a backup even after the steps, because it is in a provider's bucket. */
  readonly isCountedForGood: boolean;
}

/** A safety margin, because the daily snapshot and the pruning may each start late. */
const DELAY_MS = 3_600_000;

export const LOSES_BACKUPS =
  'The steps remove backups. No account can then restore the keys or data that only those backups have.';

const ERASE_BUCKET = [
  'lockholm seal rotate',
  'The provider of a backup in a bucket may keep what was pruned. Once there is a new snapshot, destroy every copy of the earlier seals. Reports cannot check that, and keep counting the backup.',
];

export const ERASE_REPLACED = 'Erase the folder "replaced" in the data folder.';

/** The steps that wait until PostgreSQL's logs, replicas and backups no longer have the deleted data. */
const OUTLAST_HISTORY = [
  'lockholm custody declare --database-days DAYS',
  'Wait for that many days, after which the database and its backups must keep no deleted row.',
];

const OUTLAST_OFF_SITE_BACKUP = [
  'Wait until the off-site backup has no run with the old data. TIME is then the "oldest data" that lockholm backup verify prints for its oldest run.',
  'lockholm custody declare --off-site-since TIME',
];

/**
 * Returns the steps after which no backup has the data.
 *
 * @param lastStored The last time at which a backup could copy the data, in milliseconds since the epoch.
 *   Undefined if the user has not yet removed the data from the server.
 */
export function backupSteps({ backups: groups, facts }: Collected, lastStored?: number): BackupSteps {
  const now = Date.parse(facts.at);
  const all = groups.flatMap((group) => group.backups);
  const backups = all.filter(({ id, kind }) => kind !== 'database' && id !== REPLACED_DATA);
  const repositories = backups.filter(({ kind, deleted }) => kind === 'repository' && deleted === undefined);
  const holding = repositories.filter(({ created }) => created <= (lastStored ?? now));
  const expiring = holding.filter(hasRetention);
  const stalled = expiring.filter((each) => isOverdue(each, now));
  const expiries = expiring.map((each) => expiryOf(each, lastStored ?? now));
  const date = expiries.length > 0 && stalled.length === 0 ? dayAfter(Math.max(...expiries)) : undefined;
  // The backups that never expire, and so must be deleted.
  const lasting = [
    ...backups.filter(({ kind }) => kind !== 'repository'),
    ...holding.filter((each) => !hasRetention(each)),
  ];
  const waiting =
    date === undefined ? undefined : { date, step: waitingStep(date, lastStored !== undefined) };
  const steps = [
    ...(all.some(({ kind }) => kind === 'database') ? OUTLAST_HISTORY : []),
    ...(all.some(({ id }) => id === REPLACED_DATA) ? [ERASE_REPLACED] : []),
    // A new backup comes first, so that deleting the others does not leave the server without a backup.
    ...(lasting.length > 0 && !repositories.some(hasRetention) ? ['lockholm backup create NEW_FOLDER'] : []),
    ...lasting.flatMap(deletionSteps),
    ...stalled.map(stalledStep),
    ...(waiting ? [waiting.step] : []),
    ...(backups.some(({ where }) => where === 'bucket') ? ERASE_BUCKET : []),
  ];
  const isRemoving =
    lasting.length > 0 || all.some(({ id, where }) => id === REPLACED_DATA || where === 'bucket');
  return {
    impact: isRemoving ? [LOSES_BACKUPS] : [],
    steps,
    waiting,
    onlyWaitUntil: steps.length === 1 ? date : undefined,
    isCountedForGood: holding.some(({ where }) => where === 'bucket'),
  };
}

/**
 * Returns when a backup's retention removes the data that existed until `lastStored`, or undefined if no such
 * date can be promised.
 */
export const endOfCopies = (backup: KnownBackup, lastStored: number, now: number): number | undefined =>
  backup.kind === 'repository' && hasRetention(backup) && !isOverdue(backup, now)
    ? expiryOf(backup, lastStored)
    : undefined;

/**
 * Returns when the data that existed at `time` expires: once the following daily snapshot is older than the
 * retention.
 */
const expiryOf = ({ days = 0 }: KnownBackup, time: number): number => time + (days + 1) * DAY_MS + DELAY_MS;

const hasRetention = ({ days }: KnownBackup): boolean => days !== undefined;

/**
 * Whether pruning has stopped or fallen behind, so that no expiry date can be promised. A delay cannot be
 * detected for a repository in a bucket. Its record always shows the time of its first recovery point,
 * because the bucket's provider may keep pruned data.
 */
const isOverdue = (repository: KnownBackup, now: number): boolean =>
  repository.isPruningStopped ??
  (repository.where !== 'bucket' && expiryOf(repository, repository.created) < now);

export const dayAfter = (time: number): string => toIsoTime(time + DAY_MS).slice(0, 10);

const waitingStep = (date: string, hasLeft: boolean): string =>
  `Wait until ${date} (UTC). The last backup with the old ciphertext expires by then${hasLeft ? '' : ', if you finish the other steps now'}.`;

const stalledStep = ({ id, created, isPruningStopped }: KnownBackup): string =>
  `Backup ${id} still goes back to ${toIsoTime(created).slice(0, 10)}, ${isPruningStopped ? 'and damage keeps it from expiring' : 'beyond its retention'}. The operator must get it pruned again: see lockholm status.`;

export function deletionSteps({ id, where }: KnownBackup): readonly string[] {
  if (id === OFF_SITE_BACKUP) return OUTLAST_OFF_SITE_BACKUP;
  return where === 'moved'
    ? [`Destroy every copy of backup ${id}.`, `lockholm backup delete ${quoteForShell(id)} --gone`]
    : [`lockholm backup delete ${quoteForShell(id)} --yes`];
}
