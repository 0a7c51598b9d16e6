/** The server's report and the report on AWS must agree about what the provider can read. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import type { HsmCluster } from '../../src/custody-report/sources/hsms/hsm-facts.ts';
import { OWN_MACHINE } from '../../src/custody-rules/names.ts';
import { recount } from '../../src/platform/database/recount.ts';
import { bucketTable, objectTable } from '../../src/s3/index.ts';
import { type Given, hsmKey, inClusters, reporterOf } from '../custody-report/collected.ts';
import { importing } from '../kms/importing.ts';
import { ACCOUNT, REGION as SERVER_REGION, startKms } from '../support/kms.ts';
import { rounds, seeded } from '../support/random.ts';
import { overwriteRow } from '../support/rows.ts';
import { keyArn, REGION, reportWith } from './support.ts';

const kms = await startKms();
after(() => kms.stop());
const { emptyKey, importInto } = importing(() => kms);
const { below, pick, bytes } = seeded('same level');

const origins = ['AWS_KMS', 'EXTERNAL', 'AWS_CLOUDHSM', 'EXTERNAL_KEY_STORE'] as const;
type Origin = (typeof origins)[number];

/** A volume or snapshot. Each but the first of a family is made from an earlier one of the other kind. */
interface Disk {
  readonly id: string;
  readonly source: string | undefined;
  readonly isAttached: boolean;
}

/** A bucket and two unrelated families of disks, all under one key. */
interface EncryptionSetup {
  readonly origin: Origin;
  readonly bucket: string;
  readonly families: readonly (readonly Disk[])[];
}

const isVolume = ({ id }: Disk) => id.startsWith('vol-');
const randomId = (prefix: string) => `${prefix}-${bytes(9).toString('hex').slice(1)}`;

function randomFamily(): readonly Disk[] {
  const family: Disk[] = [];
  for (let left = 1 + below(3); left > 0; left--) {
    const source = family.length > 0 ? pick(family) : undefined;
    const prefix = source && isVolume(source) ? 'snap' : 'vol';
    family.push({ id: randomId(prefix), source: source?.id, isAttached: prefix === 'vol' && below(2) === 0 });
  }
  return family;
}

/** The provider's HSMs stand for CloudHSM, and those on the tenant's machine for an external key store. */
const clusterAt = (host: string | undefined): HsmCluster => ({
  id: 'cluster-1',
  mode: 'manual',
  isOnOwnMachine: host !== undefined,
  members: [{ id: 'hsm-1', host, user: host && 'tenant', isUnlocked: true }],
  backups: [],
  open: undefined,
  extractable: false,
  store: { id: 'cks-1', isConnected: true, canConnect: true, passwordDiscarded: false, passwordSince: 0 },
});

async function createKey(origin: Origin): Promise<{ arn: string; given: Given }> {
  if (origin === 'AWS_KMS') return { arn: (await kms.call('CreateKey')).KeyMetadata.Arn, given: {} };
  if (origin === 'EXTERNAL') {
    const { KeyId, Arn } = await emptyKey();
    await importInto(KeyId, randomBytes(32));
    return { arn: Arn, given: {} };
  }
  const hsm = inClusters(clusterAt(origin === 'AWS_CLOUDHSM' ? undefined : OWN_MACHINE));
  return { arn: await hsmKey(kms), given: { hsm } };
}

async function levelsOnServer({
  origin,
  bucket,
  families,
}: EncryptionSetup): Promise<Record<string, string>> {
  const { arn, given } = await createKey(origin);
  const { CurrentKeyMaterialId: materialId = '' } = (await kms.call('DescribeKey', { KeyId: arn }))
    .KeyMetadata;
  const dataKey = { keyArn: arn, materialId };
  const created = kms.clock.time;
  const place = { account: ACCOUNT, region: SERVER_REGION, created };
  await overwriteRow(kms.rows, 'bucket', bucket, { ...place, key: '' });
  const object = { generation: '', modified: created, earlier: [], wrap: { by: 'kms', ...dataKey } };
  await overwriteRow(kms.rows, 'object', `${bucket}/a`, object);
  await recount({ ...kms, tables: { allTables: [bucketTable, objectTable] } });
  const attachment = { id: 'attachment', state: 'attached', time: created, grants: [], keyHolders: [] };
  for (const family of families)
    for (const disk of family)
      await overwriteRow(
        kms.rows,
        isVolume(disk) ? 'volume' : 'snapshot',
        `${ACCOUNT}/${SERVER_REGION}/${disk.id}`,
        {
          ...{ ...place, id: disk.id, pool: family[0]?.id, state: 'ready', earlier: [], tags: [], dataKey },
          ...(disk.isAttached && { attachment }),
        },
      );
  const reporter = reporterOf(kms, given);
  const levels = { [bucket]: (await reporter.ask('provider', `s3://${bucket}`)).level };
  for (const { id } of families.flat()) levels[id] = (await reporter.ask('provider', id)).level;
  return levels;
}

async function levelsOnAws({ origin, bucket, families }: EncryptionSetup): Promise<Record<string, string>> {
  const disks = families.flat();
  const underKey = { Encrypted: true, KmsKeyId: keyArn('k') };
  const byDefault = { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: keyArn('k') };
  const { resources } = await reportWith({
    'kms:ListKeys': { Keys: [{ KeyArn: keyArn('k') }] },
    'kms:DescribeKey': { KeyMetadata: { KeyManager: 'CUSTOMER', KeyState: 'Enabled', Origin: origin } },
    's3:ListBuckets': { Buckets: [{ Name: bucket, BucketRegion: REGION }] },
    's3:GetBucketEncryption': {
      ServerSideEncryptionConfiguration: { Rules: [{ ApplyServerSideEncryptionByDefault: byDefault }] },
    },
    'ec2:DescribeVolumes': {
      Volumes: disks.filter(isVolume).map(({ id, source, isAttached }) => ({
        ...{ VolumeId: id, SnapshotId: source ?? '', State: isAttached ? 'in-use' : 'available' },
        ...underKey,
      })),
    },
    'ec2:DescribeSnapshots': {
      Snapshots: disks
        .filter((disk) => !isVolume(disk))
        .map(({ id, source }) => ({ SnapshotId: id, VolumeId: source, ...underKey })),
    },
    'rds:DescribeDBInstances': { DBInstances: [] },
    'logs:DescribeLogGroups': { logGroups: [] },
  });
  return Object.fromEntries(resources.map(({ name, possible }) => [name, possible]));
}

test('the same arrangement gets the same level from the server and from the report on AWS', async () => {
  const seen = new Set<string>();
  for (let round = 0; round < rounds(9); round++) {
    // Only an external key can make a difference, so it gets most rounds.
    const origin = origins[round % 9] ?? 'EXTERNAL_KEY_STORE';
    const arrangement = { origin, bucket: randomId('bucket'), families: [randomFamily(), randomFamily()] };
    const expected = await levelsOnServer(arrangement);
    assert.deepEqual(await levelsOnAws(arrangement), expected, JSON.stringify(arrangement));
    if (origin === 'EXTERNAL_KEY_STORE')
      for (const [name, level] of Object.entries(expected)) seen.add(`${name.split('-')[0]} ${level}`);
  }
  assert.deepEqual(
    seen,
    new Set([
      'bucket until-revoked',
      'vol until-revoked',
      'vol permanently',
      'snap until-revoked',
      'snap permanently',
    ]),
  );
});
