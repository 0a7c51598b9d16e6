/** Two nodes on one PostgreSQL database. `NODE_WRITES=10000` makes the test of stale answers long. */

import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { AwsClient } from 'aws4fetch';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { lockholm } from '../support/command-line.ts';
import { SHORT_WAIT, startNodes } from '../support/nodes.ts';
import { waitFor } from '../support/polling.ts';
import { POSTGRES_PASSWORD, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import type { TestServer } from '../support/server.ts';

await requirePrograms('postgres');
const folder = mkdtempSync(join(tmpdir(), 'lockholm-nodes-test-'));
const init = join(folder, 'init.yaml');
writeFileSync(init, 'keys:\n  - aliases: [alias/first]\n  - aliases: [alias/second]\n');
const postgres = await startPostgres();
const url = await postgres.createDatabase();
const cluster = await startNodes(url, 2, {
  args: [SHORT_WAIT, '--init', init, '--admin-listen', '127.0.0.1:0'],
});
after(async () => {
  await cluster.stop();
  await postgres.destroy();
  rmSync(folder, { recursive: true });
});
const [a, b] = cluster.nodes as [TestServer, TestServer];
const clientOf = ({ endpoint }: TestServer) => ({
  endpoint,
  region: 'us-east-1',
  credentials: cluster.credentials,
  maxAttempts: 1,
});
const onA = new KMS(clientOf(a));
const onB = new KMS(clientOf(b));
const Plaintext = Buffer.from('hello');

test('nodes that start together share one domain and apply the init file once', async () => {
  assert.equal((await onB.listKeys({})).Keys?.length, 2);
  const { CiphertextBlob } = await onA.encrypt({ KeyId: 'alias/first', Plaintext });
  assert.deepEqual(Buffer.from((await onB.decrypt({ CiphertextBlob })).Plaintext ?? []), Plaintext);
});

test('what one node has acknowledged holds on the other at once', async (t) => {
  const writes = Number(process.env.NODE_WRITES ?? 100);
  const WRITERS = 5;
  let stale = 0;
  const write = async () => {
    const KeyId = (await onA.createKey({})).KeyMetadata?.KeyId;
    for (let i = 0; i < writes / WRITERS; i++) {
      const [writer, reader] = i % 6 < 3 ? [onA, onB] : [onB, onA];
      const isEnabled = i % 2 === 1;
      await (isEnabled ? writer.enableKey({ KeyId }) : writer.disableKey({ KeyId }));
      const answer = await reader.encrypt({ KeyId, Plaintext }).then(
        () => 'encrypted',
        (error: Error) => error.name,
      );
      if (answer !== (isEnabled ? 'encrypted' : 'DisabledException')) stale++;
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  t.diagnostic(`${stale} stale answers in ${writes} writes`);
  assert.equal(stale, 0);
});

test('calls that would need the disk of a node name the missing setting', async () => {
  await assert.rejects(new S3(clientOf(a)).createBucket({ Bucket: 'papers' }), /--objects/);
  const aws = (service: string) =>
    new AwsClient({ ...cluster.credentials, region: 'us-east-1', service, retries: 0 });
  const headers = {
    'Content-Type': 'application/x-amz-json-1.1',
    'X-Amz-Target': 'BaldrApiService.CreateCluster',
  };
  const wanted = JSON.stringify({ HsmType: 'hsm1.medium', SubnetIds: ['subnet-0000000a'] });
  assert.match(
    await (await aws('cloudhsm').fetch(a.endpoint, { headers, body: wanted })).text(),
    /init --as hsm-host/,
  );
  const body = new URLSearchParams({ Action: 'DescribeVolumes', Version: '2016-11-15' }).toString();
  const form = { 'Content-Type': 'application/x-www-form-urlencoded' };
  assert.match(
    await (await aws('ec2').fetch(a.endpoint, { headers: form, body })).text(),
    /--as volume-host/,
  );
});

test('a node never creates a seal, and refuses another one', async () => {
  const seal = join(folder, 'seal');
  await assert.rejects(cluster.add({ args: ['--seal', seal] }), /lockholm seal create/);
  assert.equal((await lockholm(['seal', 'create', seal])).code, 0);
  assert.match((await lockholm(['seal', 'create', seal])).stderr, /never overwritten/);
  await assert.rejects(
    cluster.add({ args: ['--seal', seal] }),
    /not the one that this database was made with/,
  );
});

test('a node that the database refuses does not wait for it', async () => {
  const wrong = url.replace(POSTGRES_PASSWORD, 'wrong');
  await assert.rejects(cluster.add({ args: ['--store', wrong] }), /Check the user and the password/);
});

test('without the database, calls get 503 and readiness fails, until it is back', async (t) => {
  t.after(() => t.passed || t.diagnostic(a.logged()));
  const admin = (await callOperator(a.data, 'GetStatus', {})).AdminEndpoint;
  const run = (...args: readonly string[]) => lockholm([...args, '--data', a.data]);
  const { stdout } = await run('status', '--details');
  assert.match(stdout, /^database +postgres:\S+$/m);
  assert.match(stdout, / free of 1\.0 TiB: (?:database|store)$/m);
  assert(!stdout.includes(POSTGRES_PASSWORD));
  await postgres.stop('immediate');
  await assert.rejects(
    onA.encrypt({ KeyId: 'alias/first', Plaintext }),
    (error: { $metadata: { httpStatusCode: number } }) => {
      assert.equal(error.$metadata.httpStatusCode, 503);
      return true;
    },
  );
  assert.equal((await fetch(`${a.endpoint}/healthz`)).status, 503);
  assert.deepEqual(
    [(await fetch(`${admin}/readyz`)).status, (await fetch(`${admin}/livez`)).status],
    [503, 200],
  );
  const [status, json, wait] = await Promise.all([
    run('status', '--details'),
    run('status', '--json'),
    run('admin', 'wait', '--timeout', '1'),
  ]);
  assert.deepEqual([status.code, json.code, wait.code], [1, 1, 1]);
  assert.match(status.stdout, /DatabaseUnavailable.*Do not restart the node/s);
  assert.equal(JSON.parse(json.stdout).Problems[0].Kind, 'DatabaseUnavailable');
  assert.match(wait.stderr, /not ready after 1 s: the database does not answer/);
  await postgres.start();
  // The nodes first check that the database has lost nothing.
  await waitFor('the node is healthy', async () => (await fetch(`${a.endpoint}/healthz`)).status === 200);
  await onA.encrypt({ KeyId: 'alias/first', Plaintext });
});

test('a node keeps no secret on its disk or in its log', () => {
  for (const node of [a, b]) {
    assert.deepEqual(
      readdirSync(node.data).filter((name) => /^(?:credentials|seal|node|lockholm\.db)/.test(name)),
      [],
    );
    assert(!node.logged().includes(POSTGRES_PASSWORD));
  }
});
