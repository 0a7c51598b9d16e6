/**
 * Determines what an attacker has after the operator has reported the theft of the server's seal and data:
 * which key materials, access keys, volumes, snapshots and HSM clusters. The custody answers (theft.ts) and
 * the list of remaining recovery steps (../../evaluate/theft/remaining.ts) both use this class, so that they
 * cannot disagree.
 */

import { type ClusterRecord, clusterTable } from '@lockholm/cloudhsm';
import type { Disk } from '@lockholm/ebs';
import type { AccessKey } from '@lockholm/platform/auth/access-keys';
import type { Account } from '@lockholm/platform/auth/accounts';
import {
  accessEnded,
  findStolenAccessKeys,
  findSuspectClusters,
  getTheft,
  stolenBefore,
  type Theft,
} from '@lockholm/platform/auth/theft';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { Machine, Sources } from '../../sources/index.ts';
import { type Copy, copiesOf } from '../shared/copies.ts';
import { type Disks, protectionOf } from '../shared/disks.ts';
import type { KeyHistory, MaterialHistory } from '../shared/key-history.ts';
import type { Warning } from '../shared/notes.ts';

export interface TheftParts {
  readonly rows: Rows;
  readonly disks: Disks;
  readonly stolen: Stolen;
  readonly machine: Machine;
  readonly isMaterialWithheld: Sources['isMaterialWithheld'];
}

interface StolenParts {
  readonly theft: Theft;
  readonly accounts: readonly Account[];
  /** The access keys that the thief may have, whatever their status. */
  readonly accessKeys: readonly Stored<AccessKey>[];
  /** The clusters whose files the thief can decrypt or that it may have created, including deleted ones. */
  readonly clusters: readonly ClusterRecord[];
  /** Finds the other keys that have a material of this one. */
  readonly findCopies: (key: KeyHistory) => Promise<readonly Copy[]>;
}

/** What the attacker in a reported theft has, as far as the viewer of the report may see. */
export class Stolen {
  readonly theft: Theft;
  readonly accounts: readonly Account[];
  readonly accessKeys: StolenParts['accessKeys'];
  readonly clusters: StolenParts['clusters'];
  readonly #findCopies: StolenParts['findCopies'];
  readonly #accessEnded: ReadonlyMap<string, number>;

  private constructor({ theft, accounts, accessKeys, clusters, findCopies }: StolenParts) {
    this.theft = theft;
    this.accounts = accounts;
    this.accessKeys = accessKeys;
    this.clusters = clusters;
    this.#findCopies = findCopies;
    this.#accessEnded = new Map(accounts.map((account) => [account.id, accessEnded(theft, account)]));
  }

  /** Returns undefined if no theft was reported. `accounts` are those that the viewer may see. */
  static async open(rows: Rows, accounts: readonly Account[]): Promise<Stolen | undefined> {
    const theft = await getTheft(rows);
    if (theft === undefined) return undefined;
    const clusters = await Array.fromAsync(scanAll(rows, clusterTable, ''), ({ value }) => value);
    const suspects = new Set(findSuspectClusters(theft, accounts, clusters));
    const ownerOf = async (clusterId: string) => clusters.find(({ id }) => id === clusterId)?.account;
    return new Stolen({
      findCopies: (key) => copiesOf({ rows, hsm: { ownerOf } }, [key]),
      theft,
      accounts,
      accessKeys: await findStolenAccessKeys(rows, theft, accounts),
      clusters: clusters.filter(
        (cluster) =>
          isUnlockedByStolenSeal(theft, cluster) || suspects.has(cluster.id) || suspects.has(cluster.family),
      ),
    });
  }

  /** The thief has every secret that was stored before this time, in milliseconds since the epoch. */
  get before(): number {
    return stolenBefore(this.theft);
  }

  /** Whether the viewer can see the account. */
  isKnown = (account: string): boolean => this.#accessEnded.has(account);

  /**
   * Returns the time until which the thief could call the APIs as the account. It is infinite if the account
   * is not secured yet, or is hidden from the viewer.
   */
  accessEnded = (account: string): number => this.#accessEnded.get(account) ?? Infinity;

  isSecured = (account: string): boolean => Number.isFinite(this.accessEnded(account));

  /**
   * Whether the thief has a material. Material that was imported while the thief could call the APIs counts,
   * because the thief may have supplied it.
   */
  hasMaterial({ account, record }: KeyHistory, material: MaterialHistory): boolean {
    const { id, inHsm, sourceHsms, storagePeriods, backend } = material;
    const hsms = [...(inHsm ? [inHsm] : []), ...sourceHsms];
    if (hsms.some(({ clusterId }) => this.clusters.some((cluster) => cluster.id === clusterId))) return true;
    if (backend !== 'engine') return false;
    // Use the earlier of the two times, because a replica key's history begins after its material was
    // created.
    const created = record?.materials.find((each) => each.id === id)?.created ?? Infinity;
    const since = Math.min(created, storagePeriods[0]?.begin.time ?? Infinity);
    const isImported = material.lineage.some(({ event }) => event === 'imported');
    return since < (isImported ? this.accessEnded(account) : this.before);
  }

  /**
   * Whether the thief has a material, from this key or from any copy that the custody answers count
   * (../shared/related.ts). Returns false for a key that the viewer cannot see. The report for that key's
   * owner covers it.
   */
  async hasMaterialOf(key: KeyHistory | undefined, id: string): Promise<boolean> {
    const material = key?.materials.find((each) => each.id === id);
    if (key === undefined || material === undefined) return false;
    if (this.hasMaterial(key, material)) return true;
    const copies = await this.#findCopies({ ...key, materials: [material] });
    return copies.some((copy) =>
      copy.key.materials.some((each) => each.id === copy.material && this.hasMaterial(copy.key, each)),
    );
  }

  /**
   * Whether the thief may have the data key of a volume or snapshot, or a key for its connection. A copy
   * under the same KMS key keeps the data key, although it is wrapped under the newest material. So all disks
   * that share the data key (the "pool") count, including its former sources.
   */
  async hasDisk(rows: Rows, disks: Disks, disk: Disk): Promise<boolean> {
    const pool = [disk, ...disks.inPool(disk.pool)];
    if (pool.some(({ account, created }) => created < this.accessEnded(account))) return true;
    for (const each of [disk, ...disk.earlier.filter((source) => source.pool === disk.pool)]) {
      const { under, history } = await protectionOf(rows, disk, each);
      if (await this.hasMaterialOf(history, under.material)) return true;
    }
    return false;
  }
}

/** Returns a warning for every answer, for as long as the thief can call the APIs. */
export function theftWarnings(stolen: Stolen | undefined): readonly Warning[] {
  if (stolen === undefined || stolen.accounts.every(({ id }) => stolen.isSecured(id))) return [];
  return [{ kind: 'theft', reported: stolen.theft.reported }];
}

/**
 * Whether the stolen seal decrypts the files of the HSM cluster, because the cluster could unlock
 * automatically.
 */
function isUnlockedByStolenSeal(
  theft: Theft,
  { family, start, wasAutoUnlock, elsewhere }: ClusterRecord,
): boolean {
  const isUnderSeal = (start === 'automatic' || wasAutoUnlock === true) && elsewhere === undefined;
  const predatesRotation = theft.rotated === undefined || theft.families?.includes(family) === true;
  return (isUnderSeal && predatesRotation) || theft.openedFamilies?.includes(family) === true;
}
