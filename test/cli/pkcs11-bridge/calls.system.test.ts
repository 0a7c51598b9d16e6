/** What the bridge adds to an HSM: logins, sessions, operations in parts, and failover. */
import assert from 'node:assert/strict';
import { createCipheriv, createHash, generateKeyPairSync, privateDecrypt, randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { BridgedCluster } from '../../../src/cli/pkcs11-bridge/cluster.ts';
import { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import { CKA, CKG, CKK, CKM, CKO, CKU_USER } from '../../../src/keys/pkcs11/constants.ts';
import { ADMIN, ALICE, TestCluster } from '../../support/hsm-cluster.ts';
import { array, input, mechanism, PIN, ROOMY, TestApplication, template, u32, ulong } from './application.ts';
import { bridgeTo } from './cluster.ts';

const hsms = new TestCluster();
after(() => hsms.remove());
const first = await hsms.active();
const { cluster } = bridgeTo(hsms);

const SECRET = randomBytes(32);
const IV = randomBytes(16);
const AES = { CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.AES, VALUE: SECRET, ENCRYPT: true, DECRYPT: true };
const P256 = Buffer.from('06082a8648ce3d030107', 'hex');

/** Sends a message in parts that end at `cuts`, and joins the outputs. */
async function inParts(
  app: TestApplication,
  session: Buffer,
  way: 'Encrypt' | 'Decrypt',
  data: Buffer,
  cuts: number[],
) {
  const outputs: (Buffer | number)[] = [];
  for (const [index, end] of [...cuts, data.length].entries()) {
    const part = input(data.subarray(cuts[index - 1] ?? 0, end));
    const size = await app.output(`C_${way}Update`, session, part, u32(0));
    outputs.push(await app.output(`C_${way}Update`, session, part, size === 0 ? ROOMY : u32(size as number)));
  }
  return Buffer.concat([...outputs, await app.output(`C_${way}Final`, session, ROOMY)] as Buffer[]);
}

test('each application has its own login, and only crypto users log in', async () => {
  await using owner = new TestApplication(cluster);
  const key = await owner.handle('C_CreateObject', await owner.login(), template({ ...AES, TOKEN: true }));
  await using other = new TestApplication(cluster);
  const session = await other.open();
  assert.equal(await other.count(session, {}), 0);
  assert.equal(
    await other.result('C_EncryptInit', session, mechanism(CKM.AES_ECB), key),
    'CKR_USER_NOT_LOGGED_IN',
  );
  const login = (pin: string) => other.result('C_Login', session, ulong(CKU_USER), input(pin));
  assert.equal(await login(ALICE.password), 'CKR_PIN_INCORRECT');
  assert.equal(await login('alice:not-her-password'), 'CKR_PIN_INCORRECT');
  assert.equal(await login(`${ADMIN.user}:${ADMIN.password}`), 'CKR_USER_TYPE_INVALID');
  assert.equal(await login(PIN), 'CKR_OK');
  await other.call('C_EncryptInit', session, mechanism(CKM.AES_ECB), key);
  await other.call('C_Logout', session);
  assert.equal(await other.result('C_Encrypt', session, input(IV), ROOMY), 'CKR_OPERATION_NOT_INITIALIZED');
});

test('closing a session deletes its session objects and no stored one', async () => {
  await using app = new TestApplication(cluster);
  const kept = await app.login();
  const closed = await app.open();
  const readOnly = await app.open(0);
  const LABEL = 'closing';
  const stored = await app.handle('C_CreateObject', closed, template({ ...AES, LABEL, TOKEN: true }));
  await app.handle('C_CopyObject', closed, stored, template({}));
  const passing = await app.handle('C_CreateObject', closed, template({ ...AES, LABEL }));
  await app.handle('C_CopyObject', closed, passing, template({}));
  assert.equal(
    await app.result('C_SetAttributeValue', closed, passing, template({ TOKEN: true })),
    'CKR_ATTRIBUTE_READ_ONLY',
  );
  assert.equal(await app.result('C_DestroyObject', readOnly, stored), 'CKR_SESSION_READ_ONLY');
  assert.equal(await app.result('C_CopyObject', readOnly, stored, template({})), 'CKR_SESSION_READ_ONLY');
  await app.call('C_CloseSession', closed);
  assert.deepEqual([await app.count(kept, { LABEL }), await app.count(kept, { LABEL, TOKEN: true })], [2, 2]);
});

test('AES gives the same result whole and in parts, also beyond the size of one call', async () => {
  await using app = new TestApplication(cluster);
  const session = await app.login();
  const key = await app.handle('C_CreateObject', session, template(AES));
  const modes = [
    ['ecb', mechanism(CKM.AES_ECB), 600_000],
    ['cbc', mechanism(CKM.AES_CBC, array(IV)), 600_000],
    ['cbc', mechanism(CKM.AES_CBC_PAD, array(IV)), 600_001],
    ['ctr', mechanism(CKM.AES_CTR, ulong(128), array(IV)), 600_001],
    ['gcm', mechanism(CKM.AES_GCM, array(IV), ulong(0), u32(0xffff_ffff), ulong(128)), 512 * 1024],
  ] as const;
  for (const [mode, chosen, length] of modes) {
    const plaintext = randomBytes(length);
    const cipher = createCipheriv(
      `aes-256-${mode}` as 'aes-256-gcm',
      SECRET,
      mode === 'ecb' ? Buffer.alloc(0) : IV,
    );
    cipher.setAutoPadding(length % 16 !== 0);
    const ciphertext = Buffer.concat([
      cipher.update(plaintext),
      cipher.final(),
      ...(mode === 'gcm' ? [cipher.getAuthTag()] : []),
    ]);
    for (const [way, from, to] of [
      ['Encrypt', plaintext, ciphertext],
      ['Decrypt', ciphertext, plaintext],
    ] as const) {
      await app.call(`C_${way}Init`, session, chosen, key);
      assert.ok(
        to.equals(await inParts(app, session, way, from, [5, 16, 16, 50, 64])),
        `${way} ${mode} in parts`,
      );
      await app.call(`C_${way}Init`, session, chosen, key);
      assert.equal(await app.output(`C_${way}`, session, input(from), u32(to.length - 1)), to.length);
      assert.ok(
        to.equals((await app.output(`C_${way}`, session, input(from), u32(to.length))) as Buffer),
        `${way} ${mode}`,
      );
    }
  }
});

test('a counter never overflows between parts, and GCM returns nothing before its tag is verified', async () => {
  await using app = new TestApplication(cluster);
  const session = await app.login();
  const key = await app.handle('C_CreateObject', session, template(AES));
  await app.call('C_EncryptInit', session, mechanism(CKM.AES_CTR, ulong(1), array(Buffer.alloc(16))), key);
  await app.call('C_EncryptUpdate', session, input(SECRET), ROOMY);
  assert.equal(await app.result('C_EncryptUpdate', session, input(IV), ROOMY), 'CKR_DATA_LEN_RANGE');

  await app.call(
    'C_DecryptInit',
    session,
    mechanism(CKM.AES_GCM, array(IV), ulong(0), array(IV), ulong(128)),
    key,
  );
  assert.deepEqual(
    await app.output('C_DecryptUpdate', session, input(randomBytes(100)), ROOMY),
    Buffer.alloc(0),
  );
  assert.equal(await app.result('C_DecryptFinal', session, ROOMY), 'CKR_ENCRYPTED_DATA_INVALID');
});

test('a long message is hashed by the bridge and signed as its digest', async () => {
  await using app = new TestApplication(cluster);
  const session = await app.login();
  const templates = [template({ EC_PARAMS: P256, VERIFY: true }), template({ SIGN: true })];
  const pair = await app.call('C_GenerateKeyPair', session, mechanism(CKM.EC_KEY_PAIR_GEN), ...templates);
  const publicKey = pair.raw(8);
  const privateKey = pair.raw(8);
  const message = randomBytes(2_000_000);
  await app.call('C_SignInit', session, mechanism(CKM.ECDSA_SHA256), privateKey);
  for (const part of [message.subarray(0, 9), message.subarray(9, -9), message.subarray(-9)])
    await app.call('C_SignUpdate', session, input(part));
  assert.equal(await app.output('C_SignFinal', session, u32(0)), 64);
  const signature = input((await app.output('C_SignFinal', session, ROOMY)) as Buffer);
  await app.call('C_VerifyInit', session, mechanism(CKM.ECDSA), publicKey);
  await app.call('C_Verify', session, input(createHash('sha256').update(message).digest()), signature);
  await app.call('C_VerifyInit', session, mechanism(CKM.ECDSA_SHA256), publicKey);
  assert.equal(
    await app.result('C_Verify', session, input(message.subarray(1)), signature),
    'CKR_SIGNATURE_INVALID',
  );
});

test('a key that was just used to sign is checked again after it changes', async () => {
  await using app = new TestApplication(cluster);
  const session = await app.login();
  const key = await app.handle(
    'C_GenerateKey',
    session,
    mechanism(CKM.GENERIC_SECRET_KEY_GEN),
    template({ VALUE_LEN: 32, SIGN: true }),
  );
  await app.call('C_SignInit', session, mechanism(CKM.SHA256_HMAC), key);
  await app.call('C_Sign', session, input(IV), ROOMY);
  await app.call('C_SetAttributeValue', session, key, template({ SIGN: false }));
  assert.equal(
    await app.result('C_SignInit', session, mechanism(CKM.SHA256_HMAC), key),
    'CKR_KEY_FUNCTION_NOT_PERMITTED',
  );
});

test('asking for the size of a wrapped key stores no receipt', async () => {
  await using app = new TestApplication(cluster);
  const session = await app.login();
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const MODULUS = Buffer.from(publicKey.export({ format: 'jwk' }).n ?? '', 'base64url');
  const rsa = {
    CLASS: CKO.PUBLIC_KEY,
    KEY_TYPE: CKK.RSA,
    MODULUS,
    PUBLIC_EXPONENT: Buffer.of(1, 0, 1),
    WRAP: true,
  };
  const wrapping = await app.handle('C_CreateObject', session, template(rsa));
  const key = await app.handle(
    'C_CreateObject',
    session,
    template({ ...AES, TOKEN: true, EXTRACTABLE: true }),
  );
  const oaep = mechanism(
    CKM.RSA_PKCS_OAEP,
    ulong(CKM.SHA_1),
    ulong(CKG.MGF1_SHA1),
    ulong(0),
    u32(0xffff_ffff),
  );
  const wrap = (capacity: number) => app.output('C_WrapKey', session, oaep, wrapping, key, u32(capacity));
  assert.deepEqual([await wrap(0), await wrap(255)], [256, 256]);
  assert.deepEqual(privateDecrypt(privateKey, (await wrap(256)) as Buffer), SECRET);
  const { receipts } = await (await hsms.login(first)).call('listExports', { handle: key.toString('hex') });
  assert.equal(receipts.length, 1);
});

test('a call that creates a key is not repeated if its reply is lost', async () => {
  const lossy = new BridgedCluster({
    id: hsms.clusterId,
    report: () => undefined,
    members: async () => [
      {
        address: 'lossy',
        async connect() {
          const connection = await hsms.connect(first);
          const call = connection.call.bind(connection);
          connection.call = async (name, request) => {
            const reply = await call(name, request);
            if (name === 'createObject') throw new HsmError('unavailable', 'the reply was lost');
            return reply;
          };
          return connection;
        },
      },
    ],
  });
  await using app = new TestApplication(lossy);
  const session = await app.login();
  assert.equal(
    await app.result('C_CreateObject', session, template({ ...AES, TOKEN: true, LABEL: 'once' })),
    'CKR_DEVICE_ERROR',
  );
  assert.equal(await app.count(session, { LABEL: 'once' }), 1);
});

test('a nested attribute is not sent if its buffer is too small', async () => {
  await using app = new TestApplication(cluster);
  const session = await app.login();
  const nested = Buffer.concat([
    u32(1),
    u32(CKA.UNWRAP_TEMPLATE),
    Buffer.of(1),
    u32(24),
    template({ LABEL: 'eleven long' }),
  ]);
  const limited = await app.handle(
    'C_GenerateKey',
    session,
    mechanism(CKM.AES_KEY_GEN),
    Buffer.concat([u32(2), template({ VALUE_LEN: 16 }).subarray(4), nested.subarray(4)]),
  );
  const read = async (capacity: number) => {
    const wanted = Buffer.concat([1, CKA.UNWRAP_TEMPLATE, 24, 1, 0, capacity].map(u32));
    const reader = await app.call('C_GetAttributeValue', session, limited, wanted);
    // These are the counts and types of both levels, and the size of the template.
    reader.raw(21);
    return reader.u8() === 0 ? undefined : reader.raw(19).subarray(8).toString();
  };
  assert.deepEqual([await read(10), await read(11)], [undefined, 'eleven long']);
});

test('after a change of password the application is logged out, and does not try the old one again', async () => {
  const admin = await hsms.login(first, ADMIN);
  await admin.call('createUser', { user: 'bob', password: 'first-password', role: 1 });
  await using app = new TestApplication(cluster);
  const session = await app.login('bob:first-password');
  await admin.call('changePassword', { user: 'bob', password: 'second-password' });
  for (let call = 0; call < 3; call += 1)
    assert.equal(await app.result('C_GenerateRandom', session, u32(8)), 'CKR_USER_NOT_LOGGED_IN');
  const { users } = await admin.call('listUsers', {});
  assert.equal(users.find(({ user }) => user === 'bob')?.failures, 1);
  await app.call('C_Login', session, ulong(CKU_USER), input('bob:second-password'));
});

test('an operation continues on another HSM, and on the first one after it is unlocked again', async () => {
  const second = await hsms.join(first, 'hsm-second23456');
  const { cluster, log } = bridgeTo(hsms);
  await using app = new TestApplication(cluster);
  const session = await app.login();
  const stored = await app.handle('C_CreateObject', session, template({ ...AES, TOKEN: true }));
  const passing = await app.handle('C_CreateObject', session, template(AES));
  await app.call('C_EncryptInit', session, mechanism(CKM.AES_CBC, array(IV)), stored);
  const begun = (await app.output('C_EncryptUpdate', session, input(IV), ROOMY)) as Buffer;
  await first.kill();
  const continued = (await app.output('C_EncryptUpdate', session, input(IV), ROOMY)) as Buffer;
  const expected = createCipheriv('aes-256-cbc', SECRET, IV).update(Buffer.concat([IV, IV]));
  assert.deepEqual(Buffer.concat([begun, continued]), expected);
  assert.equal(log.at(-1), 'alice now uses the HSM at hsm-second23456.');
  assert.equal(
    await app.result('C_DecryptInit', session, mechanism(CKM.AES_ECB), passing),
    'CKR_KEY_HANDLE_INVALID',
  );

  await second.kill();
  assert.equal(
    await app.result('C_DecryptInit', session, mechanism(CKM.AES_ECB), stored),
    'CKR_DEVICE_ERROR',
  );
  await first.start();
  await hsms.unlock(first);
  await app.call('C_DecryptInit', session, mechanism(CKM.AES_ECB), stored);
});
