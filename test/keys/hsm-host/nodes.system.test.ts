/** Several nodes on PostgreSQL with one HSM host. The tests run in their order. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { HistoryFile } from '../../../src/audit-tree/history/history-file.ts';
import { initRepository } from '../../../src/backup/repository/folder.ts';
import * as model from '../../../src/base/aws/shapes/lockholm.ts';
import { ApiClient } from '../../../src/cli/client/api-client.ts';
import { keyInStore } from '../../custody-report/key-in-store.ts';
import { HsmUser } from '../../support/cloudhsm.ts';
import { lockholm } from '../../support/command-line.ts';
import { startHsmMachine, withHsmsAt } from '../../support/hsm-machine.ts';
import { startNodes } from '../../support/nodes.ts';
import { waitFor } from '../../support/polling.ts';
import { startPostgres } from '../../support/postgres.ts';
import { requirePrograms } from '../../support/programs.ts';
import type { TestServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

await requirePrograms('postgres');
const folder = await temporaryFolder();
const [postgres, machine] = await Promise.all([
  startPostgres(),
  startHsmMachine(join(folder.path, 'hsms'), 'localhost:0', { backupTarget: { kind: 'server' } }),
]);
const repository = join(folder.path, 'repository');
await initRepository(repository, 'repository');
// The first node leads, because it starts alone.
const server = await startNodes(await postgres.createDatabase(), 1, {
  args: [...withHsmsAt(machine), '--hsm-allow-list=127.0.0.1', '--backup', repository],
});
const leader = server.nodes[0] as TestServer;
const follower = await server.add();

const { credentials } = server;
const credentialsFile = join(folder.path, 'credentials');
await writeFile(
  credentialsFile,
  `[default]\naws_access_key_id = ${credentials.accessKeyId}\naws_secret_access_key = ${credentials.secretAccessKey}\n`,
);
const clients = new DisposableStack();
const userAt = (node: TestServer) =>
  clients.adopt(new HsmUser({ ...node, credentialsFile }), (user) => user.close());
const kmsAt = ({ endpoint }: TestServer) =>
  clients.adopt(new KMS({ endpoint, region: 'us-east-1', credentials }), (kms) => kms.destroy());
after(async () => {
  clients.dispose();
  await server.stop();
  await Promise.all([machine.stop(), postgres.destroy()]);
  await folder.remove();
});

const Plaintext = Buffer.from('attack at dawn');
const user = userAt(follower);
let made = { id: '', hsms: [''], KeyId: '' };

test('every node connects to a machine that a tenant adds through one, and forgets it after its removal', async (t) => {
  const config = join(folder.path, 'config');
  await writeFile(config, `[default]\nregion = us-east-1\nendpoint_url = ${follower.endpoint}\n`);
  const env = { HOME: folder.path, AWS_CONFIG_FILE: config, AWS_SHARED_CREDENTIALS_FILE: credentialsFile };
  const own = await startHsmMachine(join(folder.path, 'own'), '127.0.0.1:0', { profile: 'default', env });
  t.after(() => own.stop());
  const api = new ApiClient({
    endpoint: new URL(leader.endpoint),
    region: 'us-east-1',
    credentials,
    ca: undefined,
  });
  const { MachineId } = await waitFor('the other node', async () =>
    (await api.call(model, 'ListHsmMachines', {})).Machines.find(({ Connected }) => Connected),
  );
  // The next test fails if the follower still places HSMs there.
  await api.call(model, 'RemoveHsmMachine', { MachineId });
});

test('a cluster that is made through a follower is active on every node, and serves each key store pool', async () => {
  const { id, hsm } = await user.active();
  const hsms = [hsm, await user.join(id, hsm)];
  const { arn: KeyId } = await keyInStore({ kms: kmsAt(follower) }, user, id, hsm);
  made = { id, hsms, KeyId };
  const api = new ApiClient({
    endpoint: new URL(follower.endpoint),
    region: 'us-east-1',
    credentials,
    ca: undefined,
  });
  const { KeyIds, NewerKeyIds, Image } = await api.call(model, 'GetHsmImage', { ClusterId: id });
  assert.deepEqual(
    [KeyIds.length, NewerKeyIds, Image?.Target],
    [1, [], 'server'],
    'the new key is backed up',
  );
  for (const each of hsms) await userAt(leader).hsmReaches(id, each, 'ACTIVE');
  const { CiphertextBlob } = await kmsAt(leader).encrypt({ KeyId, Plaintext });
  assert.deepEqual(
    Buffer.from((await kmsAt(follower).decrypt({ CiphertextBlob })).Plaintext ?? []),
    Plaintext,
  );
});

test('the host keeps the last commit of the nodes, by which a copy of the database knows to stay away', async () => {
  const kept = await readFile(join(folder.path, 'hsms', 'last-commit'), 'latin1');
  assert.equal(kept.split(' ')[0], new HistoryFile(leader.data).content.history?.commit.id);
});

test('a follower has the leader make a backup', async () => {
  const { code, stderr } = await lockholm([
    'hsm',
    'backup',
    '--cluster-id',
    made.id,
    '--data',
    follower.data,
  ]);
  assert.equal(code, 0, stderr);
});

test('replacing every node locks no HSM, and the new leader changes the cluster', async () => {
  const { id, hsms, KeyId } = made;
  const next = await server.add();
  await follower.kill();
  await leader.stop();
  const late = userAt(next);
  for (const hsm of hsms) await late.hsmReaches(id, hsm, 'ACTIVE');
  await kmsAt(next).encrypt({ KeyId, Plaintext });
  await late.deleteHsm(id, hsms[1] ?? '');
  await waitFor('the key', () => kmsAt(next).encrypt({ KeyId, Plaintext }));
});
