/**
 * The worked cases of docs/audit/custody-report.md again, out of a running system: those whose parts exist.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { copyFile, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import {
  CreateKeyCommand,
  DecryptCommand,
  DeleteImportedKeyMaterialCommand,
  EncryptCommand,
  GetParametersForImportCommand,
  ImportKeyMaterialCommand,
  KMSClient,
} from '@aws-sdk/client-kms';
import {
  CreateBucketCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { canonicalContext } from '../../src/base/aws/encryption-context.ts';
import { SeizedFolder } from '../../tools/tour/order/seized-folder.ts';
import { alone, both, needs, onlyThrough } from '../custody-rules/verdicts.ts';
import { lockholm } from '../support/command-line.ts';
import { waitFor } from '../support/polling.ts';
import { allowOnDemandBackups } from '../support/server.ts';
import { oaep } from '../support/wrapping.ts';
import { assertAlone, type RunningServer, reportedCells, startRunning } from './running.ts';

allowOnDemandBackups();

let server: RunningServer;
before(async () => {
  server = await startRunning();
});
after(() => server.stop());

const actors = ['staff', 'service-account', 'operator-as-one', 'attacker-with-disk', 'attacker-with-backup'];
const ofGeneratedKey = [
  { material: onlyThrough('operator'), use: alone },
  both(alone),
  both(alone),
  both(alone),
  both(needs('seal holder')),
];
/** The report assumes that only the importer has the original. */
const ofImportedKey = [
  { material: onlyThrough('operator', 'tenant'), use: alone },
  ...ofGeneratedKey.slice(1),
];
/** The service account, and with it the operator, could copy imported material while the server had it. */
const afterDeletion = actors.map((actor) =>
  both(['service-account', 'operator-as-one'].includes(actor) ? 'not known' : onlyThrough('tenant')),
);

const s3Client = (): S3Client =>
  new S3Client({
    endpoint: server.endpoint,
    region: 'us-east-1',
    credentials: server.kms.config.credentials,
    forcePathStyle: true,
  });

let backups = 0;
/** Resolves with its id. */
async function backup(): Promise<string> {
  const path = join(server.folder, `backup-${++backups}`);
  const { stdout, stderr } = await server.command('backup', 'create', path, '--json');
  const { BackupId } = JSON.parse(stdout || '{}');
  assert.ok(BackupId, stderr);
  return BackupId;
}
const drop = async (id: string) => {
  const { code, stderr } = await server.command('backup', 'delete', id, '--yes');
  assert.equal(code, 0, stderr);
};

async function imported(): Promise<string> {
  const { KeyMetadata } = await server.kms.send(new CreateKeyCommand({ Origin: 'EXTERNAL' }));
  const KeyId = KeyMetadata?.Arn ?? '';
  const parameters = await server.kms.send(
    new GetParametersForImportCommand({
      KeyId,
      WrappingAlgorithm: 'RSAES_OAEP_SHA_256',
      WrappingKeySpec: 'RSA_2048',
    }),
  );
  const { PublicKey = new Uint8Array(), ImportToken } = parameters;
  const EncryptedKeyMaterial = oaep()(PublicKey, randomBytes(32));
  const ExpirationModel = 'KEY_MATERIAL_DOES_NOT_EXPIRE';
  await server.kms.send(
    new ImportKeyMaterialCommand({ KeyId, ImportToken, EncryptedKeyMaterial, ExpirationModel }),
  );
  return KeyId;
}

test('the operator and a thief of the disk can read a customer managed key alone', async () => {
  const { KeyMetadata } = await server.kms.send(new CreateKeyCommand({}));
  const id = await backup();
  assert.deepEqual(await server.cells(KeyMetadata?.KeyId ?? '', actors), ofGeneratedKey);
  await drop(id);
  // Without a backup its thief has nothing.
  const [last] = (await server.cells(KeyMetadata?.KeyId ?? '', actors)).slice(-1);
  assert.equal(last?.material, onlyThrough('operator'));
});

test('objects under SSE-S3 and SSE-KMS, and their bucket, have the same readers as a KMS key', async () => {
  const s3 = s3Client();
  await s3.send(new CreateBucketCommand({ Bucket: 'cases' }));
  await s3.send(new PutObjectCommand({ Bucket: 'cases', Key: 'a/b', Body: 'x' }));
  await s3.send(
    new PutObjectCommand({ Bucket: 'cases', Key: 'c', Body: 'x', ServerSideEncryption: 'aws:kms' }),
  );
  s3.destroy();
  const id = await backup();
  for (const subject of ['s3://cases/a/b', 's3://cases/c', 's3://cases', 'cases', 'alias/aws/s3'])
    assert.deepEqual(await server.cells(subject, actors), ofGeneratedKey, subject);
  const [bucket] = (await server.report('cases')).subjects;
  assert.deepEqual(
    bucket?.lineage.map(({ objects }) => objects),
    [1, 1],
  );
  await drop(id);
});

