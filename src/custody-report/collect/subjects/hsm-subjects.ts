/**
 * Looks up the HSM "subjects" of a custody question ("who can read this?") by name. A subject is either a
 * whole cluster, which stands for all keys that never left it, or a single key that was exported or imported.
 * A "family" is a cluster with all clusters that descend from it through backups.
 */

import { type ClusterRecord, clusterIdIn, clusterTable } from '@lockholm/cloudhsm';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import { type ExportedKey, exportedKeysOf } from '@lockholm/kms';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { FoundSubject } from '../shared/found-subject.ts';
import { clusterKeysHistory, hsmKeyHistory, hsmKeySubject } from '../shared/key-history.ts';

/**
 * Looks up a cluster id, a cluster ARN or `CLUSTER/0xHANDLE`. Returns undefined for a name of any other form.
 * Rejects with SubjectError if the subject does not exist.
 */
export async function findInHsms(rows: Rows, text: string): Promise<FoundSubject | undefined> {
  const whole = clusterIdIn(text);
  if (whole !== undefined) return findCluster(rows, whole);
  const cluster = clusterIdIn(text.split('/')[0] ?? '');
  return cluster === undefined ? undefined : findHsmKey(rows, cluster, text);
}

/** Looks up a cluster. Deleted clusters are found too, because their backups may remain. */
async function findCluster(rows: Rows, id: string): Promise<FoundSubject> {
  const cluster = await clusterOf(rows, id);
  if (cluster === undefined) throw new SubjectError(`there is no HSM cluster ${id}`);
  if (!hadUsers(cluster))
    throw new SubjectError(`HSM cluster ${id} was never activated: nobody can have made a key in it`);
  const key = clusterKeysHistory(cluster);
  const about = { name: id, account: cluster.account, subject: { key: key.nameInFacts }, keys: [key] };
  return { kind: 'hsm-cluster', aliases: [], under: [], cluster, ...about };
}

/** Finds an exported or imported key. The server has no record of a cluster's other keys. */
async function findHsmKey(rows: Rows, id: string, text: string): Promise<FoundSubject> {
  const cluster = await clusterOf(rows, id);
  const all = cluster === undefined ? [] : await transferredKeys(rows, cluster);
  const transferredKey = all.find((each) => hsmKeySubject(id, each) === text);
  if (cluster === undefined || transferredKey === undefined)
    throw new SubjectError(
      `no key ${text} is on record as having left its HSMs, or come into them: the others are evaluated together, as ${id}. A key with the same origin id as one that the report of ${id} lists is a copy, and shares its verdict`,
    );
  return foundKey(cluster, transferredKey);
}

function foundKey(cluster: ClusterRecord, exportedKey: ExportedKey): FoundSubject {
  const key = hsmKeyHistory(cluster, exportedKey);
  const about = {
    name: key.nameInFacts,
    account: key.account,
    subject: { key: key.nameInFacts },
    keys: [key],
  };
  return { kind: 'hsm-key', aliases: [], under: [], cluster, ...about };
}

/** Returns the keys that any cluster of the same family exported or imported, without duplicates. */
export async function transferredKeys(
  rows: Rows,
  { account, family }: ClusterRecord,
): Promise<readonly ExportedKey[]> {
  const related = new Set<string>();
  for await (const { value } of scanAll(rows, clusterTable, `${account}/`))
    if (value.family === family) related.add(value.id);
  const all = (await exportedKeysOf(rows, account)).filter(({ clusterId }) => related.has(clusterId));
  return [...new Map(all.map((transferredKey) => [transferredKey.lineage, transferredKey])).values()];
}

/** Returns the keys of a cluster that are evaluated separately. */
export async function transferredKeySubjects(
  rows: Rows,
  { kind, cluster }: FoundSubject,
): Promise<readonly FoundSubject[]> {
  if (kind !== 'hsm-cluster' || cluster === undefined) return [];
  return (await transferredKeys(rows, cluster)).map((each) => foundKey(cluster, each));
}

async function clusterOf(rows: Rows, id: string): Promise<ClusterRecord | undefined> {
  for await (const { value } of scanAll(rows, clusterTable, '')) if (value.id === id) return value;
  return undefined;
}

/** Whether the cluster was ever activated, so that it may have keys. */
const hadUsers = ({ state, nextBackup }: ClusterRecord): boolean =>
  state === 'ACTIVE' || nextBackup !== undefined;
