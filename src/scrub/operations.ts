/**
 * The operations behind `lockholm admin scrub`, which start a scrub (a check of all stored data) and report
 * its results. Any node can answer them, but the leader runs the checks.
 */

import {
  count,
  flag,
  isoTime,
  listOf,
  oneOf,
  structure,
  text,
  type ValueOf,
} from '@lockholm/base/aws/operator-shapes';
import { randomUUID } from '@lockholm/base/crypto/random';
import type { DeletionGuard } from '@lockholm/platform/database/deletion-guard';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import {
  type CorruptionParts,
  reportAsCorruption,
  requireIntactStructure,
  requireNoCorruption,
} from './corruption.ts';
import type { Finding, Item, Pass, Progress, ScrubRecords, ScrubRequest } from './records.ts';
import { type Repairer, sideOf } from './repairer.ts';

const MAX_LISTED = 1000;

/**
 * An item that is damaged or was repaired. `Kind` is a database row, an object's content, the audit log, the
 * hashes of its Merkle tree (`tiles`), a block of a volume or snapshot, or a file of the backup.
 */
const item = {
  Side: oneOf('server', 'backup'),
  /** The folder, database or bucket. */
  Place: text,
  Kind: oneOf('row', 'content', 'log', 'tiles', 'volume', 'backup'),
  Name: text,
  Time: text,
};

const description = structure(
  {
    /** Whether a requested scrub is still running. */
    IsRunning: flag,
    /** The time of the last request. */
    Requested: text,
    /** The current or last scan (pass) of each check. */
    Checks: listOf(
      structure(
        {
          Name: text,
          Started: text,
          Ended: text,
          Items: count,
          Bytes: count,
          IsOverBudget: flag,
          Failure: text,
        },
        ['Ended', 'Failure'],
      ),
    ),
    /**
     * The first 1,000 items that are not repaired. They have no good copy (`lost`), their repair has failed
     * (`pending`), or they could not be examined (`unreadable`).
     */
    Damage: listOf(
      structure({ ...item, State: oneOf('lost', 'pending', 'unreadable'), Reason: text }, ['Reason']),
    ),
    Unlisted: count,
    /** The number of items that failed reads on this node have reported, and that await examination. */
    Waiting: count,
    /** The last 100 repairs. */
    Repairs: listOf(structure(item)),
    /** Why garbage collection has stopped on this node, with the next step. */
    Inconsistency: text,
    /** Describes the content that the newest recovery point lacks, because the server could not read it. */
    NotBackedUp: text,
    HasBackup: flag,
    /** Whether the server has a repository that it does not use, and so does not check. */
    SkipsBackup: flag,
  },
  ['Inconsistency', 'NotBackedUp', 'Requested'],
);

export type ScrubDescription = ValueOf<typeof description>;

export interface ScrubApiParts extends CorruptionParts {
  readonly records: ScrubRecords;
  readonly deletionGuard: Pick<DeletionGuard, 'findInconsistency'>;
  readonly repairer: Pick<Repairer, 'waiting'>;
  readonly hasBackup: boolean;
  /** Returns what the newest recovery point lacks, if anything. */
  readonly notBackedUp: () => string | undefined;
  readonly isBackupActive: () => boolean;
  /** Notifies the scrub job of a new request, if the job runs in this process. */
  readonly wake: () => void;
}

const isRunning = (request: ScrubRequest | undefined, progress: Progress): boolean =>
  request?.id !== progress.request || Object.values(progress.passes).some(({ isRequested }) => isRequested);

/**
 * Requests that all checks run now. If a request with the same options is still running, no new request is
 * added.
 */
export const startScrub = ({ records, wake, ...parts }: ScrubApiParts) =>
  operatorOperation({
    name: 'StartScrub',
    input: structure({ InBackground: flag, IgnoreBudget: flag }, ['InBackground', 'IgnoreBudget']),
    output: structure({ WasRunning: flag }),
    readOnly: false,
    audit: ['InBackground', 'IgnoreBudget'],
    async run({ InBackground = false, IgnoreBudget = false }, { time }) {
      // Check a corrupt database again. The fault may have been in a cable or in memory, and a successful
      // check clears the alert.
      if (parts.store.damage() !== undefined) await requireIntactStructure(parts);
      const [last, progress] = await Promise.all([records.request(), records.progress()]).catch(
        reportAsCorruption(parts),
      );
      const isSame = last?.isHurried === !InBackground && last.ignoresBudget === IgnoreBudget;
      if (isSame && isRunning(last, progress)) return { WasRunning: true };
      await records
        .setRequest({
          id: randomUUID(),
          time,
          isHurried: !InBackground,
          ignoresBudget: IgnoreBudget,
        })
        .catch(reportAsCorruption(parts));
      wake();
      return { WasRunning: false };
    },
  });

export const describeScrub = ({ records, deletionGuard, repairer, hasBackup, ...parts }: ScrubApiParts) =>
  operatorOperation({
    name: 'DescribeScrub',
    input: structure({}),
    output: description,
    readOnly: true,
    audit: [],
    async run() {
      // Do not list the findings of a corrupt database. The operator might mark items as lost that a restore
      // would recover.
      requireNoCorruption(parts);
      // Read the findings last, so that they are complete whenever `Waiting` and `IsRunning` show no
      // remaining work.
      const { waiting } = repairer;
      const [request, progress] = [await records.request(), await records.progress()];
      const { listed, unlisted } = await records.firstFindings(MAX_LISTED);
      const inconsistency = await deletionGuard.findInconsistency();
      const notBackedUp = parts.notBackedUp();
      return {
        IsRunning: request !== undefined && isRunning(request, progress),
        ...(request && { Requested: isoTime(request.time) }),
        Checks: Object.entries(progress.passes).map(describePass),
        Damage: listed.flatMap(describeFinding).sort((a, b) => (a.Name < b.Name ? -1 : 1)),
        Unlisted: unlisted,
        ...(inconsistency !== undefined && { Inconsistency: inconsistency }),
        Waiting: waiting,
        Repairs: (await records.repairs()).map(describeItem),
        ...(notBackedUp !== undefined && { NotBackedUp: notBackedUp }),
        HasBackup: hasBackup,
        SkipsBackup: hasBackup && !parts.isBackupActive(),
      };
    },
  });

const describePass = ([Name, { started, ended, items, bytes, isOverBudget, failure }]: [string, Pass]) => ({
  Name,
  Started: isoTime(started),
  ...(ended !== undefined && { Ended: isoTime(ended) }),
  Items: items,
  Bytes: bytes,
  IsOverBudget: isOverBudget === true && ended === undefined,
  ...(failure !== undefined && { Failure: failure }),
});

const describeItem = ({ suspect, place, name, time }: Item) => ({
  Side: sideOf(suspect),
  Place: place,
  Kind: suspect.kind,
  Name: name,
  Time: isoTime(time),
});

const describeFinding = ({ state, reason, ...found }: Finding) =>
  state === 'loss-accepted'
    ? []
    : [{ ...describeItem(found), State: state, ...(reason && { Reason: reason }) }];
