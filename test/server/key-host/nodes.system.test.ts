/** Nodes whose key hosts have copies of one seal. */

import assert from 'node:assert/strict';
import { copyFileSync } from 'node:fs';
import { test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { writePermit } from '../../../src/keys/seal/permit.ts';
import { nextSealPath } from '../../../src/keys/seal/server-seal.ts';
import { createRootKey, STORE_SIZE } from '../../support/nodes.ts';
import { startPostgres } from '../../support/postgres.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startProcess, type TestServer } from '../../support/server.ts';
import { type Host, startHost } from './site.ts';

await requirePrograms('postgres');

test('a node serves while the key host of another is down, and both follow a rotation', async () => {
  await using closing = new AsyncDisposableStack();
  const postgres = closing.adopt(await startPostgres(), (open) => open.destroy());
  const store = ['--store', await postgres.createDatabase(), STORE_SIZE];
  const hosts = [closing.use(await startHost()), closing.use(await startHost())] as const;
  /** Gives every key host this seal, and restarts it. */
  const install = async (seal: string) => {
    for (const host of hosts) {
      if (host.path !== seal) copyFileSync(seal, host.path);
      await host.reboot();
    }
  };
  const startNode = async (host: Host): Promise<TestServer> =>
    closing.adopt(await startProcess({ args: [...store, ...host.serverArgs] }), async (node) => {
      await node.stop();
    });
  await install(hosts[0].path);
  const [first, second] = [await startNode(hosts[0]), await startNode(hosts[1])];
  const credentials = await createRootKey(first.data);
  const kms = ({ endpoint }: TestServer) =>
    closing.adopt(new KMS({ endpoint, region: 'us-east-1', credentials }), (client) => client.destroy());
  const KeyId = (await kms(first).createKey({})).KeyMetadata?.KeyId;
  const { CiphertextBlob } = await kms(first).encrypt({ KeyId, Plaintext: Buffer.from('kept') });
  const decryptOn = async (node: TestServer) =>
    Buffer.from((await kms(node).decrypt({ CiphertextBlob })).Plaintext ?? []).toString();

  hosts[0].running().listener.close();
  assert.equal(await decryptOn(second), 'kept');
  await hosts[0].reboot();
  assert.equal(await decryptOn(first), 'kept');

  writePermit(hosts[0].path, { change: 'rotate' });
  assert.equal((await callOperator(first.data, 'RotateSeal', {})).Next?.Generation, 2);
  await Promise.all([first.stop(), second.stop()]);
  await install(nextSealPath(hosts[0].path));
  for (const node of await Promise.all(hosts.map(startNode))) {
    assert.equal(await decryptOn(node), 'kept');
    const { Generation, Rotating, KeyHostSince } = await callOperator(node.data, 'DescribeSeal', {});
    assert.deepEqual([Generation, Rotating, KeyHostSince], [2, false, 1]);
  }
});
