/** The migration guide, with moto in the place of AWS. moto checks no policies. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { lockholm } from '../../support/command-line.ts';
import { describeBucket } from '../../support/migration.ts';
import { startMoto } from '../../support/moto.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import {
  ACCOUNT,
  copyArguments,
  createAccount,
  createEmptyBuckets,
  createHome,
  createLiveBuckets,
  LIVE_BUCKETS,
  s3Of,
} from './sides.ts';
import { runStory } from './story.ts';

// Subjects: src/cli/commands/migrate src/kms/model/migration/
// Subjects: src/s3/model/migration/
await requirePrograms('moto', 'python-clients', 'sops', 'rclone');

const credentials = { accessKeyId: 'testing', secretAccessKey: 'testing' };

test('the guide prints its samples, and unchanged clients read all their data after moto is gone', async (t) => {
  const moto = await startMoto();
  t.after(() => moto.stop());
  await runStory({ ...moto, credentials, name: 'aws' }, { comparesOutput: true });
});

test('random changes and deletions are copied, and the exports that init and serve print do not hide the source', async (t) => {
  const [moto, server] = await Promise.all([startMoto(), startServer()]);
  t.after(() => Promise.all([moto.stop(), server.stop()]));
  const source = { endpoint: moto.endpoint, credentials };
  const administrator = await createAccount(server, ACCOUNT);
  using home = createHome(source, administrator);
  const [old, here] = [s3Of(source), s3Of(administrator)];
  const change = await createLiveBuckets(old);
  await createEmptyBuckets(here);
  const object = { Bucket: 'live-versioned', Key: 'my draft' };
  await old.putObject({ ...object, Body: 'x' });
  await old.deleteObject(object);
  const undeleted = { ...object, Key: 'undeleted' };
  await old.putObject({ ...undeleted, Body: 'x' });
  const { VersionId } = await old.deleteObject(undeleted);
  const migrate = async (expected: number, env = {}, bucket = object.Bucket) => {
    const { code, stdout, stderr } = await lockholm(copyArguments(bucket), { env: { ...home.env, ...env } });
    assert.equal(code, expected, stdout + stderr);
    return stdout + stderr;
  };

  // moto lists the delete marker after the version that it hides.
  await migrate(0);
  await assert.rejects(here.headObject(object), { name: 'NotFound' });
  const { DeleteMarkers = [] } = await here.listObjectVersions({ Bucket: object.Bucket, Prefix: object.Key });
  await here.deleteObject({ ...object, VersionId: DeleteMarkers[0]?.VersionId });
  await old.deleteObject({ ...undeleted, VersionId });
  await change();
  await migrate(0);
  await assert.rejects(here.headObject(object), { name: 'NotFound' });
  await here.headObject(undeleted);

  const section = (name: string, { accessKeyId, secretAccessKey } = credentials) =>
    `[${name}]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}\n`;
  const profile = (name: string, url: string) =>
    `[profile ${name}]\nregion = us-east-1\nendpoint_url = ${url}\n`;
  const env = {
    AWS_SHARED_CREDENTIALS_FILE: join(home.folder, 'recovery'),
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  writeFileSync(home.env.AWS_CONFIG_FILE, profile('old', moto.endpoint) + profile('new', server.endpoint));
  writeFileSync(env.AWS_SHARED_CREDENTIALS_FILE, section('new', administrator.credentials));
  assert.match(await migrate(1, env), /profile old has no credentials in .*recovery/);
  mkdirSync(join(home.folder, '.aws'));
  writeFileSync(join(home.folder, '.aws', 'credentials'), section('old'));
  await change();
  await migrate(0, env, 'live-plain');

  // The exports of a trial server hide the source's endpoint too, without which its calls would go to AWS.
  writeFileSync(home.env.AWS_CONFIG_FILE, profile('new', server.endpoint));
  writeFileSync(join(home.folder, '.aws', 'config'), profile('old', moto.endpoint));
  await change();
  for (const bucket of LIVE_BUCKETS) {
    await migrate(0, { ...env, HTTPS_PROXY: 'http://127.0.0.1:1' }, bucket);
    assert.deepEqual(await describeBucket(here, bucket), await describeBucket(old, bucket));
  }
});
