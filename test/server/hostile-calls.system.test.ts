/**
 * Requests that were made to be expensive are answered or refused. `npm run bench -- --only hostile` times
 * them.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { credentialsIn } from '../../bench/contenders/lockholm.ts';
import { hostileCalls, senderOf } from '../../bench/harness/hostile-calls.ts';
import { call } from '../../bench/harness/requests.ts';
import { startServer } from '../support/server.ts';

const server = await startServer({ args: ['--json-values', '30000'] });
after(() => server.stop());
const target = { port: Number(new URL(server.endpoint).port), credentials: credentialsIn(server.data) };

for (const { name, answer, isUnsigned, prepare } of hostileCalls)
  test(`the hostile request "${name}" gets the expected answer`, async () => {
    const send = await senderOf(target, await prepare(target), isUnsigned);
    const text = await send();
    assert.ok(answer.test(text), text.slice(0, 500));
  });

test('--json-values admits a request that the default limit refuses', async () => {
  await call(target, 'GenerateRandom', { NumberOfBytes: 1, unknown: Array(25_000).fill(0) });
});
