/**
 * `lockholm hsm` against an impostor that has a certificate from the customer's CA but is not in the cluster.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { assertDefined, parseAccountId } from '../../src/base/ids.ts';
import type { ClusterEntry } from '../../src/cloudhsm/operator/cluster-directory.ts';
import { listHsmClusters } from '../../src/cloudhsm/operator/list-hsm-clusters.ts';
import {
  certificateFingerprint,
  keyFingerprintOf,
  parseCertificate,
} from '../../src/keys/hsm/protocol/chain.ts';
import { TestCluster } from '../support/hsm-cluster.ts';
import { HsmCommands } from '../support/hsm-command.ts';
import type { HostedHsm } from '../support/hsm-host.ts';
import { Impostor } from '../support/impostor.ts';
import { region, startOperator, type TestOperator } from '../support/operator.ts';

const cluster = new TestCluster();
let hsm: HostedHsm;
let commands: HsmCommands;
let operator: TestOperator;
let impostor: Impostor;
/** Where the server says that the HSM is. */
let address: HostedHsm['address'];
before(async () => {
  hsm = await cluster.active();
  commands = new HsmCommands(cluster);
  impostor = await Impostor.start({ ca: cluster.ca, clusterId: cluster.clusterId });
  operator = await startOperator({ more: () => [listHsmClusters({ everywhere })] });
});
after(async () => {
  impostor.close();
  await operator.stop();
  await cluster.remove();
});

async function everywhere(): Promise<readonly ClusterEntry[]> {
  const { clusterCertificate, trustAnchor } = await hsm.describe();
  const zone = 'us-east-1a';
  const { hsmId: id } = hsm.plan;
  return [
    {
      account: assertDefined(parseAccountId('111122223333'), 'account'),
      region,
      id: cluster.clusterId,
      state: 'ACTIVE',
      tenantHosts: [],
      start: 'manual',
      trustAnchor,
      clusterCertificate,
      clusterCertificateFingerprint: certificateFingerprint(parseCertificate(clusterCertificate)),
      firstKey: keyFingerprintOf(parseCertificate(clusterCertificate)),
      family: cluster.clusterId,
      lost: [],
      hsms: [
        {
          id,
          zone,
          address,
          state: 'active',
          serves: true,
          identity: '',
          isExpired: false,
          isDead: false,
          created: 0,
        },
      ],
    },
  ];
}

const listUsers = ['user', 'list', '--user', 'admin', '--password-file', 'admin.txt'];
const lookedUp = () =>
  commands.run([...listUsers, '--cluster-id', cluster.clusterId, '--data', operator.data]);

test("an HSM selected by id gets a password only if it chains to the cluster's certificate", async () => {
  address = hsm.address;
  const { code, stderr } = await lookedUp();
  assert.equal(code, 0, stderr);
  address = impostor.address;
  const refused = await lookedUp();
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /issuer is not the certificate of this cluster\. Nothing was sent to it/);
  assert.equal(impostor.heard, 0);
});

test('an HSM selected by address gets no password if its certificate is for something else', async () => {
  const subject = { CN: 'www.example.com', O: 'Example' };
  const web = await Impostor.start({ ca: cluster.ca, clusterId: cluster.clusterId, subject });
  try {
    const hsmOption = ['--hsm', `127.0.0.1:${web.address.port}`];
    const { code, stderr } = await commands.run([...listUsers, ...hsmOption]);
    assert.equal(code, 1);
    assert.match(stderr, /issuer is not the certificate of a cluster\. Nothing was sent to it/);
    assert.equal(web.heard, 0);
  } finally {
    web.close();
  }
});
