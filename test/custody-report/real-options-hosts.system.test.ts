/** Each simulated encryption option gets the answers of a real key, in deployments with several machines. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { lockholm } from '../support/command-line.ts';
import { startHsmMachine, withHsmsAt } from '../support/hsm-machine.ts';
import { startKeyHost } from '../support/key-host.ts';
import { startNodes } from '../support/nodes.ts';
import { startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { company, compareWithRealKeys, levelsOf, signed } from './real-options.ts';
import { startRunning } from './running.ts';

await requirePrograms('postgres');
const store = await startLockholmStore();
after(() => store.stop());

/** A German company runs the server on a rented machine. */
const rented = [
  { fact: 'selfhosted', account: '000000000000' },
  { fact: 'jurisdiction', party: 'operator', jurisdiction: 'DE' },
  ...company('Cloud', 'host-provider', 'US'),
  { fact: 'provider', party: 'Cloud', host: 'this' },
];

/** Declares a machine that the company administers, and rents from a provider in France. */
const secondMachine = (host: string) => [
  ...company('Rack', 'host-provider', 'FR'),
  { fact: 'provider', party: 'Rack', host },
  { fact: 'root', party: 'root', host },
];

test('a server with a key host, and its backup in a bucket', async (t) => {
  await using closing = new AsyncDisposableStack();
  const keyHost = await startKeyHost();
  closing.defer(async () => void (await keyHost.stop()));
  const backup = store.newPrefix();
  const flags = bucketFlags('backup', backup);
  const created = await lockholm(['backup', 'init', backup.url, ...flags]);
  assert.equal(created.code, 0, created.stderr);
  const declared = [...rented, ...secondMachine('127.0.0.1'), ...company('Archive', 'backup-provider', 'BR')];
  const server = await startRunning(signed(declared), () => [
    ...keyHost.serverArgs,
    '--backup',
    backup.url,
    ...flags,
  ]);
  closing.defer(() => server.stop());
  await compareWithRealKeys(t, { ...server, credentials: readCredentials(server.credentialsFile) });
});

test('a high availability cluster with an HSM host, and its objects in a bucket', async (t) => {
  await using closing = new AsyncDisposableStack();
  const folder = await temporaryFolder();
  closing.defer(() => folder.remove());
  const postgres = await startPostgres();
  closing.defer(() => postgres.destroy());
  const hsms = await startHsmMachine(join(folder.path, 'hsms'));
  closing.defer(async () => void (await hsms.stop()));
  const facts = signed([
    ...rented,
    ...secondMachine('localhost'),
    ...company('Tables', 'database-provider', 'IN'),
    ...company('Buckets', 'bucket-provider', 'BR'),
  ]);
  const config = join(folder.path, 'lockholm.yaml');
  await writeFile(config, JSON.stringify({ facts }));
  const objects = store.newPrefix();
  const cluster = await startNodes(await postgres.createDatabase(), 1, {
    args: [
      '--config',
      config,
      '--objects',
      objects.url,
      ...bucketFlags('objects', objects),
      ...withHsmsAt(hsms),
    ],
  });
  closing.defer(() => cluster.stop());
  const { endpoint, data } = cluster.nodes[0] ?? assert.fail();
  const comparison = await compareWithRealKeys(t, { endpoint, data, credentials: cluster.credentials });
  assert.match(levelsOf(comparison, 'authority:FR'), /^no no no permanently permanently /);

  await t.test('the proxy and the recovery folder of another node count', async () => {
    const ask = (Who: string, Subject = 'alias/managed') =>
      callOperator(data, 'AskCustody', { Who, Subject });
    assert.equal((await ask('Japanese government')).Level, 'no');
    assert.notEqual((await ask('seal-holder')).Level, 'permanently');
    await cluster.add({
      args: ['--trusted-proxies', '192.0.2.1', '--recovery-folder', join(folder.path, 'safe')],
    });
    assert.equal((await ask('Japanese government')).Level, 'until-revoked');
    // The folder has the database's password beside the seal.
    assert.equal((await ask('seal-holder')).Level, 'permanently');
  });
});
