import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { temporaryFolder } from '../../platform/audit/sample.ts';
import { lockholm } from '../../support/command-line.ts';
import { startServer } from '../../support/server.ts';
import { readCredentials } from '../../system/clients/environment.ts';
import { rawCaller } from '../../system/clients/raw.ts';

test('a server that stops journals the wrong signatures of its last minute', async (t) => {
  const data = join(await temporaryFolder(t), 'data');
  const server = await startServer({ data });
  const { accessKeyId } = readCredentials(server.credentialsFile);
  const call = () =>
    rawCaller(server)('ListKeys', {}, { credentials: { accessKeyId, secretAccessKey: 'wrong' } });
  await Promise.all([call(), call(), call()]).finally(() => server.stop());
  const { stdout } = await lockholm([
    'audit',
    'tail',
    '--json',
    '--event',
    'AuthenticationFailed',
    '--data',
    data,
  ]);
  assert.deepEqual(JSON.parse(stdout).additionalEventData.groups, [
    { sourceIp: '127.0.0.1', accessKeyId, errorCode: 'InvalidSignatureException', requests: 3 },
  ]);
});
