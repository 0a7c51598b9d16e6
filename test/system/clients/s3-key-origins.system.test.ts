/**
 * SSE-KMS under keys whose material KMS did not generate, with the AWS SDK for JavaScript. Objects cannot be
 * read while the material is unavailable.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { S3, S3ServiceException } from '@aws-sdk/client-s3';
import { HsmUser } from '../../support/cloudhsm.ts';
import { waitFor } from '../../support/polling.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { wraps } from '../../support/wrapping.ts';
import { readCredentials } from './environment.ts';

// Subjects: src/s3/ src/kms/

const Bucket = 'origins';
const TEXT = 'under a key from elsewhere';
let server: TestServer;
let kms: KMS;
let s3: S3;
before(async () => {
  server = await startServer();
  const credentials = readCredentials(server.credentialsFile);
  const options = { endpoint: server.endpoint, region: 'us-east-1', credentials };
  kms = new KMS(options);
  s3 = new S3({ ...options, forcePathStyle: true });
  await s3.createBucket({ Bucket });
});
after(async () => {
  kms.destroy();
  s3.destroy();
  await server.stop();
});

const put = (Key: string, SSEKMSKeyId: string) =>
  s3.putObject({ Bucket, Key, Body: TEXT, ServerSideEncryption: 'aws:kms', SSEKMSKeyId });
const get = async (Key: string) => (await s3.getObject({ Bucket, Key })).Body?.transformToString();

/** Neither what is there can be read, nor is anything new put; what is known without the key still is. */
async function isAway(Key: string, keyArn: string): Promise<void> {
  const refused = (error: unknown): boolean => {
    assert.ok(error instanceof S3ServiceException, String(error));
    assert.deepEqual([error.name, error.$metadata.httpStatusCode], ['KMS.KMSInvalidStateException', 400]);
    assert.equal(error.$metadata.attempts, 1);
    assert.doesNotMatch(JSON.stringify(error), new RegExp(TEXT));
    return true;
  };
  await assert.rejects(get(Key), refused);
  await assert.rejects(s3.getObject({ Bucket, Key, Range: 'bytes=0-3' }), refused);
  await assert.rejects(put(`${Key}-new`, keyArn), refused);
  const head = await s3.headObject({ Bucket, Key });
  assert.deepEqual([head.ContentLength, head.SSEKMSKeyId], [TEXT.length, keyArn]);
  const { Contents } = await s3.listObjectsV2({ Bucket, Prefix: Key });
  assert.deepEqual(
    Contents?.map((each) => each.Key),
    [Key],
  );
}

test('an object under an imported key is readable only while the material is present', async () => {
  const { KeyId = '', Arn = '' } = (await kms.createKey({ Origin: 'EXTERNAL' })).KeyMetadata ?? {};
  const material = randomBytes(32);
  const bringIn = async () => {
    const WrappingAlgorithm = 'RSAES_OAEP_SHA_256';
    const made = await kms.getParametersForImport({ KeyId, WrappingAlgorithm, WrappingKeySpec: 'RSA_2048' });
    assert.ok(made.PublicKey);
    await kms.importKeyMaterial({
      KeyId,
      ImportToken: made.ImportToken,
      EncryptedKeyMaterial: wraps[WrappingAlgorithm]?.(made.PublicKey, material),
      ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
    });
  };
  await bringIn();
  await put('imported', Arn);
  assert.equal(await get('imported'), TEXT);
  await kms.deleteImportedKeyMaterial({ KeyId });
  await isAway('imported', Arn);
  await bringIn();
  assert.equal(await get('imported'), TEXT);
});

test('an object under an HSM key is readable only while the key store is connected', async (t) => {
  const user = new HsmUser(server);
  t.after(() => user.close());
  const { id: CloudHsmClusterId, hsm } = await user.active();
  await user.join(CloudHsmClusterId, hsm);
  const admin = await user.login(CloudHsmClusterId, hsm);
  const password = { user: 'kmsuser', password: 'kmsuser-password-1' };
  await admin.call('createUser', { ...password, role: 1 });
  const { CustomKeyStoreId } = await kms.createCustomKeyStore({
    CustomKeyStoreName: 'store',
    CloudHsmClusterId,
    TrustAnchorCertificate: user.ca.certificate,
    KeyStorePassword: password.password,
  });
  const reaches = (state: string) =>
    waitFor(state, async () => {
      const { CustomKeyStores } = await kms.describeCustomKeyStores({ CustomKeyStoreId });
      return CustomKeyStores?.[0]?.ConnectionState === state || undefined;
    });
  const connect = async () => {
    await kms.connectCustomKeyStore({ CustomKeyStoreId });
    await reaches('CONNECTED');
  };
  await connect();
  const { KeyMetadata } = await kms.createKey({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId });
  const arn = KeyMetadata?.Arn ?? '';
  await put('in-hsm', arn);
  assert.equal(await get('in-hsm'), TEXT);
  await kms.disconnectCustomKeyStore({ CustomKeyStoreId });
  await reaches('DISCONNECTED');
  await isAway('in-hsm', arn);
  // A disconnect leaves `kmsuser` with an unknown password.
  const next = { user: 'kmsuser', password: 'kmsuser-password-2' };
  await admin.call('changePassword', next);
  await kms.updateCustomKeyStore({ CustomKeyStoreId, KeyStorePassword: next.password });
  await connect();
  assert.equal(await get('in-hsm'), TEXT);
});
