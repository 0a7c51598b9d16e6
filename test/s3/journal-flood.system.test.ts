import assert from 'node:assert/strict';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { lockholm } from '../support/command-line.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { startServer } from '../support/server.ts';
import { expectPut, s3Caller } from './s3-raw.ts';

await fileNeedsOneServer('expects one budget, and each node has its own');
test('floods of unsigned and of refused calls are throttled, and signed reads continue', async (t) => {
  const folder = await mkdtempDisposable(join(tmpdir(), 'lockholm-flood-'));
  const data = join(folder.path, 'data');
  let server = await startServer({ data, args: ['--audit-budget', '1MiB'] });
  t.after(() => server.stop().then(() => folder.remove()));
  const run = async (...args: string[]) => (await lockholm([...args, '--data', server.data])).stdout;
  const s3 = s3Caller(server);
  const Statement = [
    { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::open/*' },
  ];
  await s3('PUT', '/open');
  await s3('DELETE', '/open?publicAccessBlock');
  await s3('PUT', '/open?policy', { body: JSON.stringify({ Version: '2012-10-17', Statement }) });
  await expectPut(s3, '/open/a', 'x');

  const headers = { 'user-agent': 'flood'.repeat(200) };
  const [unsigned, refused]: [number[], number[]] = [[], []];
  for (let i = 0; i < 40; i += 1)
    unsigned.push((await fetch(`${server.endpoint}/open/a`, { method: 'HEAD', headers })).status);
  for (let i = 0; i < 15; i += 1) refused.push((await s3('GET', '/absent/a', { headers })).status);
  assert.deepEqual([...new Set(unsigned), ...new Set(refused)], [200, 503, 404, 503]);
  for (let i = 0; i < 3; i += 1) await s3('DELETE', '/hidden');
  assert.match(await run('status', '--details'), /THROTTLED: refused calls of account/);
  assert.equal((await s3('GET', '/open/a')).status, 200);
  assert.equal((await s3('GET', '/open/absent')).code, 'NoSuchKey');
  const events = (await run('audit', 'tail', '--json', '-n', '100')).split(headers['user-agent']).length - 1;
  assert.equal(events, [...unsigned, ...refused].filter((status) => status !== 503).length);

  await server.stop();
  server = await startServer({ data });
  const summaries = (await run('audit', 'tail', '--json', '-n', '100'))
    .split('\n')
    .filter((line) => line.includes('CallsThrottled'))
    .join();
  assert.match(summaries, /"errorCode":"NoSuchBucket","operation":"s3:DeleteBucket"[^}]*arn:aws:s3:::hidden/);
  assert.match(summaries, /"errorCode":"SlowDown","operation":"s3:HeadObject"/);
});
