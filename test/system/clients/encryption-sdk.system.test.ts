/** The AWS Encryption SDK while its key lives, in JavaScript and in Python. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import {
  buildAwsKmsMrkAwareDiscoveryMultiKeyringNode,
  buildAwsKmsMrkAwareStrictMultiKeyringNode,
  buildClient,
  CommitmentPolicy,
  KmsKeyringNode,
} from '@aws-crypto/client-node';
import {
  CancelKeyDeletionCommand,
  CreateAliasCommand,
  CreateKeyCommand,
  DisableKeyCommand,
  EnableKeyCommand,
  type KMSClient,
  ReplicateKeyCommand,
  RotateKeyOnDemandCommand,
  ScheduleKeyDeletionCommand,
} from '@aws-sdk/client-kms';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { clientEnvironment, kmsClient } from './environment.ts';
import { runPythonSuite } from './python-suite.ts';

// Subjects: src/kms/ src/keys/engine/ test/system/clients/encryption_sdk_life.py
await requirePrograms('python-clients');

let server: TestServer;
let kms: KMSClient;
before(async () => {
  server = await startServer();
  // The SDK makes its own clients, from the environment.
  Object.assign(process.env, clientEnvironment(server));
  kms = kmsClient(server);
});
after(async () => {
  kms.destroy();
  await server.stop();
});

const { encrypt, decrypt } = buildClient(CommitmentPolicy.REQUIRE_ENCRYPT_REQUIRE_DECRYPT);
const plaintext = Buffer.from('attack at dawn');
const encryptionContext = { purpose: 'test' };

const keyring = (generatorKeyId: string, ...keyIds: string[]) =>
  new KmsKeyringNode({ generatorKeyId, keyIds });

const createKey = async (): Promise<string> => {
  const { KeyMetadata } = await kms.send(new CreateKeyCommand({}));
  return KeyMetadata?.Arn ?? '';
};

const opens = async (message: Buffer, arn: string): Promise<void> => {
  const opened = await decrypt(keyring(arn), message);
  assert.deepEqual(opened.plaintext, plaintext);
  assert.equal(opened.messageHeader.encryptionContext.purpose, 'test');
};

test('the Encryption SDK for JavaScript works throughout the life cycle of a key', async () => {
  const arn = await createKey();
  const KeyId = arn;
  const alias = arn.replace(/key\/.*$/, 'alias/encryption-sdk');
  await kms.send(new CreateAliasCommand({ AliasName: 'alias/encryption-sdk', TargetKeyId: KeyId }));
  const { result: byAlias } = await encrypt(keyring(alias), plaintext, { encryptionContext });
  await opens(byAlias, arn);

  const { result: message } = await encrypt(keyring(arn), plaintext, { encryptionContext });
  await kms.send(new RotateKeyOnDemandCommand({ KeyId }));
  await opens(message, arn);
  await opens((await encrypt(keyring(arn), plaintext, { encryptionContext })).result, arn);

  await kms.send(new DisableKeyCommand({ KeyId }));
  await assert.rejects(decrypt(keyring(arn), message), /is disabled/);
  await assert.rejects(encrypt(keyring(arn), plaintext, { encryptionContext }), /is disabled/);
  await kms.send(new EnableKeyCommand({ KeyId }));
  await opens(message, arn);

  await kms.send(new ScheduleKeyDeletionCommand({ KeyId, PendingWindowInDays: 7 }));
  await assert.rejects(decrypt(keyring(arn), message), /is pending deletion/);
  await kms.send(new CancelKeyDeletionCommand({ KeyId }));
  await kms.send(new EnableKeyCommand({ KeyId }));
  await opens(message, arn);
});

test('a message under two keys decrypts with either, but not with a third', async () => {
  const one = await createKey();
  const two = await createKey();
  const three = await createKey();
  const { result } = await encrypt(keyring(one, two), plaintext, { encryptionContext });
  await opens(result, one);
  await opens(result, two);
  await assert.rejects(decrypt(keyring(three), result), /data ?key/i);
});

test('a message under a multi-Region key decrypts in each Region that has a replica', async () => {
  const { KeyMetadata } = await kms.send(new CreateKeyCommand({ MultiRegion: true }));
  const arn = KeyMetadata?.Arn ?? '';
  const strict = buildAwsKmsMrkAwareStrictMultiKeyringNode;
  const { result } = await encrypt(strict({ generatorKeyId: arn }), plaintext, { encryptionContext });
  const replica = arn.replace('us-east-1', 'eu-west-3');
  await assert.rejects(decrypt(strict({ generatorKeyId: replica }), result), /Unable to decrypt data key/);
  await kms.send(new ReplicateKeyCommand({ KeyId: arn, ReplicaRegion: 'eu-west-3' }));
  const found = buildAwsKmsMrkAwareDiscoveryMultiKeyringNode({ regions: ['eu-west-3'] });
  for (const keyring of [strict({ generatorKeyId: replica }), found])
    assert.deepEqual((await decrypt(keyring, result)).plaintext, plaintext);
  const back = await encrypt(strict({ generatorKeyId: replica }), plaintext, { encryptionContext });
  assert.deepEqual((await decrypt(strict({ generatorKeyId: arn }), back.result)).plaintext, plaintext);
});

test('the Encryption SDK for Python works throughout the life cycle of a key', () =>
  runPythonSuite('encryption_sdk_life', server, 4));
