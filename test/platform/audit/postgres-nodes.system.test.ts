/** The journal of two real nodes, through the APIs and the commands. The tests run in order. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { AwsClient } from 'aws4fetch';
import { parseEnvelope } from '../../../src/audit-verifier/log/entry.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { readJournal } from '../../../src/cli/commands/audit/journal.ts';
import { lockholm } from '../../support/command-line.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { startNodes } from '../../support/nodes.ts';
import { sql, startPostgres } from '../../support/postgres.ts';
import { requirePrograms } from '../../support/programs.ts';
import type { TestServer } from '../../support/server.ts';
import { collect } from './sample.ts';

await requirePrograms('postgres');
const postgres = await startPostgres();
const url = await postgres.createDatabase();
const cluster = await startNodes(url, 2);
after(async () => {
  await cluster.stop();
  await postgres.destroy();
});
const [a, b] = cluster.nodes as [TestServer, TestServer];
const { credentials } = cluster;
const kmsOf = ({ endpoint }: TestServer) =>
  new KMS({ endpoint, region: 'us-east-1', credentials, maxAttempts: 1 });
const KeyId = (await kmsOf(a).createKey({})).KeyMetadata?.Arn ?? '';
const encrypt = async (kms = kmsOf(a)) =>
  (await kms.encrypt({ KeyId, Plaintext: Buffer.from('hello') })).$metadata.requestId ?? '';
async function onB(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await lockholm([...args, '--data', b.data]);
  assert.equal(code, 0, stderr);
  return stdout;
}

test('a use on one node is at once in the log, the last usage and the custody report of the other', async () => {
  const id = await encrypt();
  assert.equal((await kmsOf(b).getKeyLastUsage({ KeyId })).KeyLastUsage?.KmsRequestId, id);
  const later = await encrypt();
  const found = await new AwsClient({ ...credentials, service: 'cloudtrail', region: 'us-east-1' }).fetch(
    b.endpoint,
    {
      headers: {
        'X-Amz-Target': 'CloudTrail_20131101.LookupEvents',
        'Content-Type': 'application/x-amz-json-1.1',
      },
      body: '{"MaxResults":1}',
    },
  );
  assert((await found.text()).includes(later));
  await encrypt();
  assert.match(await onB('custody', 'report', KeyId, '--json'), /"ciphertexts": ?3\b/);
});

test('the commands read the journal through any node, and only with access to its folder', async () => {
  const id = await encrypt();
  assert((await onB('audit', 'tail', '--json', '--key', KeyId, '-n', '1')).includes(id));
  assert.match(await onB('audit', 'show', id), /Encrypt/);
  assert.match(await onB('audit', 'who', KeyId, '--since', '1h'), /Encrypt/);
  assert.match(await onB('policy', 'explain', id), /Encrypt/);
  const cursor = ['audit', 'tail', '--json', '--cursor', join(b.data, 'cursor')];
  assert((await onB(...cursor)).includes(id));
  assert(!(await onB(...cursor)).includes(id));
  await assert.rejects(callOperator(b.data, 'ReadJournal', { From: 0, Token: '' }), {
    code: 'AccessDeniedException',
  });
});

test('audit tail follows the calls of another node', async () => {
  const args = [lockholmMain, 'audit', 'tail', '--json', '-n', '1', '--follow', '--data', b.data];
  const tail = spawn(process.execPath, args, { env: programEnvironment });
  let id: string | undefined;
  for await (const line of createInterface(tail.stdout)) {
    id ??= await encrypt();
    if (line.includes(id)) break;
  }
  tail.kill('SIGINT');
  assert.deepEqual(await once(tail, 'exit'), [0, null]);
});

test('each acknowledged call is in the log exactly once, although connections break and a node stops', async () => {
  const acknowledged: string[] = [];
  let isBreaking = true;
  const load = [a, a, b, b].map(kmsOf).map(async (kms, i) => {
    while (isBreaking) {
      const tag = () =>
        kms.tagResource({ KeyId, Tags: [{ TagKey: 'n', TagValue: `${acknowledged.length}` }] });
      acknowledged.push(i % 2 ? await encrypt(kms) : ((await tag()).$metadata.requestId ?? ''));
    }
  });
  const breaking = async () => {
    for (let i = 0; i < 10; i += 1) {
      await encrypt();
      await sql(
        url,
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'lockholm'",
      );
    }
    isBreaking = false;
  };
  await Promise.all([breaking(), ...load]);
  await a.stop();
  const counts = Map.groupBy(await collect(readJournal(b.data)), (entry) => parseEnvelope(entry).requestId);
  assert.deepEqual(
    acknowledged.filter((id) => counts.get(id)?.length !== 1),
    [],
  );
  assert.doesNotMatch(await onB('status', '--details'), /forged/);
});

test('the journal stays readable after a rotation of the seal', async () => {
  const before = await collect(readJournal(b.data));
  await onB('seal', 'rotate', '--yes');
  assert.deepEqual((await collect(readJournal(b.data))).slice(0, before.length), before);
  assert.doesNotMatch(await onB('status', '--details'), /forged/);
});

test('status reports a forged batch', async () => {
  await sql(url, "INSERT INTO lockholm.log_batch (data, mac) VALUES ('x', 'x')");
  assert.match(await onB('audit', 'tail', '--event', 'JournalTampered'), /JournalTampered/);
  assert.match((await lockholm(['status', '--check', '--data', b.data])).stdout, /forged/);
});

test('a node does not start on a domain state that is older than the one in the journal', async () => {
  await sql(url, "CREATE TABLE old AS SELECT * FROM lockholm.stored_row WHERE tbl = 'domain'");
  await callOperator(b.data, 'RevokeSessions', {});
  await sql(
    url,
    'UPDATE lockholm.stored_row r SET content = old.content FROM old WHERE (r.tbl, r.id) = (old.tbl, old.id)',
  );
  await assert.rejects(cluster.add(), /epoch/);
});
