/**
 * Adapts the backup's own verification and repair to the scrub, the background task that finds and repairs
 * damage. The backup writer does the actual reading and replacing of the repository's files. A *suspect* is a
 * file that appears damaged.
 */

import { setTimeout as delay } from 'node:timers/promises';
import type { BackupCopies, RepairedFile } from '@lockholm/backup/readers';
import { type Check, type Damage, inBatches, type Step, type Suspect } from './contract.ts';
import type { ScrubRecords } from './records.ts';
import { sideOf } from './repairer.ts';

export interface RepositoryParts {
  readonly copies: Pick<BackupCopies, 'findMissing' | 'checkFiles' | 'repair'>;
  readonly isBucket: boolean;
  readonly everyMs: () => number;
}

const POLL_MS = 100;

const suspectOf = (file: string): Suspect => ({ kind: 'backup', file });

/**
 * Returns two checks of the backup repository: one looks for missing files, and the other reads every file.
 */
export const repositoryChecks = ({ copies, isBucket, everyMs }: RepositoryParts): readonly Check[] => [
  {
    name: 'listing of the backup',
    everyMs,
    walk: () =>
      inBatches(
        stepsOf(async (step) => {
          for await (const file of copies.findMissing((bytes) => step({ bytes })))
            await step({ items: 1, suspects: [suspectOf(file)] });
        }),
      ),
  },
  {
    name: 'backup',
    everyMs,
    isMetered: isBucket,
    walk: (from = '') =>
      inBatches(
        stepsOf(async (step) => {
          for await (const { name, isIntact, cursor } of copies.checkFiles(from, (bytes) => step({ bytes })))
            await step({ cursor, items: 1, suspects: isIntact ? [] : [suspectOf(name)] });
        }),
      ),
  },
];

/**
 * Converts a function that reports steps through a callback into a generator. The callback's promise resolves
 * when the consumer requests the next step. Once the consumer has stopped, that promise and all later ones
 * reject, so that `work` ends even if it ignores the failure of a read. `work` MUST await each report before
 * it makes the next.
 */
async function* stepsOf(
  work: (report: (step: Step) => Promise<void>) => Promise<void>,
): AsyncGenerator<Step> {
  type Paused = { readonly step: Step } & PromiseWithResolvers<void>;
  let next = Promise.withResolvers<Paused | undefined>();
  let stopped: Error | undefined;
  const ended = work((step) => {
    if (stopped) return Promise.reject(stopped);
    const paused = { step, ...Promise.withResolvers<void>() };
    next.resolve(paused);
    return paused.promise;
  });
  let paused: Paused | undefined;
  ended.then(
    () => next.resolve(undefined),
    (error: unknown) => paused === undefined && next.reject(error),
  );
  try {
    for (paused = await next.promise; paused !== undefined; paused = await next.promise) {
      next = Promise.withResolvers();
      yield paused.step;
      paused.resolve();
      paused = undefined;
    }
  } finally {
    stopped = new Error('the check has stopped');
    paused?.reject(stopped);
    await ended.catch(() => undefined);
  }
}

/** Returns the check that has the backup copy what its newest recovery point lacks. */
export const lossesCheck = (
  copies: IncompleteBackup,
  records: Pick<ScrubRecords, 'firstFindings'>,
  everyMs: () => number,
): Check => ({
  name: 'content that the backup lacks',
  everyMs,
  isMinor: true,
  async *walk() {
    if (copies.lacking === undefined) return;
    // A snapshot can take hours, which must delay neither the other checks nor a shutdown.
    const ended = replaceIncompleteSnapshot(copies, records).then(() => true);
    while (!(await Promise.race([ended, delay(POLL_MS, false)]))) yield {};
  },
});

type IncompleteBackup = Pick<BackupCopies, 'repair' | 'pruningStopped' | 'lacking'>;

/**
 * Has the backup copy what it lacks, once all damage on the server is repaired. A snapshot that lacks a row
 * or an object stops pruning, and only a complete snapshot lets pruning resume.
 *
 * The snapshot that found the damage may still be running, and so may not have stopped pruning yet. The
 * request then waits in the background, so that it does not delay other repairs.
 */
export async function replaceIncompleteSnapshot(
  copies: IncompleteBackup,
  records: Pick<ScrubRecords, 'firstFindings'>,
): Promise<void> {
  const { listed } = await records.firstFindings(100);
  if (listed.some(({ suspect }) => sideOf(suspect) === 'server')) return;
  if ((copies.pruningStopped ?? copies.lacking) !== undefined) await copies.repair([]);
  // The backup reports its own failures.
  else copies.repair([]).catch(() => undefined);
}

/**
 * Repairs files of the backup repository. The backup writer examines and repairs a whole batch in one call,
 * which takes a snapshot.
 */
export class RepositoryRepairs {
  readonly #copies: Pick<BackupCopies, 'repair'> | undefined;
  readonly #records: Pick<ScrubRecords, 'repairs'>;
  readonly #calls = new WeakMap<readonly Suspect[], Promise<readonly RepairedFile[]>>();
  #asked: readonly string[] = [];

  constructor(copies: Pick<BackupCopies, 'repair'> | undefined, records: Pick<ScrubRecords, 'repairs'>) {
    this.#copies = copies;
    this.#records = records;
  }

  async examine(file: string, batch: readonly Suspect[]): Promise<Damage | undefined> {
    let results: readonly RepairedFile[];
    try {
      results = await this.#calls.getOrInsertComputed(batch, () => this.#repairAll(batch));
    } catch (error) {
      return { name: `file ${file}`, repair: () => Promise.reject(error) };
    }
    const result = results.find(({ name }) => name === file);
    return result && this.#damageOf(result);
  }

  /**
   * Converts a result that the backup writer has reported into damage. Returns undefined if this class
   * requested that repair, or if it is already recorded.
   */
  async reportedBy(result: RepairedFile): Promise<Damage | undefined> {
    return this.#asked.includes(result.name) ? undefined : this.#damageOf(result);
  }

  async #repairAll(batch: readonly Suspect[]): Promise<readonly RepairedFile[]> {
    this.#asked = batch.flatMap((suspect) => (suspect.kind === 'backup' ? [suspect.file] : []));
    try {
      return (await this.#copies?.repair(this.#asked)) ?? [];
    } finally {
      this.#asked = [];
    }
  }

  /**
   * Converts a result into damage. A file that a new snapshot has superseded stays damaged until it is
   * pruned, so it is reported only the first time.
   */
  async #damageOf({ name: file, outcome }: RepairedFile): Promise<Damage | undefined> {
    const name = `file ${file}${outcome === 'superseded' ? ', by a new snapshot' : ''}`;
    const isKnown =
      outcome === 'superseded' && (await this.#records.repairs()).some((each) => each.name === name);
    return isKnown ? undefined : { name, repair: async () => outcome !== 'lost' };
  }
}
