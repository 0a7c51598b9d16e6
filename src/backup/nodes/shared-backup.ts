/**
 * The continuous backup of a high-availability cluster. Only the leader writes the repository
 * (leader-backup.ts), and it publishes the position in the change feed (the database's list of changes) up to
 * which commits are backed up. A call on any node waits for that position to reach its own commit.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import { treeTable } from '@lockholm/platform/audit/tree-rows';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import { type ChangeEntry, StoreError } from '@lockholm/platform/database/contract';
import { LEASE_MS, nodeTable } from '@lockholm/platform/database/nodes';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import type { RepairedFile } from '../copies/contract.ts';
import { BackupError } from '../errors.ts';
import { accessThrough, repositoryProcess } from '../repository/access.ts';
import type { Archive } from '../repository/archive.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import type { Backup, BackupState, BackupWriter } from '../write/backup.ts';
import { LateChanges, LEADER_WAIT_MS, LONG_WAIT_MS, limitOf, type SaveWait } from '../write/deadlines.ts';
import { readNewest, requireCurrentHead } from '../write/rollback-check.ts';
import { findTable } from '../write/source.ts';
import type { SharedBackupParts } from './leader-backup.ts';
import { LeaderBackup, POLL_MS } from './leader-backup.ts';
import { PROGRESS_ROW, PRUNE_ROW, type Progress, progressTable, pruneTable } from './records.ts';

/** How long a starting node waits for its comparison with the repository, which may hang. */
const CHECK_MS = 10_000;
/** The maximum number of entries to read from the change feed at startup. */
const MAX_FEED_ENTRIES = 1000;
/** If no node sends a heartbeat for this long, the database counts as unavailable. */
const OUTAGE_MS = LEASE_MS / 2;
const NO_STATE: BackupState = { incomplete: 0 };

/**
 * The `Backup` of one node. It waits for the leader's progress, and runs the writer while this node leads.
 */
export class SharedBackup implements Backup {
  readonly #parts: SharedBackupParts;
  /** The changes that have taken effect, but whose callers have stopped waiting for the backup. */
  readonly #late = new LateChanges();
  #progress: Stored<Progress> | undefined;
  /** When the leader last published, by `performance.now`. */
  #lastPublishedAt = 0;
  #lastHeartbeatAt = 0;
  /**
   * The position of the last commit to a `sync` table that this node has seen. Commits to those tables wait
   * for the backup.
   */
  #lastSync = 0n;
  #started: Promise<void> | undefined;
  #stopLeading: (() => Promise<void>) | undefined;
  #writer: LeaderBackup | undefined;
  #isStopped = false;

  constructor(parts: SharedBackupParts) {
    this.#parts = parts;
  }

  get state(): BackupState {
    const state = this.#progress?.value.state ?? NO_STATE;
    if (this.#started === undefined || !this.#isSilent) return state;
    return {
      ...state,
      isWaiting: false,
      problem: 'no leader writes to it: give every node the same --backup',
    };
  }

  get writer(): BackupWriter | undefined {
    return this.#writer?.continuous.writer;
  }

  get hasLateChanges(): boolean {
    return this.#late.exist || this.#writer?.continuous.hasLateChanges === true;
  }

  /**
   * Whether the leader has stopped publishing its progress. Time during a database outage does not count.
   * Otherwise the calls that waited out the outage would treat the backup as down.
   */
  get #isSilent(): boolean {
    const now = Math.min(performance.now(), this.#lastHeartbeatAt + OUTAGE_MS);
    return now - this.#lastPublishedAt > LEADER_WAIT_MS;
  }

  #noteHeartbeat(): void {
    const now = performance.now();
    if (now - this.#lastHeartbeatAt > OUTAGE_MS) this.#lastPublishedAt = now;
    this.#lastHeartbeatAt = now;
  }

  get #isAvailable(): boolean {
    return (
      this.#started !== undefined && !this.#isStopped && !this.#isSilent && !this.#progress?.value.isDown
    );
  }

  get #isSaved(): boolean {
    return BigInt(this.#progress?.value.position ?? 0) >= this.#lastSync;
  }

