/**
 * Tracks the damaged files of a backup repository, from when they are found until a snapshot has repaired
 * them.
 *
 * One snapshot repairs every kind of file. It stores all rows and small objects again, so the newest recovery
 * point needs no earlier archive. It also asks for every *copy* (the file of a large object, a volume block
 * or a part of the audit log) that the server needs. A copy that exists is normally not checked, but one that
 * is listed here is replaced from the server.
 *
 * The list lasts as long as the process, even if the repository is reopened.
 *
 * A file is *due* until a snapshot has tried to repair it. It then has one of three outcomes:
 *
 * - `repaired`: the file was replaced.
 * - `superseded`: the file is still damaged, but the newest recovery point does not need it.
 * - `lost`: the file is a copy that is still needed, and the server has no intact content to replace it.
 */

import { JOURNAL_FOLDER } from '@lockholm/base/files/data-files';
import type { RepairedFile } from '../copies/contract.ts';
import { IDENTITY_FILE } from '../repository/identity.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { pointNumberOf } from '../repository/repository.ts';
import type { BackupSource } from './source.ts';

const isCopy = (name: string): boolean => name.startsWith('files/');
/** Whether a copy, whose name is `files/XX/PATH`, is a file of the audit log. */
const isLogFile = (name: string): boolean => name.startsWith(`${JOURNAL_FOLDER}+`, 'files/00/'.length);

/** How far the chain (the last snapshot, and the recovery points after it) has been read back: chain.ts. */
export interface CheckedChain {
  /** The id of the snapshot that it begins with. */
  readonly snapshot: string;
  readonly number: number;
  readonly hash: string;
  /** When its first recovery point was read, in milliseconds since the epoch. */
  readonly time: number;
  /** When the snapshot's own records are to be read. It is Infinity once they have been. */
  readonly snapshotDue: number;
}

/** The damaged files that this process has found, and the outcome of their repair. */
export class KnownDamage {
  /** The progress of chain.ts. It is kept here, because it must outlast a session too. */
  checked: CheckedChain | undefined;
  /**
   * Set when a repair is requested, because the server may now have what the last snapshot lacks. Maintenance
   * can then repeat that snapshot early.
   */
  mayBeRepaired = false;
  readonly #source: Pick<BackupSource, 'report'>;
  /** The files that wait for a snapshot. */
  readonly #due = new Set<string>();
  /**
   * The files that are still damaged, with their outcomes. A file counts as `superseded` until an attempt to
   * replace it fails. It stays listed even if only earlier recovery points need it now, because it may be
   * needed again later.
   */
  readonly #damaged = new Map<string, 'superseded' | 'lost'>();

  constructor(source: Pick<BackupSource, 'report'>) {
    this.#source = source;
  }

  get due(): readonly string[] {
    return [...this.#due];
  }

  has(name: string): boolean {
    return this.#damaged.has(name);
  }

  /**
   * Records a damaged or missing file, and makes it due. It ignores the identity file (repository.json),
   * which chain.ts repairs without a snapshot.
   */
  add(name: string): void {
    if (name === IDENTITY_FILE || this.#damaged.get(name) === 'superseded') return;
    this.#damaged.set(name, 'superseded');
    this.#due.add(name);
  }

  /** Records a damaged copy that an earlier snapshot could not replace. */
  addLost(name: string): void {
    if (!this.#damaged.has(name)) this.#damaged.set(name, 'lost');
  }

  outcomeOf(name: string): RepairedFile {
    return { name, outcome: this.#damaged.get(name) ?? 'repaired' };
  }

  /** Whether the recovery points after this snapshot cannot be restored. */
  breaksChain(snapshot: RecoveryPoint | undefined): boolean {
    return this.due.some((name) => /^(?:points|snapshots)\//.test(name) && !precedes(name, snapshot));
  }

  /**
   * Reports the outcome for the damaged files that neither this snapshot nor the recovery points after it
   * need.
   */
  settleBefore(snapshot: RecoveryPoint | undefined): void {
    this.settle(this.due.filter((name) => !isCopy(name) && precedes(name, snapshot)));
  }

  /**
   * Reports the outcome for files that were due when a snapshot began. Call it once that snapshot has all its
   * content.
   */
  settle(names: readonly string[]): void {
    for (const name of names)
      if (this.#due.delete(name)) this.#source.report({ kind: 'file', ...this.outcomeOf(name) });
  }

  /**
   * Wraps the access, so that a damaged copy counts as absent, and a new copy replaces it.
   *
   * A file of the audit log never becomes `lost`, because a snapshot fails unless it has all entries. If the
   * snapshot does not replace such a file, it has stored those entries under another name, as it does after a
   * restore has packed them into other blocks.
   */
  guard(access: RepositoryAccess): RepositoryAccess {
    return {
      ...access,
      copy: async (name, source) => {
        if (!this.#damaged.has(name)) return access.copy(name, source);
        const isReplaced = source !== null && (await access.replaceCopy(name, source));
        if (isReplaced) this.#damaged.delete(name);
        // Another recovery point may have replaced it meanwhile.
        else if (this.#damaged.has(name) && !isLogFile(name)) this.#damaged.set(name, 'lost');
        return !this.#damaged.has(name);
      },
    };
  }
}

/**
 * Whether a file belongs to a recovery point before the snapshot, and is not a backup of an HSM cluster that
 * the snapshot still uses.
 */
const precedes = (name: string, snapshot: RecoveryPoint | undefined): boolean =>
  snapshot !== undefined &&
  pointNumberOf(name) < snapshot.number &&
  !snapshot.clusters.some(({ copy }) => copy === name);
