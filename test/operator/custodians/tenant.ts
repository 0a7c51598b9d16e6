/** The owner of an account on a server with custodians. */
import { join } from 'node:path';
import { KMSClient } from '@aws-sdk/client-kms';
import { armor, Decrypter, generateIdentity, identityToRecipient } from 'age-encryption';
import { parseBody, parseEnvelope } from '../../../src/audit-verifier/log/entry.ts';
import type { JsonObject } from '../../../src/base/text/json.ts';
import type { ProfileKey } from '../../../src/operator/accounts/aws-files.ts';
import { readJournalFiles } from '../../../src/platform/audit/journal/read-files.ts';
import type { TestServer } from '../../support/server.ts';

export async function newOwner() {
  const identity = await generateIdentity();
  return {
    recipient: await identityToRecipient(identity),
    /** Returns the access key for daily work in the output of an approved operation. */
    async open({
      EncryptedCredentials = '',
    }: {
      readonly EncryptedCredentials?: string;
    }): Promise<ProfileKey> {
      const decrypter = new Decrypter();
      decrypter.addIdentity(identity);
      const text = await decrypter.decrypt(armor.decode(EncryptedCredentials), 'text');
      const { administrator, root } = JSON.parse(text);
      return administrator ?? root;
    },
  };
}

export const kmsClient = ({ endpoint }: TestServer, credentials: ProfileKey): KMSClient =>
  new KMSClient({ endpoint, credentials: { ...credentials }, region: 'us-east-1', maxAttempts: 1 });

export const eventsOf = (data: string) =>
  Array.fromAsync(readJournalFiles(join(data, 'journal')), (entry) => ({
    ...parseEnvelope(entry),
    ...(parseBody(entry) as { readonly errorMessage?: string; readonly additionalEventData?: JsonObject }),
  }));