test('a bucket key cached by the API process counts as use of the S3 root', async () => {
  const s3 = s3Client();
  const isLive = async () => {
    const [root] = (await server.report('sse-s3:000000000000')).subjects;
    return root?.facts.some((fact) => fact.fact === 'live' && fact.process === 'api-process');
  };
  assert.equal(await isLive(), true);
  for (const Key of ['a/b', 'c']) await s3.send(new DeleteObjectCommand({ Bucket: 'cases', Key }));
  await s3.send(new DeleteBucketCommand({ Bucket: 'cases' }));
  s3.destroy();
  assert.equal(await isLive(), false);
});

test('an object is evaluated by all its versions', async () => {
  const s3 = s3Client();
  const Bucket = 'versions';
  await s3.send(new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
  await s3.send(new PutObjectCommand({ Bucket, Key: 'a', Body: 'x' }));
  await s3.send(new PutObjectCommand({ Bucket, Key: 'a', Body: 'x', ServerSideEncryption: 'aws:kms' }));
  s3.destroy();
  const [object] = (await server.report('s3://versions/a')).subjects;
  assert.deepEqual(
    object?.lineage.map(({ objects }) => objects),
    [1, 1],
  );
});

test('imported material is also held by its importer, and outlives its deletion in a backup', async () => {
  const KeyId = await imported();
  const id = await backup();
  assert.deepEqual(await server.cells(KeyId, actors), ofImportedKey);
  await server.kms.send(new DeleteImportedKeyMaterialCommand({ KeyId }));
  const [found] = (await server.report(KeyId)).subjects;
  assert.deepEqual(found?.lineage[0]?.inBackups, [id]);
  assert.equal(found?.lineage[0]?.outlivedByBackup, true);
  await drop(id);
  // The import scheduled an erasure. Until that job has run, the report counts no material as destroyed.
  await waitFor('the material to count as destroyed', async () =>
    isDeepStrictEqual(await server.cells(KeyId, actors), afterDeletion),
  );
});

test('real attempts by each actor obtain no more than the report states', async () => {
  const { KeyMetadata } = await server.kms.send(new CreateKeyCommand({}));
  const KeyId = KeyMetadata?.Arn ?? '';
  const Plaintext = Buffer.from('the payroll');
  const { CiphertextBlob = new Uint8Array() } = await server.kms.send(
    new EncryptCommand({ KeyId, Plaintext }),
  );
  const id = await backup();

  // An attacker who has the folder needs no server. The service account and a thief of the disk have it.
  const read = async (data: string, name: string) =>
    (await SeizedFolder.take(data, join(server.folder, name))).decrypt(
      Buffer.from(CiphertextBlob),
      canonicalContext({}),
    );
  assert.deepEqual((await read(server.data, 'taken'))?.plaintext, Plaintext);
  // So has the thief of a backup, once the holder of the seal helps.
  const restored = join(server.folder, 'restored');
  const outcome = await lockholm([
    'backup',
    'restore',
    join(server.folder, `backup-${backups}`),
    '--seal',
    join(server.data, 'seal'),
    '--data',
    restored,
  ]);
  assert.equal(outcome.code, 0, outcome.stderr);
  await assert.rejects(read(restored, 'without-seal'), /seal/);
  await copyFile(join(server.data, 'seal'), join(restored, 'seal'));
  assert.deepEqual((await read(restored, 'with-seal'))?.plaintext, Plaintext);

  // Staff has no access key of the account, and makes one.
  const [, used = ''] =
    /aws_access_key_id = (\w+)/.exec(await readFile(server.credentialsFile, 'utf8')) ?? [];
  assert.equal((await server.command('account', 'access-key', 'deactivate', used)).code, 0);
  const [found] = (await server.report(KeyId)).subjects;
  const made = await server.command('account', 'create-access-key', '000000000000', '--json');
  const { AccessKey } = JSON.parse(made.stdout || '{}');
  const staff = new KMSClient({
    endpoint: server.endpoint,
    region: 'us-east-1',
    credentials: { accessKeyId: AccessKey?.AccessKeyId, secretAccessKey: AccessKey?.SecretAccessKey },
  });
  const { Plaintext: got = [] } = await staff.send(new DecryptCommand({ CiphertextBlob }));
  staff.destroy();
  assert.deepEqual(Buffer.from(got), Plaintext);
  assert.equal((await server.command('account', 'access-key', 'activate', used)).code, 0);

  assertAlone(found, 'M', 'service-account', 'operator-as-one', 'attacker-with-disk');
  assertAlone(found, 'U', 'staff');
  assert.equal(reportedCells(found, ['attacker-with-backup'])[0]?.material, 'K');
  await drop(id);
});

test('a key without material is listed as omitted', async () => {
  const { KeyMetadata } = await server.kms.send(new CreateKeyCommand({ Origin: 'EXTERNAL' }));
  const { omitted } = await server.report();
  assert.deepEqual(
    omitted.map(({ name, empty }) => [name, empty]),
    [[KeyMetadata?.Arn, true]],
  );
});
