/** The customer's CA signs other certificates too, but only the cluster's own can vouch for its HSMs. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { canonicalJson } from '../../../src/base/text/canonical-json.ts';
import { hsmCertificate, newKey, signingRequest, signWith } from '../../../src/keys/hsm/certificates.ts';
import { encodeReceipt, RECEIPT_PREFIX } from '../../../src/keys/hsm/protocol/receipts.ts';
import { discardPasswordAt } from '../../../src/kms/key-stores/cloudhsm/discard-password.ts';
import { readStoreReceipt } from '../../../src/kms/key-stores/cloudhsm/receipt.ts';
import { ADMIN, ALICE } from '../../support/hsm-cluster.ts';
import { Impostor } from '../../support/impostor.ts';
import { TestKeyStore } from '../../support/key-store.ts';

const store = new TestKeyStore();
let id = '';
before(async () => {
  await store.start();
  id = await store.create();
});
after(() => store.stop());

for (const [what, subject] of [
  ['a cluster certificate for a different key', undefined],
  ['a web server’s certificate', { CN: 'www.example.com', O: 'Example' }],
] as const)
  test(`${what} gets no password`, async () => {
    const impostor = await Impostor.start({
      ca: store.cluster.ca,
      clusterId: store.cluster.clusterId,
      ...(subject !== undefined && { subject }),
    });
    const place = { zone: 'eu-central-1a', address: impostor.address, serves: true };
    store.shown = { hsms: [{ id: 'hsm-first234567', ...place }] };
    try {
      const { ConnectionErrorCode } = await store.connect(id, 'FAILED');
      assert.deepEqual([ConnectionErrorCode, impostor.heard], ['INTERNAL_ERROR', 0]);
    } finally {
      impostor.close();
      store.shown = {};
      await store.disconnect(id);
    }
  });

test('a receipt under another certificate of the CA is refused', async () => {
  const { peer: trusted } = await store.cluster.connect(store.hsms[0] ?? assert.fail());
  const clusterKey = newKey();
  const key = newKey();
  const clusterCertificate = store.cluster.ca.sign(signingRequest(clusterKey, trusted.clusterId));
  const place = { clusterId: trusted.clusterId, hsmId: 'hsm-first234567' };
  const statement = canonicalJson({ ...place, time: Date.now(), type: 'password', discarded: true });
  const forged = encodeReceipt({
    statement,
    certificate: hsmCertificate(key, place, 'active', clusterKey, clusterCertificate),
    clusterCertificate,
    signature: signWith(key)(Buffer.from(RECEIPT_PREFIX + statement)),
  });
  assert.throws(() => readStoreReceipt(forged, trusted), { code: 'untrusted' });
  const admin = await store.cluster.login(store.hsms[0] ?? assert.fail(), ADMIN);
  const signed = await admin.call('changePassword', ALICE);
  admin.close();
  assert.equal(readStoreReceipt(signed.receipt, trusted).type, 'password');
  assert.throws(() => readStoreReceipt(signed.receipt, { ...trusted, clusterId: 'cluster-other' }), {
    code: 'untrusted',
  });
});

test('a genuine receipt about another password does not prove that KMS has discarded its own', async () => {
  const admin = await store.cluster.login(store.hsms[0] ?? assert.fail(), ADMIN);
  const signed = await admin.call('changePassword', ALICE);
  const connection = { peer: admin.peer, call: async () => signed, close: () => admin.close() };
  await assert.rejects(discardPasswordAt({ connection } as never, { credential: {} } as never), {
    code: 'untrusted',
    message: /about something else/,
  });
});
