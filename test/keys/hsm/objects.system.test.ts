/** Objects of PKCS #11 in a cluster: sessions, bounds, replication and restarts. */
import assert from 'node:assert/strict';
import { createCipheriv, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { encodeAttribute } from '../../../src/keys/hsm/protocol/attributes.ts';
import { MAX_OBJECTS_OF_SESSION } from '../../../src/keys/hsm/protocol/values.ts';
import { CKM, CKO } from '../../../src/keys/pkcs11/constants.ts';
import { ADMIN, refusal, TestCluster } from '../../support/hsm-cluster.ts';
import type { HostedHsm } from '../../support/hsm-host.ts';
import { AES, ObjectClient, READABLE, WRAPS } from '../../support/hsm-objects.ts';

const cluster = new TestCluster();
const BOB = { user: 'bob', password: 'bob-password' };
const TEXT = Buffer.alloc(32, 5);
const CERTIFICATE = { CLASS: CKO.CERTIFICATE, CERTIFICATE_TYPE: 0, VALUE: TEXT } as const;
const STORED = { TOKEN: true } as const;
let first: HostedHsm;
let second: HostedHsm;
let alice: ObjectClient;
const login = async (hsm: HostedHsm, who?: typeof BOB) => new ObjectClient(await cluster.login(hsm, who));
before(async () => {
  first = await cluster.active({ mode: 'automatic' });
  await (await cluster.login(first, ADMIN)).call('createUser', { ...BOB, role: 1 });
  second = await cluster.join(first, 'hsm-second23456');
  alice = await login(first);
});
after(() => cluster.remove());

const refused = async (call: Promise<unknown>, code: string) => assert.equal(await refusal(call), code);

test('CTR agrees with OpenSSL, and parameters that would repeat a key stream are refused', async () => {
  const key = randomBytes(24);
  const iv = Buffer.alloc(16, 0xfe);
  const handle = await alice.create({ ...AES, VALUE: key });
  const ctr = { type: CKM.AES_CTR, iv, counterBits: 8 };
  assert.deepEqual(
    await alice.encrypt(handle, ctr, TEXT),
    createCipheriv('aes-192-ctr', key, iv).update(TEXT),
  );
  await refused(alice.encrypt(handle, ctr, Buffer.alloc(33)), 'data-length');
  await refused(
    alice.encrypt(handle, { type: CKM.AES_GCM, iv: Buffer.alloc(12), tagBits: 128 }, TEXT),
    'mechanism-parameter',
  );
  await refused(alice.decrypt(handle, { type: CKM.AES_GCM, iv, tagBits: 32 }, TEXT), 'mechanism-parameter');
  await refused(
    alice.encrypt(await alice.secret({ ALLOWED_MECHANISMS: encodeAttribute(CKM.AES_GCM) }), ctr, TEXT),
    'mechanism',
  );
});

test('session objects are bounded, private to their login, and end with it', async () => {
  const own = await login(first);
  const [handle = ''] = await Promise.all(Array.from({ length: MAX_OBJECTS_OF_SESSION }, () => own.secret()));
  await refused(own.secret(), 'full');
  await refused(alice.get(handle, 'LABEL'), 'not-found');
  await own.connection.call('logout', {});
  await own.connection.call('login', { ...BOB, alone: false });
  assert.deepEqual(await own.find({ TOKEN: false }), []);
  await refused(own.create({ ...CERTIFICATE, VALUE: Buffer.alloc(9 * 1024) }), 'attribute-value');
  const large = await own.create({ CLASS: CKO.DATA, ...STORED, VALUE: Buffer.alloc(5000) });
  await refused(own.set(large, { VALUE: Buffer.alloc(5000, 1) }), 'attribute-value');
  await refused(own.secret({ LABEL: '\u001b[2J' }), 'attribute-value');
  await refused(own.secret({ ...STORED, MODIFIABLE: false, DESTROYABLE: false }), 'template-inconsistent');
});

test('other users see public keys and certificates, but no data objects', async () => {
  const { publicHandle } = await alice.pair('ed25519', { ...STORED, ID: 'seen' }, { ...STORED, ID: 'seen' });
  const certificate = await alice.create({ ...CERTIFICATE, ...STORED, ID: 'seen' });
  await alice.create({ ...CERTIFICATE, ...STORED, ID: 'seen', PRIVATE: true });
  const data = await alice.create({ CLASS: CKO.DATA, ...STORED, PRIVATE: false, VALUE: TEXT });
  const bob = await login(second, BOB);
  assert.deepEqual(await bob.find({ ID: 'seen' }), [publicHandle, certificate].sort());
  await refused(bob.get(data, 'VALUE'), 'not-found');
});

test('concurrent changes on two members undo neither a restriction nor a deletion', async () => {
  const there = await login(second);
  for (let round = 0; round < 3; round += 1) {
    const kept = await alice.secret({ ...STORED, EXTRACTABLE: true });
    const gone = await alice.secret(STORED);
    await Promise.allSettled([
      alice.set(kept, { EXTRACTABLE: false }),
      alice.connection.call('deleteKey', { handle: gone }),
      there
        .set(kept, { LABEL: 'renamed', EXTRACTABLE: true })
        .catch(() => there.set(kept, { LABEL: 'renamed' })),
      there.set(gone, { LABEL: 'renamed' }),
    ]);
    for (const each of [alice, there]) {
      assert.deepEqual(
        [await each.flag(kept, 'EXTRACTABLE'), String(await each.get(kept, 'LABEL'))],
        [false, 'renamed'],
      );
      await refused(each.get(gone, 'LABEL'), 'not-found');
    }
  }
});

test('a key pair and its changed attributes survive a kill, and no key leaves while a member is down', async () => {
  const { publicHandle, privateHandle } = await alice.pair(
    'secp384r1',
    { ...STORED, EXTRACTABLE: true },
    STORED,
  );
  const readable = await alice.secret({ ...STORED, ...READABLE });
  await alice.set(privateHandle, { EXTRACTABLE: false });
  await first.kill();
  const there = await login(second);
  const mechanism = { type: CKM.ECDSA_SHA384 };
  const signature = await there.sign(privateHandle, mechanism, TEXT);
  await refused(there.get(readable, 'VALUE'), 'members-down');
  await refused(there.wrap(readable, await there.secret(WRAPS)), 'members-down');
  await refused(there.set(readable, { SENSITIVE: true }), 'members-down');
  await first.start();
  await cluster.pair(first, second);
  await cluster.reaches(first, 'active');
  alice = await login(first);
  await alice.verify(publicHandle, mechanism, TEXT, signature);
  assert.equal(await alice.flag(privateHandle, 'EXTRACTABLE'), false);
});
