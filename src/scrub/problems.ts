/**
 * The alerts for a corrupt database, and for damaged data that the scrub (the background task that repairs
 * damage) could not repair.
 */

import type { DeletionGuard } from '@lockholm/platform/database/deletion-guard';
import type { Problems } from '@lockholm/platform/service/problems';
import type { Suspect } from './contract.ts';
import { type CorruptionParts, describeCorruption } from './corruption.ts';
import type { Finding, Progress, ScrubRecords } from './records.ts';
import { sideOf } from './repairer.ts';

/** The number of unrepaired items that an alert reads. Further ones are only counted. */
const COUNTED = 100;

export interface WatchedScrub extends CorruptionParts {
  readonly records: ScrubRecords;
  readonly deletionGuard: Pick<DeletionGuard, 'findInconsistency'>;
  /** Returns why the backup is not being pruned, if damage is the cause. */
  readonly pruningStopped: () => string | undefined;
}

export interface ScrubState {
  readonly damaged: readonly Finding[];
  readonly unlisted: number;
  readonly unreadable: number;
  readonly progress: Progress;
  /** Why garbage collection has stopped, if it has. */
  readonly inconsistency?: string | undefined;
}

const NOUNS: Record<Suspect['kind'], string> = {
  row: 'rows',
  content: 'files of objects',
  log: 'segments of the audit log',
  tiles: 'bundles of its hashes',
  volume: 'blocks of volumes',
  backup: 'files',
};

export async function readScrubState(records: ScrubRecords): Promise<ScrubState> {
  const { listed, unlisted } = await records.firstFindings(COUNTED);
  const damaged = listed.filter(({ state }) => state !== 'unreadable');
  return {
    damaged,
    unlisted,
    unreadable: listed.length - damaged.length,
    progress: await records.progress(),
  };
}

/** Returns the checks that cannot finish, for the alert `JobFailing`. */
export const failingChecks = ({ progress, unreadable }: ScrubState): readonly string[] => [
  ...Object.entries(progress.passes).flatMap(([name, { failure }]) => (failure ? [`scrub of ${name}`] : [])),
  ...(unreadable > 0 ? [`scrub of ${unreadable} unreadable items`] : []),
];

/** Summarizes the damage as counts by kind and place. The server's status must not contain object names. */
function describe({ damaged, unlisted, inconsistency }: ScrubState): readonly string[] {
  const where = ({ suspect, place }: Finding) =>
    `${NOUNS[suspect.kind]} of the ${sideOf(suspect)} in ${place}`;
  const counts = [...Map.groupBy(damaged, where)].map(([what, { length }]) => `${what}: ${length}`);
  return [
    ...counts,
    ...(unlisted > 0 ? [`${unlisted} more`] : []),
    ...(inconsistency === undefined ? [] : [`garbage collection has stopped, because ${inconsistency}`]),
  ];
}

export const scrubProblems: Problems<WatchedScrub, ScrubState> = {
  read: async ({ records, deletionGuard }) => ({
    ...(await readScrubState(records)),
    inconsistency: await deletionGuard.findInconsistency(),
  }),
  kinds: {
    DatabaseCorrupt: {
      level: 'critical',
      minutes: 0,
      summary: 'The database file is corrupt, so keys and objects may be missing or unreadable.',
      advice:
        'Check the disk, and restore the backup with the command that `lockholm status` shows. Do not run `REINDEX` or `VACUUM`. ' +
        'S3 now refuses listings. Earlier ones may have been incomplete, so check clients such as `aws s3 sync --delete`. ' +
        'Until the restore, the backup is not pruned, so it also keeps deleted keys.',
      detect: (scrub) => describeCorruption(scrub),
    },
    DataDamaged: {
      level: 'critical',
      minutes: 0,
      summary:
        'Data is damaged on the server or in its backup, and could not be repaired from the other copy.',
      advice:
        '`lockholm admin scrub --report` names it, with the next steps. Check the disk that it names, and find out who can write there.',
      detect({ pruningStopped, store }, state) {
        // The alert DatabaseCorrupt already reports that pruning has stopped.
        const stopped = store.damage() === undefined ? pruningStopped() : undefined;
        const kept = stopped && `deleted keys and objects stay in the backup meanwhile, because ${stopped}`;
        return [...(state ? describe(state) : []), ...(kept ? [kept] : [])].join('; ') || undefined;
      },
    },
  },
};
