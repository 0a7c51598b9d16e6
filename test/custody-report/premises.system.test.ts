/**
 * Answers and advice about a server that its owner runs: in a data centre, and on the owner's own premises.
 */
import assert from 'node:assert/strict';
import { cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { s3Caller } from '../s3/s3-raw.ts';
import { succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { PUBLIC, startReader } from './steps-reader.ts';
import { canCreateMachines } from './two-machines.ts';

await requirePrograms('python-clients', 'bash', 'age');
const options = { skip: !canCreateMachines && 'needs root and iproute2, for network namespaces' };

test('a data centre reads the disks of a machine that it only houses', async () => {
  const folder = await temporaryFolder();
  const data = join(folder.path, 'data');
  const copy = join(folder.path, 'taken');
  const config = join(folder.path, 'lockholm.yaml');
  await writeFile(config, '{}');
  await using closing = new AsyncDisposableStack();
  closing.defer(() => folder.remove());
  async function start(path: string, args: readonly string[] = []) {
    const started = await startServer({ data: path, args });
    closing.defer(async () => void (await started.stop()));
    return started;
  }
  const first = await startServer({ data, args: ['--config', config] });
  try {
    succeeded(await s3Caller(first)('PUT', '/papers'));
    succeeded(await s3Caller(first)('PUT', '/papers/a', { body: 'secret' }));
  } finally {
    await first.stop();
  }
  await cp(data, copy, { recursive: true });
  assert.equal(succeeded(await s3Caller(await start(copy))('GET', '/papers/a')), 'secret');

  await start(data, ['--config', config]);
  const custody = (...args: readonly string[]) => lockholm(['custody', ...args, '--data', data]);
  const askAfter = async (...options: readonly string[]) => {
    const { code, stderr } = await custody('declare', ...options);
    assert.equal(code, 0, stderr);
    return (await custody('ask', 'US government', 's3://papers/a')).stdout;
  };
  const { stdout: help } = await custody('declare', '--help');
  assert.match(
    help.replaceAll(/\s+/g, ' '),
    /--provider <name> the company that rents out or houses .* own premises/,
  );
  assert.match(
    await askAfter('--jurisdiction', 'DE', '--provider', 'nobody'),
    /^No\..*This assumes that the server stands on your own premises/s,
  );
  assert.match((await custody('report', 's3://papers')).stdout, /own\s+premises/);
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
