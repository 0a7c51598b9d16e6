/**
 * Answers and advice about a server that its owner runs: in a data centre, and on the owner's own premises.
 */
import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { s3Caller } from '../s3/s3-raw.ts';
import { succeeded } from '../support/any-service.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';
import { startRunning } from './running.ts';
import { PUBLIC, startReader } from './steps-reader.ts';
import { canCreateMachines } from './two-machines.ts';

await requirePrograms('python-clients', 'bash', 'age');
const options = { skip: !canCreateMachines && 'needs root and iproute2, for network namespaces' };

test('a data centre reads the disks of a machine that it only houses', async (t) => {
  const server = await startRunning([]);
  t.after(() => server.stop());
  succeeded(await s3Caller(server)('PUT', '/papers'));
  succeeded(await s3Caller(server)('PUT', '/papers/a', { body: 'secret' }));
  const data = join(server.folder, 'taken');
  await cp(server.data, data, { recursive: true, filter: (path) => !statSync(path).isSocket() });
  const taken = await startServer({ data });
  t.after(() => taken.stop());
  assert.equal(succeeded(await s3Caller(taken)('GET', '/papers/a')), 'secret');

  const askAfter = async (...options: readonly string[]) => {
    const { code, stderr } = await server.command('custody', 'declare', ...options);
    assert.equal(code, 0, stderr);
    return (await server.custody('ask', 'US government', 's3://papers/a')).stdout;
  };
  const { stdout: help } = await server.command('custody', 'declare', '--help');
  assert.match(
    help.replaceAll(/\s+/g, ' '),
    /--provider <name> the company that rents out or houses .* own premises/,
  );
  assert.match(
    await askAfter('--jurisdiction', 'DE', '--provider', 'nobody'),
    /^No\..*This assumes that the server stands on your own premises/s,
  );
  assert.match((await server.custody('report', 's3://papers')).stdout, /own\s+premises/);
  assert.match(
    await askAfter('--provider', 'Rack Inc', '--provider-jurisdiction', 'US,DE'),
    /^Yes, permanently\. The US government can order Rack Inc /,
  );
});

test(
  'the advice against one’s own government moves the data to a server that people unseal',
  options,
  async () => {
    await using closing = new AsyncDisposableStack();
    const setUp = '--self-hosted yes --jurisdiction DE --provider Acme --provider-jurisdiction DE';
    const reader = await startReader(closing, PUBLIC, setUp);
    await reader.storeData();
    assert.equal(await reader.follow('German government'), 'permanently, only-through');
  },
);
