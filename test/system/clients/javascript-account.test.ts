/**
 * Tests an account with the AWS SDK for JavaScript: its keys in pages, managed keys, and operations that are
 * not built yet.
 */
import assert from 'node:assert/strict';
import { createPublicKey, verify } from 'node:crypto';
import { after, before, test } from 'node:test';
import {
  CreateKeyCommand,
  DecapsulateCommand,
  DescribeKeyCommand,
  DisableKeyCommand,
  EncapsulateCommand,
  GetPublicKeyCommand,
  type KMSClient,
  KMSInvalidSignatureException,
  KMSServiceException,
  paginateListKeys,
  ScheduleKeyDeletionCommand,
  SignCommand,
  UnsupportedOperationException,
  VerifyCommand,
} from '@aws-sdk/client-kms';
import { startServer, type TestServer } from '../../support/server.ts';
import { kmsClient } from './environment.ts';
import { collect, fails } from './sdk.ts';

let server: TestServer;
let kms: KMSClient;
before(async () => {
  server = await startServer();
  kms = kmsClient(server);
});
after(async () => {
  kms.destroy();
  await server.stop();
});

test('keys are listed in pages, each once', async () => {
  const created: (string | undefined)[] = [];
  for (let count = 0; count < 7; count += 1) {
    created.push((await kms.send(new CreateKeyCommand({}))).KeyMetadata?.KeyId);
  }
  const { all, count } = await collect(
    paginateListKeys({ client: kms, pageSize: 3 }, {}),
    (page) => page.Keys,
  );
  const ids = all.map(({ KeyId }) => KeyId);
  assert.equal(new Set(ids).size, ids.length);
  assert.equal(count, Math.ceil(ids.length / 3));
  for (const id of created) assert.ok(ids.includes(id));
});

test('an AWS managed key is created on first use of its alias, and cannot be changed', async () => {
  const { KeyMetadata } = await kms.send(new DescribeKeyCommand({ KeyId: 'alias/aws/s3' }));
  const KeyId = KeyMetadata?.KeyId;
  assert.equal(KeyMetadata?.KeyManager, 'AWS');
  const again = await kms.send(new DescribeKeyCommand({ KeyId: 'alias/aws/s3' }));
  assert.equal(again.KeyMetadata?.KeyId, KeyId);
  await assert.rejects(kms.send(new ScheduleKeyDeletionCommand({ KeyId })), KMSServiceException);
  await assert.rejects(kms.send(new DisableKeyCommand({ KeyId })), KMSServiceException);
});

test('unsupported features return an error', async () => {
  await fails(
    kms.send(new CreateKeyCommand({ KeySpec: 'SM2', KeyUsage: 'SIGN_VERIFY' })),
    UnsupportedOperationException,
  );
});

test('asymmetric keys work with the SDK', async () => {
  const made = await kms.send(new CreateKeyCommand({ KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' }));
  const KeyId = made.KeyMetadata?.KeyId;
  const Message = Buffer.from('attack at dawn');
  const signed = { KeyId, Message, SigningAlgorithm: 'ECDSA_SHA_256' } as const;
  const { Signature } = await kms.send(new SignCommand(signed));
  const { PublicKey } = await kms.send(new GetPublicKeyCommand({ KeyId }));
  assert.ok(PublicKey !== undefined && Signature !== undefined);
  const key = createPublicKey({ key: Buffer.from(PublicKey), format: 'der', type: 'spki' });
  assert.ok(verify('sha256', Message, key, Signature));
  assert.equal((await kms.send(new VerifyCommand({ ...signed, Signature }))).SignatureValid, true);
  const other = { ...signed, Message: Buffer.from('at noon'), Signature };
  await fails(kms.send(new VerifyCommand(other)), KMSInvalidSignatureException);

  const kem = await kms.send(
    new CreateKeyCommand({ KeySpec: 'ML_KEM_768', KeyUsage: 'ENCAPSULATE_DECAPSULATE' }),
  );
  const how = { KeyId: kem.KeyMetadata?.KeyId, EncapsulationAlgorithm: 'ML_KEM' } as const;
  const { SharedSecret, SharedSecretCiphertextBlob } = await kms.send(new EncapsulateCommand(how));
  const opened = await kms.send(new DecapsulateCommand({ ...how, SharedSecretCiphertextBlob }));
  assert.deepEqual(opened.SharedSecret, SharedSecret);
});
