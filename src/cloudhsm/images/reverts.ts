/**
 * Finds HSMs that were reverted together with their rollback marks, as after the restore of a machine from a
 * snapshot. Such HSMs work, but have lost users and keys, of which a backup may now have the last copy.
 *
 * Each HSM counts its own changes, and the count never falls. An active HSM is reverted in these cases:
 * 1. Its count is lower than one that a backup records, or that this node has seen.
 * 2. It replicates with a reverted HSM. If it had the lost changes, that HSM would have halted.
 * 3. It lacks a key of the newest backup, although no HSM has counted a change since. This finds the loss of
 *    changes whose author is locked or erased. The author's own count proves nothing then, because an erased
 *    HSM reports 0. An erased author may also have deleted the key since the backup, so that case is judged
 *    only if the cluster has an image, which follows each change at once.
 *
 * A reverted HSM reaches its former count after a few changes, so a finding is kept in memory, and the leader
 * records it in the cluster's row. It ends when the HSM is removed, or when the owner accepts its state.
 */

import type { KeyList } from '@lockholm/keys/hsm/protocol/key-list';
import { hsmStates } from '@lockholm/keys/hsm/protocol/values';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import { ignoreHsmError, listHsmKeys, withinDeadline } from '../key-lists/compare.ts';
import { includesAll } from '../key-lists/last-copy.ts';
import { ownerOf, type StoredLists } from '../key-lists/stored-lists.ts';
import type { Backups } from '../model/backup-lookup.ts';
import type { ClusterRecord } from '../model/cluster.ts';
import { restoreCommandOf } from '../model/tenant-hosts.ts';
import { type ChangeCounts, reportedChanges, wentBack } from './change-counts.ts';
import type { ClusterImage } from './image.ts';

interface Parts {
  readonly host: HsmHosts;
  readonly backups: Backups;
  readonly lists: StoredLists;
}

/** A CloudHSM backup or an image. */
type Saved = Pick<ClusterImage, 'created' | 'content'>;

export interface Findings {
  /** The ids of the reverted HSMs, each with its count when it was found. */
  readonly reverted: ReadonlyMap<string, number>;
  /** Whether an HSM reports too low a count, but cannot confirm it, for example because it is locked. */
  readonly isSuspected: boolean;
}

/** The findings of this node about a cluster since its owner last accepted reverted HSMs. */
interface History {
  readonly since: number;
  /** The highest count of each HSM. */
  readonly changes: Record<string, number>;
  readonly reverted: Map<string, number>;
  hasReadBackups: boolean;
  /** The HSMs' reports that were last confirmed, and when (by `performance.now`). */
  confirmed?: { readonly reports: string; readonly at: number };
}

/** The pause before unchanged reports are confirmed again. Each confirmation causes new reports. */
const RECONFIRM_MS = 1000;

export class Reverts {
  readonly #parts: Parts;
  /** Keyed by cluster id. */
  readonly #histories = new Map<string, History>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /**
   * Compares the cluster's HSMs with its backups and with `image`, its newest image. Until a count has
   * fallen, this calls no HSM, and reads the database only once.
   */
  async find(cluster: ClusterRecord, image: Saved | undefined): Promise<Findings> {
    const { host } = this.#parts;
    if (cluster.state !== 'ACTIVE' || cluster.hsms.length === 0) {
      this.#histories.delete(cluster.id);
      return { reverted: new Map(), isSuspected: false };
    }
    const history = this.#historyOf(cluster);
    if (!history.hasReadBackups) await this.#readBackups(cluster, history);
    if (image !== undefined && image.created > history.since) raiseCounts(history, image.content.changes);
    const members = cluster.hsms.filter(({ state }) => state !== 'CREATE_IN_PROGRESS');
    const reported = reportedChanges(members, host);
    const fallen = Object.entries(reported)
      .filter(([id, count]) => !history.reverted.has(id) && wentBack(history, { [id]: count }))
      .map(([id]) => id);
    raiseCounts(history, reported);
    const isUndecided = members.some(({ id }) => host.state(id) === 'active' && !history.reverted.has(id));
    const hasFinding = members.some(({ id }) => history.reverted.has(id));
    const mayServe = (id: string) => ['active', 'behind', 'locked'].includes(host.state(id) ?? '');
    const hasSign = hasFinding || fallen.some((id) => mayServe(id) || image !== undefined);
    if (isUndecided && hasSign) await this.#confirm(cluster, history, image);
    this.#addReplicas(cluster, history);
    return {
      reverted: new Map(
        history.reverted.entries().filter(([id]) => cluster.hsms.some((hsm) => hsm.id === id)),
      ),
      isSuspected: fallen.some((id) => !history.reverted.has(id) && mayServe(id)),
    };
  }

