/** The source of a backup, and the record of who can open it. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { CloudHsm } from '../../src/cloudhsm/dependencies.ts';
import { makeBackup } from '../../src/cloudhsm/lifecycle/backup-jobs.ts';
import { type BackupRecord, newBackup } from '../../src/cloudhsm/model/backup.ts';
import type { ClusterRecord, HsmRecord } from '../../src/cloudhsm/model/cluster.ts';
import { KeyList } from '../../src/keys/hsm/protocol/key-list.ts';
import { modes } from '../../src/keys/hsm/protocol/values.ts';
import { BackupFiles } from '../../src/keys/hsm-host/backup-files.ts';
import { PLACE } from '../support/cloudhsm-parts.ts';
import { ADMIN, TestCluster } from '../support/hsm-cluster.ts';
import type { HostedHsm } from '../support/hsm-host.ts';

const hsms = ['hsm-a', 'hsm-b', 'hsm-c'].map(
  (id): HsmRecord => ({
    id,
    zone: 'us-east-1a',
    eniId: `eni-${id}`,
    address: '127.96.1.1',
    state: 'ACTIVE',
    beginning: 'join',
    created: 0,
  }),
);
const cluster: ClusterRecord = {
  ...PLACE,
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
  hsms,
};

/** Returns the HSM that made the backup, and its record, if only `serving` are active. */
async function backUp(serving: readonly string[], leaving?: string) {
  const value = newBackup(cluster, 'backup-1', 0);
  const asked: string[] = [];
  const kept: BackupRecord[] = [];
  const parts = {
    clock: { now: () => 0 },
    backups: { get: async () => ({ version: 1, value }) },
    clusters: { get: async () => ({ version: 1, value: cluster }) },
    host: {
      state: (id: string) => (serving.includes(id) ? 'active' : 'locked'),
      status: (hsmId: string) => ({ hsmId, changes: 7 }),
      call: async (name: 'backupWithKeys' | 'describe', { hsmId }: { hsmId: string }) => {
        if (name === 'describe') return { changes: 8 };
        asked.push(hsmId);
        return { size: 1, sha256: Buffer.of(1), keys: 0, hostOpens: true, handles: Buffer.alloc(0) };
      },
    },
    lists: { add: async () => undefined },
    images: { newestOf: () => undefined },
    reverts: { find: async () => ({ reverted: new Map(), isSuspected: false }) },
    events: {
      commit: async ({ put = [] }: { put?: readonly { value: BackupRecord }[] }) =>
        void kept.push(...put.map((row) => row.value)),
    },
  };
  await makeBackup({ ...PLACE, backupId: 'backup-1' }, parts as unknown as CloudHsm, leaving);
  return { asked, content: kept[0]?.content };
}

test('the last backup of an active HSM is made from that HSM', async () => {
  assert.deepEqual((await backUp(['hsm-a', 'hsm-b', 'hsm-c'], 'hsm-b')).asked, ['hsm-b']);
  assert.deepEqual((await backUp(['hsm-a', 'hsm-c'], 'hsm-b')).asked, ['hsm-a']);
  assert.deepEqual((await backUp(['hsm-c'])).asked, ['hsm-c']);
});

test('the row says whether the seal opens the backup, and how many changes it has', async () => {
  const { content } = await backUp(['hsm-a']);
  const changes = { 'hsm-a': 8, 'hsm-b': 7, 'hsm-c': 7 };
  const keyList = KeyList.of([]).id;
  assert.deepEqual(content, {
    size: 1,
    sha256: '01',
    keys: 0,
    hostOpens: true,
    keyList,
    changes,
    completed: 0,
  });
});

const real = new TestCluster();
let hsm: HostedHsm;
before(async () => {
  hsm = await real.active();
});
after(() => real.remove());

test('whether the host can open a backup depends on the mode at that time', async () => {
  const files = new BackupFiles(real.folder);
  const made = async (mode?: (typeof modes)[number]) => {
    if (mode !== undefined) {
      const admin = await real.login(hsm, ADMIN);
      await admin.call('setMode', { mode: modes.indexOf(mode) });
      admin.close();
    }
    return (await files.make(hsm.asked, 'backup-1')).hostOpens;
  };
  assert.deepEqual([await made(), await made('automatic'), await made('manual')], [false, true, false]);
});

test('concurrent backups of one HSM are all made', async () => {
  const files = new BackupFiles(real.folder);
  const made = await Promise.all(['backup-2', 'backup-3', 'backup-4'].map((id) => files.make(hsm.asked, id)));
  assert.equal(new Set(made.map((each) => each.sha256.toString('hex'))).size, 3);
});
