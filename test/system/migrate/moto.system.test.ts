/** The story of a migration, with moto in the place of AWS. moto checks no policies. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { lockholm } from '../../support/command-line.ts';
import { describeBucket } from '../../support/migration.ts';
import { startMoto } from '../../support/moto.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { createAccount, createHome, createLiveBuckets, LIVE_BUCKETS, MIGRATE, s3Of } from './sides.ts';
import { ACCOUNT, runStory } from './story.ts';

// Subjects: src/cli/commands/migrate src/server/services/kms/migration/
// Subjects: src/server/services/s3/model/migration/
await requirePrograms('moto', 'python-clients', 'sops');

const credentials = { accessKeyId: 'testing', secretAccessKey: 'testing' };

test('unchanged clients read an account that came from moto, after moto is gone', async (t) => {
  const moto = await startMoto();
  t.after(() => moto.stop());
  await runStory({ endpoint: moto.endpoint, credentials }, () => moto.stop());
});

test('random changes and deletions are mirrored, and the exports that init and serve print do not hide the source', async (t) => {
  const [moto, server] = await Promise.all([startMoto(), startServer()]);
  t.after(() => Promise.all([moto.stop(), server.stop()]));
  const source = { endpoint: moto.endpoint, credentials };
  const administrator = await createAccount(server, ACCOUNT);
  using home = createHome(source, administrator);
  const [old, here] = [s3Of(source), s3Of(administrator)];
  const object = { Bucket: 'papers', Key: 'my draft' };
  await old.createBucket({ Bucket: 'papers' });
  await old.putBucketVersioning({ Bucket: 'papers', VersioningConfiguration: { Status: 'Enabled' } });
  await old.putObject({ ...object, Body: 'x' });
  await old.deleteObject(object);
  const undeleted = { ...object, Key: 'undeleted' };
  await old.putObject({ ...undeleted, Body: 'x' });
  const { VersionId } = await old.deleteObject(undeleted);
  // The cutover compares the encryption of these objects too.
  for (const ServerSideEncryption of ['AES256', 'aws:kms'] as const)
    await old.putObject({ ...object, Key: ServerSideEncryption, Body: 'x', ServerSideEncryption });
  const change = await createLiveBuckets(old);
  const migrate = async (expected: number, env = {}, flags: readonly string[] = []) => {
    const { code, stdout, stderr } = await lockholm(
      [...MIGRATE.filter((word) => word !== '--json'), ...flags],
      { env: { ...home.env, ...env } },
    );
    assert.equal(code, expected, stdout + stderr);
    return stdout + stderr;
  };

  // moto lists the delete marker after the version that it hides.
  await migrate(0);
  await assert.rejects(here.headObject(object), { name: 'NotFound' });
  const { DeleteMarkers = [] } = await here.listObjectVersions({ Bucket: 'papers' });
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
  await migrate(0, env);

  // The exports of a trial server hide the source's endpoint too, without which its calls would go to AWS.
  writeFileSync(home.env.AWS_CONFIG_FILE, profile('new', server.endpoint));
  writeFileSync(join(home.folder, '.aws', 'config'), profile('old', moto.endpoint));
  await change();
  await migrate(0, { ...env, HTTPS_PROXY: 'http://127.0.0.1:1' }, ['--cutover', '--compare-details']);
  for (const bucket of LIVE_BUCKETS)
    assert.deepEqual(await describeBucket(here, bucket), await describeBucket(old, bucket));
});
