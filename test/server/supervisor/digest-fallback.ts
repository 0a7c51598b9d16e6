/** Checks a server whose engine cannot use OpenSSL for digests. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { CreateKeyCommand, KMSClient, SignCommand, VerifyCommand } from '@aws-sdk/client-kms';
import { lockholm } from '../../support/command-line.ts';
import type { TestServer } from '../../support/server.ts';
import { readCredentials } from '../../system/clients/environment.ts';

/** Asserts that a digest is still signed, and that `status` and `doctor` give this reason. */
export async function assertDigestFallback(server: TestServer, reason: RegExp): Promise<void> {
  const kms = new KMSClient({
    endpoint: server.endpoint,
    region: 'us-east-1',
    credentials: readCredentials(server.credentialsFile),
  });
  const created = await kms.send(new CreateKeyCommand({ KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' }));
  const key = { KeyId: created.KeyMetadata?.KeyId, SigningAlgorithm: 'ECDSA_SHA_256' } as const;
  const Message = Buffer.from('message');
  const digest = { Message: hash('sha256', Message, 'buffer'), MessageType: 'DIGEST' } as const;
  const { Signature } = await kms.send(new SignCommand({ ...key, ...digest }));
  for (const signed of [{ Message }, digest])
    assert.ok((await kms.send(new VerifyCommand({ ...key, ...signed, Signature }))).SignatureValid);
  kms.destroy();
  for (const command of [['status', '--details'], ['doctor']]) {
    const { stdout } = await lockholm([...command, '--data', server.data]);
    assert.match(
      stdout.replaceAll(/\s+/g, ' '),
      RegExp(`The engine signs digests in JavaScript[^.]*${reason.source}`),
    );
  }
}
