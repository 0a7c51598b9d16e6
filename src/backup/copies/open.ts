/**
 * Implements the interfaces in contract.ts, through which the scrub (the background check that repairs
 * damage) reads intact copies from the backup repository and checks the repository's own files.
 */

import { isMissingFile } from '@lockholm/base/files/missing-files';
import type { RowAuthenticator } from '@lockholm/platform/database/rows-contract';
import { missingFile } from '../errors.ts';
import { accessThrough, type RepositoryPlace, repositoryProcess } from '../repository/access.ts';
import { proofRow } from '../repository/archive.ts';
import { historyOf } from '../repository/histories.ts';
import { findNewestRecoveryPoint } from '../repository/newest.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import { type Repository, requireRepository } from '../repository/repository.ts';
import { hasValidMacs } from './check-rows.ts';
import { readFile, readRanges } from './content.ts';
import type { BackupCopies, GoodCopies, ReadThrottle } from './contract.ts';
import { readBlocks } from './log.ts';
import { findRows } from './rows.ts';
import { checkFiles, findMissing } from './walk.ts';

/** Opens a repository, which is usable until the result is disposed of. */
export type OpenRepository = () => { readonly repository: Repository } & Disposable;

/**
 * Returns an opener that starts a separate process for each use. If these reads shared the writer's process,
 * their progress would hide a hung write.
 */
export const inOwnProcess =
  (place: RepositoryPlace): OpenRepository =>
  () => {
    const child = repositoryProcess(place);
    return {
      repository: accessThrough(child, new AbortController().signal),
      [Symbol.dispose]: () => child.kill(),
    };
  };

/**
 * Runs `work`, and then checks that the repository is still there. If the repository has disappeared, `work`
 * may have mistaken any file for missing.
 */
async function use<T>(open: OpenRepository, work: (repository: Repository) => Promise<T>): Promise<T> {
  using opened = open();
  const result = await work(opened.repository);
  await requireRepository(opened.repository);
  return result;
}

/** Like `use`, for a generator. */
async function* stream<T>(open: OpenRepository, work: (repository: Repository) => AsyncIterable<T>) {
  using opened = open();
  yield* work(opened.repository);
  await requireRepository(opened.repository);
}

/** Whether the server has rolled back the history that ends with the repository's newest recovery point. */
type IsAbandoned = (head: RecoveryPoint) => boolean;

/** Returns a view of the repository that has only recovery points whose changes the server has had. */
async function ownHistory(repository: Repository, isAbandoned?: IsAbandoned): Promise<Repository> {
  const head = (await findNewestRecoveryPoint(repository)).head?.summary;
  if (head === undefined) return repository;
  const historyFrom = isAbandoned?.(head) ? Infinity : (head.historyFrom ?? 1);
  return historyOf(repository, { historyFrom, number: Infinity });
}

/** Creates a reader of intact copies. It needs no backup writer, and does not read the server's database. */
export const openGoodCopies = (
  open: OpenRepository,
  authenticator: RowAuthenticator,
  isAbandoned?: IsAbandoned,
): GoodCopies => ({
  findRows: (refs) =>
    use(open, async (repository) =>
      findRows(
        await ownHistory(repository, isAbandoned),
        refs,
        async (row) => (await hasValidMacs([row], authenticator))[0] === true,
      ),
    ),
  readRanges: (refs) => use(open, (repository) => readRanges(repository, refs)),
  readFile: (ref, take) => use(open, (repository) => readFile(repository, ref, take)),
  readBlocks: (first, end) =>
    stream(open, async function* (repository) {
      yield* readBlocks(
        await ownHistory(repository, isAbandoned),
        first,
        end,
        async (archive) => (await authenticator.verify([proofRow(archive)]))[0] === true,
      );
    }),
});

/** The part of the backup's writer that repairs files, and reports the effects of damage. */
interface RepairingWriter extends Pick<BackupCopies, 'repair'> {
  readonly state: Partial<Pick<BackupCopies, 'lacking' | 'pruningStopped' | 'lastGoodTime' | 'awaitsRetry'>>;
}

export interface CopiesParts extends Pick<BackupCopies, 'onFinding'> {
  readonly open: OpenRepository;
  readonly authenticator: RowAuthenticator;
  readonly isAbandoned?: IsAbandoned;
  readonly backup: RepairingWriter;
  /** Rejects with BackupError if the repository is not this server's. */
  readonly requireOwn: (repository: Repository) => Promise<void>;
  /** The folder for temporary files. */
  readonly scratch: string;
}

export function openBackupCopies({
  open,
  authenticator,
  isAbandoned,
  backup,
  requireOwn,
  scratch,
  onFinding,
}: CopiesParts): BackupCopies {
  // Check the owner again at the end, because a disk may be exchanged during a walk that takes days.
  const walk = <T>(work: (repository: Repository) => AsyncIterable<T>) =>
    stream(open, async function* (repository) {
      await requireOwn(repository);
      yield* work(repository);
      await requireOwn(repository);
    });
  return {
    ...openGoodCopies(open, authenticator, isAbandoned),
    findMissing: (pace) => walk((repository) => findMissing(paced(repository, pace), scratch)),
    checkFiles: (cursor, pace) => walk((repository) => checkFiles(paced(repository, pace), cursor)),
    repair: (names) => backup.repair(names),
    onFinding,
    get lacking() {
      return backup.state.lacking;
    },
    get pruningStopped() {
      return backup.state.pruningStopped;
    },
    get lastGoodTime() {
      return backup.state.lastGoodTime;
    },
    get awaitsRetry() {
      return backup.state.awaitsRetry === true;
    },
  };
}

/** Wraps a repository so that each listing and read first waits for the rate limiter `pace`. */
const paced = (repository: Repository, pace: ReadThrottle): Repository => ({
  ...repository,
  async list(folder) {
    await pace(0);
    return repository.list(folder);
  },
  async read(name, at, size) {
    await pace(size);
    // Pruning may have removed the file during the pause. Report that as a missing file, as a bucket does,
    // because the callers in walk.ts expect that error.
    return repository.read(name, at, size).catch((error: unknown) => {
      throw isMissingFile(error) ? missingFile(name) : error;
    });
  },
});