  start(): Promise<void> {
    this.#started ??= this.#start().catch((error: unknown) => {
      this.#started = undefined;
      throw error;
    });
    return this.#started;
  }

  async stop(): Promise<void> {
    await this.#stopLeading?.();
    this.#isStopped = true;
  }

  peek(): Promise<Archive<RecoveryPoint> | undefined> {
    return this.read((repository) => readNewest(repository, this.#parts.source));
  }

  async save(wait: SaveWait = 'long'): Promise<boolean> {
    if (this.#started === undefined) return false;
    await this.#started;
    await this.#parts.rows.refresh();
    const wanted = this.#lastSync;
    const began = performance.now();
    let limitMs = limitOf(wait, LEADER_WAIT_MS);
    while (BigInt(this.#progress?.value.position ?? 0) < wanted) {
      if (!this.#isAvailable) return false;
      if (performance.now() - began >= limitMs || (wait === 'brief' && this.#late.isOverdue)) {
        this.#late.add(wanted);
        return false;
      }
      const polled = performance.now();
      await this.#poll();
      // A failover of the database does not show that the repository is slow.
      if (performance.now() - polled > OUTAGE_MS) limitMs = LONG_WAIT_MS;
    }
    return true;
  }

  /** Returns whether the repository accepted writes when the leader last reported. */
  async probe(): Promise<boolean> {
    return this.#isAvailable;
  }

  /**
   * Returns whether the database has been compared with the repository, and is not behind it. Each new leader
   * compares again, because the database may have lost its predecessor's last commits.
   */
  async isCompared(): Promise<boolean> {
    return (await this.#writer?.continuous.isCompared()) ?? false;
  }

  /**
   * Returns whether deleted content may be removed, because the backup no longer has to copy it. Only the
   * leader removes content.
   */
  async mayRemove(): Promise<boolean> {
    return (await this.#writer?.continuous.mayRemove()) ?? false;
  }

  /**
   * Asks the leader to prune, and waits for the outcome. The leader answers only the newest request, so the
   * snapshot that it keeps was taken after this call.
   */
  async prune(allowsIncomplete = false): Promise<number> {
    const { rows } = this.#parts;
    await retryConflicts(async () =>
      rows.commit(pruneTable.upsert(PRUNE_ROW, await rows.get(pruneTable, PRUNE_ROW), { allowsIncomplete })),
    );
    for (; !this.#isSilent && !this.#isStopped; await this.#poll()) {
      const outcome = (await rows.get(pruneTable, PRUNE_ROW))?.value.outcome;
      if (outcome === undefined) continue;
      if ('oldest' in outcome) return outcome.oldest;
      throw new BackupError('unavailable', outcome.problem);
    }
    throw new BackupError('unavailable', 'no leader has done it yet; the next one will');
  }

  async repair(names: readonly string[]): Promise<readonly RepairedFile[]> {
    if (this.#writer === undefined) throw new BackupError('unavailable', 'this node is not the leader');
    return this.#writer.continuous.repair(names);
  }

  async #start(): Promise<void> {
    const { rows, leader } = this.#parts;
    this.#lastPublishedAt = performance.now();
    // The audit log's Merkle tree is included, because a failover must not lose entries that the server has
    // signed.
    for (const table of [
      ...this.#parts.source.allTables.filter(({ backup }) => backup === 'sync'),
      treeTable,
    ])
      rows.watch(table, (changes) => this.#noteSync(changes));
    rows.watch(progressTable, () => this.#load());
    rows.watch(nodeTable, () => this.#noteHeartbeat());
    await this.#load();
    await this.#noteSync(await this.#unsavedChanges());
    if (await this.#isBehind()) return;
    this.#lastPublishedAt = performance.now();
    this.#stopLeading = leader.whileLeading((term) => {
      const writer = new LeaderBackup(this.#parts, term, () => this.#isSaved);
      this.#writer = writer;
      return () => {
        this.#writer = undefined;
        return writer.stop();
      };
    });
  }

  /**
   * Returns the changes of `sync` tables after the published position, or `unknown` if they cannot all be
   * listed.
   */
  async #unsavedChanges(): Promise<readonly ChangeEntry[] | 'unknown'> {
    const { store, tableNamed } = this.#parts.source;
    const changes = await store
      .changes(this.#progress?.value.position ?? '0', MAX_FEED_ENTRIES)
      .catch((error: unknown) => {
        if (!(error instanceof StoreError && error.code === 'pruned')) throw error;
      });
    if (changes === undefined || changes.length >= MAX_FEED_ENTRIES) return 'unknown';
    // The change feed of an upgraded database can name tables that no longer exist.
    return changes.filter(({ table }) => findTable({ tableNamed }, table)?.backup === 'sync');
  }

  async #noteSync(changes: readonly ChangeEntry[] | 'unknown'): Promise<void> {
    const last = changes === 'unknown' ? await this.#parts.source.store.position() : changes.at(-1)?.position;
    if (last !== undefined && BigInt(last) > this.#lastSync) this.#lastSync = BigInt(last);
  }

  readonly #load = coalesceRuns(async () => {
    const [stored] = await this.#parts.rows.getTogether([[progressTable, PROGRESS_ROW]]);
    if (stored?.value.path !== this.#parts.path || stored.mac === this.#progress?.mac) return;
    // The row may be outdated, so this node checks the repository itself.
    if (stored.value.isBehind && this.#progress !== undefined) void this.#isBehind();
    [this.#progress, this.#lastPublishedAt] = [stored, performance.now()];
    this.#late.savedUpTo(BigInt(stored.value.position));
  });

  /**
   * Returns whether the database is behind the repository. Other failures are left for the leader to report.
   */
  #isBehind(): Promise<boolean> {
    const checking = this.read((repository) => requireCurrentHead(repository, this.#parts)).then(
      () => false,
      (error: unknown) => {
        if (!(error instanceof BackupError && error.code === 'behind')) return false;
        this.#parts.behind(error);
        return true;
      },
    );
    return Promise.race([checking, delay(CHECK_MS, false, { ref: false })]);
  }

  wake(): void {
    this.#writer?.continuous.wake();
  }

  async read<T>(read: (repository: RepositoryAccess) => Promise<T>): Promise<T> {
    const child = repositoryProcess(this.#parts);
    return read(accessThrough(child, new AbortController().signal)).finally(() => child.kill());
  }

  /**
   * Waits for one poll interval, and reads the change feed. All waiting calls share one poll. Rejects if the
   * database stays unavailable.
   */
  readonly #poll = coalesceRuns(async () => {
    await delay(POLL_MS);
    await this.#parts.rows.refresh();
  });
}
