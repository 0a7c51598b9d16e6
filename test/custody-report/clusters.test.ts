/** Tests the facts of the custody report about clusters, their backups and key stores. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type AccountRegion, assertDefined, parseRegion } from '../../src/base/ids.ts';
import type { CloudHsm } from '../../src/cloudhsm/dependencies.ts';
import { recordLastExports } from '../../src/cloudhsm/lifecycle/exports.ts';
import { type BackupContent, backupRowId, newBackup } from '../../src/cloudhsm/model/backup.ts';
import { type ClusterRecord, clusterRowId, clusterTable } from '../../src/cloudhsm/model/cluster.ts';
import { hsmCosts } from '../../src/custody-report/evaluate/model/cost.ts';
import type { ClusterParts } from '../../src/custody-report/sources/hsms/cluster-parts.ts';
import { Clusters } from '../../src/custody-report/sources/hsms/clusters.ts';
import {
  type Credential,
  type KeyStoreRecord,
  keyStoreRowId,
} from '../../src/kms/model/cloudhsm-key-store.ts';
import type { TableName } from '../../src/platform/database/contract.ts';
import type { RowsChange } from '../../src/platform/database/rows-contract.ts';
import { alone, both, needs } from '../custody-rules/verdicts.ts';
import { ACCOUNT, startKms, type TestKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { machine, reporterOf } from './collected.ts';
import { reportedCells } from './running.ts';

const place: AccountRegion = { account: ACCOUNT, region: assertDefined(parseRegion('us-east-1'), 'Region') };
const cluster: ClusterRecord = {
  ...place,
  id: 'cluster-1',
  state: 'ACTIVE',
  created: 0,
  hsmType: 'hsm2m.medium',
  mode: 'NON_FIPS',
  start: 'manual',
  subnets: {},
  retentionDays: 90,
  family: 'cluster-1',
  initialization: { clusterCertificate: '', trustAnchor: '' },
  tags: [],
  hsms: [],
};
const content = { size: 1, sha256: '', keys: 1, changes: {} };
const receipt = { since: 1, receipt: '', time: 2 };

let kms: TestKms;
before(async () => {
  kms = await startKms();
});
after(() => kms.stop());

const put = (table: TableName, id: string, value: object) => overwriteRow(kms.rows, table, id, value);

const clustersNow = (parts: Partial<ClusterParts> = {}) =>
  new Clusters({
    serverBackups: async () => [],
    otherMachine: undefined,
    isOtherHere: () => false,
    rows: kms.rows,
    now: () => 10,
    stateOf: () => 'locked',
    isAutoUnlock: () => false,
    recordExports: async () => true,
    machine: async () => machine,
    copied: async () => new Set(),
    ...parts,
  });

const material = {
  ...place,
  lineage: 'l',
  clusterId: 'cluster-1',
  storeId: 'cks-1',
  made: 1,
  erased: undefined,
};
const held = async () => (await clustersNow().clustersWithMaterial(material))?.[0] ?? assert.fail();

test('a backup made in automatic unlock mode stays under the seal after the mode changes', async () => {
  await put('hsm-cluster', clusterRowId(place, cluster.id), cluster);
  const opened = async (made: BackupContent | undefined) => {
    const { content: _, ...backup } = { ...newBackup(cluster, 'backup-1', 2), content: undefined };
    await put('hsm-backup', backupRowId(place, 'backup-1'), { ...backup, ...(made && { content: made }) });
    return (await held()).backups.map(({ sealOpens }) => sealOpens);
  };
  assert.deepEqual(await opened({ ...content, hostOpens: true }), [true]);
  assert.deepEqual(await opened({ ...content, hostOpens: false }), [false]);
  assert.deepEqual(await opened(undefined), [false], 'it is being made');
});

test('a deleted cluster backup still counts if a server backup has a copy', async () => {
  const made = { ...newBackup(cluster, 'backup-1', 2), state: 'DELETED' } as const;
  await put('hsm-backup', backupRowId(place, 'backup-1'), made);
  const left = async (...copies: readonly string[]) => {
    const found = await clustersNow({ copied: async () => new Set(copies) }).clustersWithMaterial(material);
    return found?.flatMap(({ backups }) => backups.map(({ id }) => id));
  };
  assert.deepEqual([await left(), await left('backup-1')], [[], ['backup-1']]);
});

test('a password counts as discarded only if every HSM was notified', async () => {
  await put('hsm-backup', backupRowId(place, 'backup-1'), newBackup(cluster, 'backup-1', 2));
  const discarded = async (credential: Credential) => {
    const store: KeyStoreRecord = {
      ...place,
      id: 'cks-1',
      name: 's',
      type: 'AWS_CLOUDHSM',
      created: 0,
      clusterId: 'cluster-1',
      clusterCertificate: '',
      trustAnchor: '',
      state: 'DISCONNECTED',
      attempt: 'a',
      credential,
    };
    await put('key-store', keyStoreRowId(place, 'cks-1'), store);
    return (await held()).store?.passwordDiscarded;
  };
  assert.equal(await discarded({ ...receipt, state: 'discarded', notReached: [] }), true);
  assert.equal(await discarded({ ...receipt, state: 'discarded', notReached: ['hsm-b'] }), false);
  assert.equal(await discarded({ ...receipt, state: 'unheard', notReached: ['hsm-b'] }), false);
  assert.equal(await discarded({ since: 1, state: 'destroyed' }), false);
});

test('the report counts the cost of an HSM in any state until it is deleted', async () => {
  const hsm = { id: 'hsm-1', zone: '', eniId: '', address: '', beginning: 'first', created: 0 } as const;
  await put('hsm-cluster', clusterRowId(place, cluster.id), {
    ...cluster,
    hsms: [{ ...hsm, state: 'ACTIVE' }],
  });
  const [, ahead] = hsmCosts(await clustersNow().hours(place));
  assert.match(ahead?.what ?? '', /existing HSMs, including locked ones/);
  assert.match(ahead?.how ?? '', /^1 HSM, /);
});

test('a restored cluster has unknown exports if the source HSMs were removed before reporting theirs', async () => {
  const hsm = { id: 'hsm-1', zone: '', eniId: '', address: '', beginning: 'first', created: 0 } as const;
  const hsms = [{ ...hsm, state: 'ACTIVE' }] as const;
  const restored = { ...cluster, id: 'cluster-2', created: 5, hsms: [{ ...hsms[0], id: 'hsm-2' }] };
  await put('hsm-cluster', clusterRowId(place, cluster.id), { ...cluster, hsms });
  await put('hsm-cluster', clusterRowId(place, restored.id), restored);
  const recordExports = async ({ id }: ClusterRecord) => id === restored.id;
  const silent = await clustersNow({ recordExports }).askExports(false);
  assert.deepEqual(silent.get(restored.id), [cluster.id], 'it can still be asked');
  const name = {
    ...place,
    lineage: undefined,
    clusterId: restored.id,
    storeId: undefined,
    made: 5,
    erased: undefined,
  };
  const unheard = async () =>
    (await clustersNow().clustersWithMaterial(name))?.map((each) => each.mayHaveUnknownExports);
  assert.deepEqual(await unheard(), [false]);

  const stored = (await kms.rows.get(clusterTable, clusterRowId(place, cluster.id))) ?? assert.fail();
  const host = { state: () => 'locked', status: () => ({}) };
  const events = { commit: (change: RowsChange) => kms.rows.commit(change) };
  const clusters = { get: async () => stored };
  await recordLastExports(stored, 'hsm-1', { host, events, clusters } as unknown as CloudHsm);
  assert.deepEqual(await unheard(), [true]);
});

test('the keys of a restored cluster also count as held by the source cluster', async () => {
  const hsm = { id: 'hsm-5', zone: '', eniId: '', address: '', beginning: 'first', created: 0 } as const;
  const first = { ...cluster, id: 'cluster-first222222', hsms: [{ ...hsm, state: 'ACTIVE' }] } as const;
  const source = { ...first, family: first.id, start: 'automatic' } as const;
  const restored = { ...source, id: 'cluster-second22222', created: 5, start: 'manual' } as const;
  await put('hsm-cluster', clusterRowId(place, source.id), source);
  await put('hsm-cluster', clusterRowId(place, restored.id), {
    ...restored,
    hsms: [{ ...restored.hsms[0], id: 'hsm-6' }],
  });
  const thief = async () => {
    const [found] = (await reporterOf(kms, { hsm: clustersNow() }).about(restored.id)).subjects;
    return reportedCells(found, ['attacker-with-disk']);
  };
  assert.deepEqual(await thief(), [both(alone)], 'the seal opens the first');
  await put('hsm-cluster', clusterRowId(place, source.id), { ...source, start: 'manual' });
  assert.deepEqual(await thief(), [both(needs('tenant'))]);
});

test('a device keeps a key after its cluster is deleted, and no backup has it once it is erased', async () => {
  const gone = {
    ...cluster,
    id: 'cluster-d',
    family: 'cluster-d',
    device: 'safe',
    state: 'DELETED',
    deleted: 5,
  } as const;
  await put('hsm-cluster', clusterRowId(place, gone.id), gone);
  const facts = async (erased?: number) => {
    const [found] =
      (await clustersNow().clustersWithMaterial({ ...material, clusterId: gone.id, erased })) ?? [];
    return [found?.device?.isErased, found?.backups.length, found?.open?.to];
  };
  assert.deepEqual(await facts(), [false, 0, undefined]);
  await put('hsm-backup', backupRowId(place, 'backup-d'), { ...newBackup(gone, 'backup-d', 2), content });
  assert.deepEqual(await facts(3), [true, 0, 3]);
});

async function hasUnknownExports(change: object, isComplete: boolean) {
  const id = 'cluster-limited';
  await put('hsm-cluster', clusterRowId(place, id), {
    ...cluster,
    id,
    family: id,
    hsms: [{ id: 'hsm-9' }],
    ...change,
  });
  const clusters = clustersNow({ recordExports: async () => isComplete });
  const found = await clusters.clustersWithMaterial({ ...material, clusterId: id, storeId: undefined });
  return found?.[0]?.mayHaveUnknownExports;
}

test('if a limit interrupted the reading of exports, they are unknown until they can be read in full', async () => {
  assert.equal(await hasUnknownExports({}, false), false);
  assert.equal(await hasUnknownExports({ wasCutShort: true }, false), true);
  assert.equal(await hasUnknownExports({ wasCutShort: true }, true), false);
});

test('exports stay unknown when the cluster has neither HSMs nor backups', async () => {
  assert.equal(await hasUnknownExports({ unheard: true, state: 'DELETED', hsms: [] }, true), true);
});
