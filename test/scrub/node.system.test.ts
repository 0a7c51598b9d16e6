/** The scrub of two nodes, whose rows and audit log are in PostgreSQL, and whose objects are in a bucket. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { BucketClient } from '../../src/platform/bucket/client.ts';
import { type S3Call, s3Caller } from '../s3/s3-raw.ts';
import { type AnyCall, anyCaller, succeeded } from '../support/any-service.ts';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { startNodes } from '../support/nodes.ts';
import { waitFor } from '../support/polling.ts';
import { sql, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { Estate, flipped, scrub } from './estate.ts';

await requirePrograms('postgres');
const repository = join(mkdtempSync(join(tmpdir(), 'lockholm-scrub-')), 'repository');
await initRepository(repository, 'repo');
const [postgres, store] = await Promise.all([startPostgres(), startLockholmStore()]);
const url = await postgres.createDatabase();
const bucket = store.newPrefix();
const upstream = new BucketClient(bucket);
const objects = ['--objects', bucket.url, ...bucketFlags('objects', bucket)];
const cluster = await startNodes(url, 1, {
  args: ['--backup', repository, '--scrub-budget', '0', ...objects],
});
// The commands and the calls go to the node that does not lead.
const node = await cluster.add();
after(async () => {
  upstream.close();
  await cluster.stop();
  await Promise.all([postgres.destroy(), store.stop()]);
  rmSync(join(repository, '..'), { recursive: true });
});

const { credentials } = cluster;
const call: AnyCall = (action, input, options) => anyCaller(node)(action, input, { credentials, ...options });
const s3: S3Call = (method, path, options) => s3Caller(node)(method, path, { credentials, ...options });
const kms = async (name: string, input = {}) =>
  JSON.parse(succeeded(await call(`kms:${name}`, input)) || '{}');
const estate = new Estate({ call, s3, kms });
await estate.add('first');
await kms('CreateKey');
await waitFor(
  'a complete recovery point',
  async () => (await callOperator(node.data, 'GetStatus', {})).Backup.IncompletePoints === 0,
);

const flip = (column: string, bit: number) =>
  `${column} = set_bit(${column}, ${bit}, 1 - get_bit(${column}, ${bit}))`;

async function requireRepaired(...flags: readonly string[]) {
  const found = await scrub(node.data, ...flags);
  assert.deepEqual([found.code, found.Damage], [0, []], found.stderr);
  return found.Repairs.filter(({ Time }) => Time >= (found.Requested ?? ''));
}

test('rows and blocks in PostgreSQL are put back as they were', async () => {
  const read = async () => [
    await sql(
      url,
      "SELECT * FROM lockholm.stored_row WHERE tbl IN ('key', 'alias', 'object') ORDER BY tbl, id",
    ),
    await sql(url, 'SELECT * FROM lockholm.log_block ORDER BY first LIMIT 8'),
  ];
  const before = await read();
  const block = (n: number) =>
    `first = (SELECT first FROM lockholm.log_block ORDER BY first OFFSET ${n} LIMIT 1)`;
  for (const damage of [
    `UPDATE lockholm.stored_row SET ${flip('content', 99)} WHERE tbl = 'key'`,
    `UPDATE lockholm.stored_row SET ${flip('mac', 99)} WHERE tbl = 'alias'`,
    "UPDATE lockholm.stored_row SET version = version # (1::bigint << 62) WHERE tbl = 'object'",
    `UPDATE lockholm.log_block SET ${flip('data', 200)} WHERE ${block(0)}`,
    `UPDATE lockholm.log_block SET ${flip('header', 200)} WHERE ${block(2)}`,
    `UPDATE lockholm.log_block SET ${flip('mac', 200)} WHERE ${block(4)}`,
    `DELETE FROM lockholm.log_block WHERE ${block(6)}`,
  ])
    await sql(url, damage);
  await requireRepaired();
  assert.deepEqual(await read(), before);
});

test('a bucket’s listing shows missing and short objects, and wrong bytes are found within the budget', async () => {
  const listed = await Array.fromAsync(upstream.list('content/'));
  const [missing = '', short = '', changed = ''] = listed
    .sort((a, b) => b.size - a.size)
    .map(({ key }) => key);
  await upstream.remove(missing);
  await upstream.put(short, Buffer.from('short'));
  await upstream.put(changed, flipped((await upstream.get(changed, 1_000_000)) ?? assert.fail(), 999));
  assert.equal((await requireRepaired()).length, 2);
  assert.equal((await requireRepaired('--read-all')).length, 1);
  await estate.requireWhole();
});

test('damaged rows of the running nodes are written again, although no backup has them', async () => {
  const running = "tbl IN ('leader', 'node', 'backup-progress')";
  await sql(url, `UPDATE lockholm.stored_row SET ${flip('mac', 99)} WHERE ${running}`);
  const isLeaderRepaired = ({ Name }: { readonly Name: string }) => Name === 'row leader leader';
  await waitFor('the repair on the leader', async () =>
    (await callOperator(node.data, 'DescribeScrub', {})).Repairs.some(isLeaderRepaired),
  );
  await requireRepaired();
  await waitFor('CreateKey to succeed', async () => (await call('kms:CreateKey')).status === 200);
});
