/** One Lockholm stores objects under a key that a second one holds, and serves through its XKS proxy. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { DisableKeyCommand, EnableKeyCommand, RotateKeyOnDemandCommand } from '@aws-sdk/client-kms';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { commandOnly, type RunningServer, startRunning } from '../../custody-report/running.ts';
import { lockholm } from '../../support/command-line.ts';
import { freeAddress } from '../../support/free-address.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { certificateFor } from '../../support/xks-proxy.ts';

test('objects are readable only while the second server’s key is enabled', async () => {
  await using closing = new AsyncDisposableStack();
  const folder = closing.adopt(await temporaryFolder(), ({ remove }) => remove()).path;
  const path = (name: string): string => join(folder, name);
  const start = async (...args: readonly string[]) =>
    closing.adopt(await startRunning(commandOnly, () => args), (server) => server.stop());
  async function run({ data }: RunningServer, command: string) {
    const args = [...command.split(' '), '--json', '--data', data];
    const { code, stdout, stderr } = await lockholm(args, { cwd: folder, env: { XDG_STATE_HOME: folder } });
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout);
  }

  const { cert, key } = certificateFor('localhost');
  const address = await freeAddress();
  await writeFile(path('cert.pem'), cert);
  await writeFile(path('key.pem'), key, { mode: 0o600 });
  await writeFile(
    path('allow.yaml'),
    `localhost: {networks: [127.0.0.1], port: ${address.split(':')[1]}, ca: cert.pem, timeout-ms: 60000}`,
  );
  const holder = await start(
    `--xks-listen=${address}`,
    `--xks-tls-cert=${path('cert.pem')}`,
    `--xks-tls-key=${path('key.pem')}`,
  );
  const provider = await start(`--xks-allow-list=${path('allow.yaml')}`);
  const [{ KeyArn: KeyId, KeyName }] = (await run(holder, 'xks create vault')).Proxy.Keys;
  await run(provider, 'key-store create vault --proxy https://localhost --proxy-file vault.xks.json');
  await run(provider, `key create records --key-store vault --external-key ${KeyName}`);

  const { credentials } = provider.kms.config;
  const s3 = new S3Client({
    endpoint: provider.endpoint,
    region: 'us-east-1',
    credentials,
    forcePathStyle: true,
  });
  closing.defer(() => s3.destroy());
  const Bucket = 'records';
  const encrypted = { Bucket, ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'alias/records' } as const;
  const put = (Key: string) => s3.send(new PutObjectCommand({ ...encrypted, Key, Body: `text of ${Key}` }));
  const get = async (Key: string) =>
    (await s3.send(new GetObjectCommand({ Bucket, Key }))).Body?.transformToString();
  await s3.send(new CreateBucketCommand({ Bucket }));
  await put('a');
  await holder.kms.send(new RotateKeyOnDemandCommand({ KeyId }));
  await put('b');
  assert.deepEqual([await get('a'), await get('b')], ['text of a', 'text of b']);

  await holder.kms.send(new DisableKeyCommand({ KeyId }));
  const refusal = { name: 'KMS.KMSInvalidStateException', message: /The external key is not enabled/ };
  await assert.rejects(get('a'), refusal);
  await assert.rejects(put('c'), refusal);

  await holder.kms.send(new EnableKeyCommand({ KeyId }));
  assert.equal(await get('a'), 'text of a');
});
