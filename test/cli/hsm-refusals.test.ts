/** Refusals of the commands for quorums and restores that need a real HSM. */
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { addressText } from '../../src/base/net/address.ts';
import { registerKeyStore } from '../../src/cli/commands/key-store/index.ts';
import { formatSecrets, secretsFileName } from '../../src/cli/terminal/secrets-file.ts';
import { makeCustomerCa } from '../support/customer-ca.ts';
import { TestCluster } from '../support/hsm-cluster.ts';
import { HsmCommands } from '../support/hsm-command.ts';
import vectors from '../vectors/hsm-image.json' with { type: 'json' };
import { assertRefused, scriptServer } from './scripted-server.ts';

const cluster = new TestCluster();
after(() => cluster.remove());
const hsm = await cluster.active();
const commands = new HsmCommands(cluster, hsm);

test('a malformed quorum or request id is a usage error', async () => {
  for (const size of ['0', '1.5', '99'])
    await commands.fails(2, /must be a number from 1 to/, 'quorum', size);
  await commands.fails(2, /must be 12 hexadecimal digits/, 'approve', '0123456789abc');
});

test('a cluster without a quorum says that one person can export a key', async () => {
  assert.match(await commands.admin('quorum'), /has no quorum, so one person can export a key/);
});

async function lock(): Promise<void> {
  await hsm.stop();
  await hsm.start();
  await cluster.reaches(hsm, 'locked');
}

test('if no HSM can be asked for its requests, the reason is shown', async () => {
  await lock();
  await commands.fails(1, /is locked/, 'approve', '--user', 'admin', '--password-file', 'admin.txt');
});

/** Restores a cluster of this CA, for which the server reports the locked HSM. */
async function restore(t: TestContext, ca: string, unlockCode: string) {
  await lock();
  const Hsms = [
    { HsmId: hsm.plan.hsmId, State: 'DEGRADED', StateCode: 'LOCKED', EniIp: addressText(hsm.address) },
  ] as const;
  const { run, write } = scriptServer(t, registerKeyStore, {
    DescribeClusters: { Clusters: [{ State: 'DEGRADED', Hsms, Certificates: { ClusterCertificate: ca } }] },
    DescribeCustomKeyStores: {},
    GetHsmImage: { KeyIds: [], NewerKeyIds: [], HsmMissingKeyIds: [] },
    TagResource: {},
  });
  const { clusterId } = cluster;
  const secrets = { clusterId, unlockCode, password: undefined, recoveryKey: undefined, trustAnchor: ca };
  write(`secrets/${secretsFileName(clusterId)}`, formatSecrets(secrets));
  return run('key-store', 'restore', cluster.clusterId, '--secrets', 'secrets');
}

test('a restore names the HSM that the unlock code does not open', async (t) => {
  const outcome = await restore(t, cluster.ca.certificate, vectors.unlockCode);
  assertRefused(outcome, /The unlock code is not the one that opens hsm-first234567 of/);
});

test('a restore does not try to unlock an HSM of another CA', async (t) => {
  const outcome = await restore(t, makeCustomerCa().certificate, cluster.unlockCode);
  assertRefused(outcome, /the trust anchor did not sign.*Nothing was sent to it/);
  assert.doesNotMatch(outcome.stderr, /Unlocking/);
});
