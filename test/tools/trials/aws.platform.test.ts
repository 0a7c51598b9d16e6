/** `npm run try:aws`, with moto in the place of AWS. A proxy sees all that reaches the account. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { inRoot } from '../../../tools/bootstrap/project.mjs';
import { programEnvironment } from '../../support/environment.ts';
import { startMoto } from '../../support/moto.ts';
import { inVenv, requirePrograms } from '../../support/programs.ts';
import { runTool } from '../run-tool.ts';
import { startRecorder } from './recorder.ts';

await requirePrograms('moto', 'script');

const folder = mkdtempSync(join(tmpdir(), 'lockholm-trial-test-'));
const moto = await startMoto();
const recorder = await startRecorder(moto.endpoint);
after(async () => {
  recorder.stop();
  await moto.stop();
  rmSync(folder, { recursive: true });
});

const credentials = { accessKeyId: 'AKIAOWNER', secretAccessKey: 'planted-secret-key' };
const env = {
  ...programEnvironment,
  HOME: folder,
  TMPDIR: folder,
  AWS_CONFIG_FILE: join(folder, 'config'),
  AWS_ENDPOINT_URL: recorder.endpoint,
  // moto answers the calls that it lacks with an error that the SDK would retry.
  AWS_MAX_ATTEMPTS: '1',
};
const keys = `aws_access_key_id = AKIAOWNER\naws_secret_access_key = ${credentials.secretAccessKey}\n`;
writeFileSync(env.AWS_CONFIG_FILE, `[default]\n${keys}[profile company]\nregion = eu-west-1\n${keys}`);
await promisify(execFile)(inVenv('moto', 'python'), [inRoot('test/custody-aws/seed.py')], {
  env,
});
const direct = { endpoint: moto.endpoint, credentials, region: 'eu-west-1' };
const [s3, kms] = [new S3({ ...direct, forcePathStyle: true }), new KMS(direct)];
await s3.putObject({ Bucket: 'owned-bucket', Key: 'planted-name', Body: 'planted-content' });

const tryAws = (args: readonly string[], answer?: string, interruptAt?: string) => {
  recorder.calls.length = 0;
  return runTool('tools/trials/aws/main.ts', ['--profile', 'company', ...args], { env, answer, interruptAt });
};
const writes = () => recorder.calls.filter((call) => !/^(?:GET|HEAD|Get|List|Describe|Lookup)/.test(call));
const bucketNames = async () => (await s3.listBuckets()).Buckets?.map(({ Name }) => Name);
const keyStates = async () =>
  Array.fromAsync(
    (await kms.listKeys()).Keys ?? [],
    async ({ KeyId }) => (await kms.describeKey({ KeyId })).KeyMetadata?.KeyState,
  );

test('the run only reads settings, and its report names nothing of the account', async () => {
  const { code, stdout, stderr } = await tryAws(['--region', 'us-east-1']);
  assert.equal(code, 0, stdout + stderr);
  assert.ok(recorder.calls.includes('DescribeDBInstances'));
  assert.deepEqual(writes(), []);
  assert.ok(!recorder.calls.some((call) => call.includes('planted-name')));

  assert.match(stdout, /not AWS/);
  assert.match(stdout, /kms:DescribeKey/);
  assert.doesNotMatch(stdout, /\d{12}|arn:|planted|AKIA|company|shop|vendor|-bucket|us-east|127\.0|\/tmp/);

  const [kept = ''] = readdirSync(folder).filter((name) => name.startsWith('lockholm-aws-'));
  assert.equal(statSync(join(folder, kept)).mode & 0o077, 0);
  const texts = readdirSync(join(folder, kept)).map((name) => readFileSync(join(folder, kept, name), 'utf8'));
  assert.match(texts.join(), /owned-bucket/);
  assert.doesNotMatch(texts.join(), /planted-secret/);
});

test('without the word yes on a terminal, --create sends nothing', async () => {
  for (const answer of [undefined, 'y']) {
    const { code, stdout, stderr } = await tryAws(['--create'], answer);
    assert.equal(code, 1);
    assert.match(stdout + stderr, /USD/);
    assert.deepEqual(recorder.calls, ['GetCallerIdentity']);
  }
});

test('after a yes, a sample is migrated, opens here, and is removed', async () => {
  const buckets = await bucketNames();
  const { code, stdout } = await tryAws(['--create', '--region', 'eu-west-1'], 'yes');
  assert.equal(code, 0, stdout);
  assert.ok(writes().includes('Decrypt'));
  assert.deepEqual(await bucketNames(), buckets);
  assert.deepEqual(await keyStates(), ['PendingDeletion']);
});

test('Ctrl-C removes the sample too', async () => {
  const buckets = await bucketNames();
  const { code, stdout } = await tryAws(['--create', '--region', 'eu-west-1'], 'yes', 'Creating the bucket');
  assert.notEqual(code, 0, stdout);
  assert.ok(writes().includes('CreateKey'), stdout);
  assert.deepEqual(await bucketNames(), buckets);
  assert.deepEqual(new Set(await keyStates()), new Set(['PendingDeletion']));
});

test('if the sample fails halfway, what exists is removed, and what cannot be is named', async (t) => {
  const buckets = await bucketNames();
  recorder.refuse = (call) => ['Encrypt', 'ScheduleKeyDeletion'].includes(call);
  t.after(() => Object.assign(recorder, { refuse: () => false }));
  const { code, stdout } = await tryAws(['--create', '--region', 'eu-west-1'], 'yes');
  assert.equal(code, 1, stdout);
  assert.deepEqual(await bucketNames(), buckets);
  assert.match(stdout, /aws kms schedule-key-deletion --key-id arn:/);
});