  /** Returns the cluster's history, with the findings in its row. An outdated row changes nothing. */
  #historyOf({ id, hsms, revertAccepted: since = -Infinity }: ClusterRecord): History {
    const known = this.#histories.get(id);
    if (known !== undefined && known.since > since) return known;
    const history: History =
      known?.since === since ? known : { since, changes: {}, reverted: new Map(), hasReadBackups: false };
    this.#histories.set(id, history);
    for (const hsm of hsms) if (hsm.revertedTo !== undefined) history.reverted.set(hsm.id, hsm.revertedTo);
    return history;
  }

  /** Adds the counts of the cluster's CloudHSM backups to its history, and returns those backups. */
  async #readBackups(cluster: ClusterRecord, history: History): Promise<readonly Saved[]> {
    const backups = (await this.#parts.backups.intactOf(cluster)).flatMap(({ created, content }) =>
      content !== undefined && created > history.since ? { created, content } : [],
    );
    for (const { content } of backups) raiseCounts(history, content.changes);
    history.hasReadBackups = true;
    return backups;
  }

  /**
   * Checks cases 1 and 3. A host's last report may be older than a backup, so the HSMs are asked for their
   * counts after the backups were read. They list their keys before that, so that the counts include any
   * deletion of a key that the lists lack.
   */
  async #confirm(cluster: ClusterRecord, history: History, image: Saved | undefined): Promise<void> {
    const { host } = this.#parts;
    const reports = JSON.stringify(cluster.hsms.map(({ id }) => [host.state(id), host.status(id)?.changes]));
    const { confirmed } = history;
    if (confirmed?.reports === reports && performance.now() < confirmed.at + RECONFIRM_MS) return;
    const saved = [...(await this.#readBackups(cluster, history)), ...(image ? [image] : [])];
    const earlier = { changes: { ...history.changes } };
    const lists = await listHsmKeys(cluster, host);
    const counts = await askActiveHsms(cluster, host);
    raiseCounts(history, counts);
    const expected = await this.#findExpectedKeys(cluster, history, saved);
    for (const [id, count] of Object.entries(counts)) {
      const lacksKey = expected !== undefined && lists.has(id) && !includesAll(lists.get(id), expected);
      if (lacksKey || wentBack(earlier, { [id]: count })) history.reverted.getOrInsert(id, count);
    }
    history.confirmed = { reports, at: performance.now() };
  }

  /** Returns the key list of the newest backup, unless an HSM has made a change since that backup. */
  async #findExpectedKeys(
    cluster: ClusterRecord,
    history: History,
    saved: readonly Saved[],
  ): Promise<KeyList | undefined> {
    const [newest] = saved.toSorted((a, b) => b.created - a.created);
    if (newest === undefined || newest.created <= history.since) return undefined;
    const { changes } = newest.content;
    const ids = [...cluster.hsms.map(({ id }) => id), ...Object.keys(changes)];
    const hasChanged = ids.some((id) => (history.changes[id] ?? 0) > (changes[id] ?? 0));
    return hasChanged ? undefined : this.#parts.lists.read(ownerOf(cluster), newest.content);
  }

  /** Checks case 2. */
  #addReplicas({ hsms }: ClusterRecord, { reverted }: History): void {
    const { host } = this.#parts;
    const active = hsms.flatMap(({ id }) => (host.state(id) === 'active' && host.status(id)) || []);
    const sources = active.filter(({ hsmId }) => reverted.has(hsmId));
    for (const { hsmId, changes, online } of active)
      if (sources.some((source) => online.includes(source.hsmId) && source.online.includes(hsmId)))
        reverted.getOrInsert(hsmId, changes);
  }
}

function raiseCounts({ changes }: History, counts: ChangeCounts): void {
  for (const [id, count] of Object.entries(counts)) changes[id] = Math.max(changes[id] ?? 0, count);
}

/** Returns the present counts of the HSMs that are active and answer in time. */
async function askActiveHsms({ hsms }: ClusterRecord, host: HsmHosts): Promise<ChangeCounts> {
  const answers = hsms
    .filter(({ id }) => host.state(id) === 'active')
    .map(async ({ id }) => {
      const status = await withinDeadline(host.call('describe', { hsmId: id }).catch(ignoreHsmError));
      return status?.running && hsmStates[status.state] === 'active' ? [[id, status.changes] as const] : [];
    });
  return Object.fromEntries((await Promise.all(answers)).flat());
}

interface FinderParts {
  readonly reverts: Reverts;
  readonly images: { newestOf(clusterId: string): Saved | undefined };
}

/** Returns `Findings.reverted`, which includes findings that the cluster's row does not have yet. */
export const findReverted = async (cluster: ClusterRecord, { reverts, images }: FinderParts) =>
  (await reverts.find(cluster, images.newestOf(cluster.id))).reverted;

/** Whether an HSM of the cluster is reverted, or is suspected of it. */
export async function mayBeReverted(
  cluster: ClusterRecord,
  { reverts, images }: FinderParts,
): Promise<boolean> {
  const { reverted, isSuspected } = await reverts.find(cluster, images.newestOf(cluster.id));
  return reverted.size > 0 || isSuspected;
}

export const revertedAdvice = (cluster: ClusterRecord): string =>
  `The HSMs of ${cluster.id} were reverted to an earlier state, so they replace no backup. To restore them, or to accept that state: ${restoreCommandOf(cluster)}`;
