/** The server that all rows of the permission table share, and the user whose permissions the test varies. */

import assert from 'node:assert/strict';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { type S3Call, s3Caller } from '../../s3/s3-raw.ts';
import {
  type AnyCall,
  anyCaller,
  credentialsIn,
  element,
  policyOf,
  succeeded,
} from '../../support/any-service.ts';
import { allowUnencrypted, ebsClient } from '../../support/ebs.ts';
import { startOidcIssuer } from '../../support/oidc-issuer.ts';
import { waitFor } from '../../support/polling.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { type Credentials, readCredentials } from '../../system/clients/environment.ts';

export const OTHER_ACCOUNT = '111122223333';
/** The name of the user under test, and of the group that has its policy. */
export const USER = 'tested';

function clientOf(server: TestServer, credentials: Credentials) {
  const [anyCall, s3Call] = [anyCaller(server), s3Caller(server)];
  const call: AnyCall = (action, input, options) => anyCall(action, input, { credentials, ...options });
  const s3: S3Call = (method, path, options) => s3Call(method, path, { credentials, ...options });
  /** Returns the response to a call that must succeed. */
  const must = async (...request: Parameters<AnyCall>) => succeeded(await call(...request));
  const json = async (...request: Parameters<AnyCall>) => JSON.parse((await must(...request)) || '{}');
  return { credentials, call, s3, ebs: ebsClient(s3), must, json };
}

/** The user under test, with the policy that it has. */
export type Client = ReturnType<typeof clientOf> & { readonly policy: string };

/** Creates the user under test in the account of `root`. */
async function withUser(server: TestServer, root: ReturnType<typeof clientOf>) {
  const names = { UserName: USER, GroupName: USER };
  await root.must('iam:CreateUser', { UserName: USER });
  await root.must('iam:CreateGroup', { GroupName: USER });
  await root.must('iam:AddUserToGroup', names);
  const user = clientOf(server, credentialsIn(await root.must('iam:CreateAccessKey', { UserName: USER })));
  return {
    ...root,
    /**
     * Returns the user, with these statements as its only ones. A group's policy can be larger than a user's.
     */
    async userWith(statements: readonly object[]): Promise<Client> {
      const policy = policyOf(...statements);
      await root.must('iam:PutGroupPolicy', { GroupName: USER, PolicyName: 'only', PolicyDocument: policy });
      return { ...user, policy };
    },
  };
}

export async function startSite() {
  const issuer = await startOidcIssuer();
  const server = await startServer({ args: [`--sign-in=${issuer.url}/honest`, '--sign-in-client=lockholm'] });
  const root = await withUser(server, clientOf(server, readCredentials(server.credentialsFile)));
  const { AccessKey } = await callOperator(server.data, 'CreateAccount', { AccountId: OTHER_ACCOUNT });
  const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey } = AccessKey ?? assert.fail();
  const other = await withUser(server, clientOf(server, { accessKeyId, secretAccessKey }));
  // Rows that involve KMS choose a key. The others use unencrypted volumes and snapshots.
  for (const region of ['us-east-1', 'eu-west-1']) await allowUnencrypted(root.call, { region });
  let names = 0;
  const settled = async (id: string): Promise<string> => {
    const [action, member] = id.startsWith('vol') ? ['Volumes', 'VolumeId.1'] : ['Snapshots', 'SnapshotId.1'];
    await waitFor(id, async () =>
      /^(available|completed)$/.test(
        element(await root.must(`ec2:Describe${action}`, { [member]: id }), 'status'),
      ),
    );
    return id;
  };
  const newVolume = async (input: object = {}) =>
    settled(
      element(
        await root.must('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1, ...input }),
        'volumeId',
      ),
    );
  return {
    ...root,
    server,
    issuer,
    other,
    newName: (): string => `name-${names++}`,
    /** Returns the ARN of a new KMS key, whose key policy delegates to IAM. */
    newKey: async (input: object = {}): Promise<string> =>
      (await root.json('kms:CreateKey', input)).KeyMetadata.Arn,
    newVolume,
    async stop() {
      await server.stop();
      issuer.stop();
    },
  };
}

export type Site = Awaited<ReturnType<typeof startSite>>;
