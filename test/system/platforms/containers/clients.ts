/** Stock clients for a server in a container, and for the access key that it prints. */
import assert from 'node:assert/strict';
import { CreateKeyCommand, DecryptCommand, EncryptCommand, type KMSClient } from '@aws-sdk/client-kms';

/** Returns a client's settings, with the first access key in `output`. */
export function clientSettings(endpoint: string, output: string) {
  const [, accessKeyId, secretAccessKey] =
    /aws_access_key_id *= *(\S+)\s+aws_secret_access_key *= *(\S+)/.exec(output) ?? [];
  assert.ok(accessKeyId !== undefined && secretAccessKey !== undefined, output);
  return {
    endpoint,
    region: 'us-east-1',
    forcePathStyle: true,
    credentials: { accessKeyId, secretAccessKey },
  };
}

/** Encrypts a text under a new key. */
export async function encryptUnderNewKey(kms: KMSClient, text: string): Promise<Uint8Array | undefined> {
  const KeyId = (await kms.send(new CreateKeyCommand())).KeyMetadata?.KeyId;
  return (await kms.send(new EncryptCommand({ KeyId, Plaintext: Buffer.from(text) }))).CiphertextBlob;
}

export async function decrypt(kms: KMSClient, CiphertextBlob: Uint8Array | undefined): Promise<string> {
  const { Plaintext = [] } = await kms.send(new DecryptCommand({ CiphertextBlob }));
  return Buffer.from(Plaintext).toString();
}
