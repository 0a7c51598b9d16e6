/** `lockholm serve --nodes`: several nodes on one port. */

import assert from 'node:assert/strict';
import { copyFileSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { nextSealPath } from '../../../src/keys/seal/server-seal.ts';
import { lockholm } from '../../support/command-line.ts';
import { startNodes } from '../../support/nodes.ts';
import { waitFor } from '../../support/polling.ts';
import { startPostgres } from '../../support/postgres.ts';
import { processesOf } from '../../support/processes.ts';
import { requirePrograms } from '../../support/programs.ts';
import type { TestServer } from '../../support/server.ts';

await requirePrograms('postgres');
const cwd = mkdtempSync(join(tmpdir(), 'lockholm-local-nodes-'));
const config = join(cwd, 'settings.yaml');
writeFileSync(config, 'nodes: 2\nadmin-listen: 127.0.0.1:0\n');
const postgres = await startPostgres();
const { credentials, ...cluster } = await startNodes(await postgres.createDatabase(), 1, {
  args: ['--config', config],
});
after(async () => {
  await cluster.stop();
  await postgres.destroy();
  rmSync(cwd, { recursive: true });
});
const [server] = cluster.nodes as [TestServer];
const { endpoint } = server;
const folders = [server.data, join(server.data, 'nodes', '2')];
const statusOf = (data: string) => callOperator(data, 'GetStatus', {});
const apiProcesses = () => processesOf(server.pid, 'server/api-process/main');

/** Makes calls on so many new connections that each node gets some. */
async function callOnNewConnections(): Promise<void> {
  for (let count = 0; count < 40; count++) {
    const kms = new KMS({ endpoint, region: 'us-east-1', credentials, maxAttempts: 1 });
    await kms.generateRandom({ NumberOfBytes: 1 }).finally(() => kms.destroy());
  }
}

test('the nodes share one port, and each has its own metrics', async () => {
  await callOnNewConnections();
  for (const { Endpoint, AdminEndpoint, Nodes } of await Promise.all(folders.map(statusOf))) {
    assert.equal(Endpoint, endpoint);
    assert.equal(Nodes?.length, 2);
    assert.match(await (await fetch(`${AdminEndpoint}/metrics`)).text(), /GenerateRandom/);
  }
});

test('one reload reaches every node', async () => {
  writeFileSync(config, 'nodes: 2\nadmin-listen: 127.0.0.1:0\nlog-level: debug\n');
  assert.match((await lockholm(['admin', 'reload', '--data', server.data], { cwd })).stdout, /log-level/);
  await waitFor(
    'two reloads of the settings',
    async () => server.logged().match(/the settings were reloaded/g)?.length === 2,
  );
});

test('a node that dies is restarted on the same port', async () => {
  const [killed = 0] = apiProcesses();
  process.kill(killed, 'SIGKILL');
  // A dying process loses its command line before its socket, which until then gets connections.
  await waitFor('the killed process to end', async () => !existsSync(`/proc/${killed}`));
  await callOnNewConnections();
  for (const data of folders)
    assert.equal(
      (await lockholm(['admin', 'wait', '--data', data, '--json'], { cwd })).stdout.includes(endpoint),
      true,
    );
});

test('the seal is not changed under the other nodes', async () => {
  const { stderr } = await lockholm(['seal', 'rotate', '--yes', '--data', server.data], { cwd });
  assert.match(stderr, /restart the server with --nodes 1, and repeat/);
});

test('a second server cannot join the port', async () => {
  const data = join(cwd, 'second');
  // The first start of a folder has a check of its own.
  await (await cluster.add({ data, args: ['--nodes', '1'] })).stop();
  await assert.rejects(cluster.add({ data, listen: new URL(endpoint).host }), /is used by another program/);
});

test('without PostgreSQL the setting is refused', async () => {
  assert.match((await lockholm(['serve', '--nodes', '2'], { cwd })).stderr, /nodes needs store/);
});

test('SIGTERM stops every node', async () => {
  const running = apiProcesses();
  assert.equal(await server.stop(), 0);
  for (const pid of running) assert.throws(() => process.kill(pid, 0), { code: 'ESRCH' });
});

test('the seal is rotated in the way that the errors describe', async () => {
  const install = () => copyFileSync(nextSealPath(cluster.seal), cluster.seal);
  const first = await cluster.add({ args: ['--nodes', '1'] });
  const { code, stderr } = await lockholm(['seal', 'rotate', '--yes', '--data', first.data], { cwd });
  assert.equal(code, 0, stderr);
  install();
  // A killed node leaves its row, which must not be taken for a running node.
  await first.kill();
  await assert.rejects(cluster.add(), /one start with --nodes 1, and install the file next-seal/);
  const second = await cluster.add({ args: ['--nodes', '1'] });
  install();
  await second.stop();
  const { data } = await cluster.add();
  assert.equal((await statusOf(data)).Nodes?.filter(({ State }) => State !== 'silent').length, 2);
  assert.match((await lockholm(['seal', 'show', '--data', data], { cwd })).stdout, /generation\W+2/i);
});
