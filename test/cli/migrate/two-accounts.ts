/** Two servers, and accounts that have the same number on both. Importing this file starts the servers. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import type { ProblemGroup } from '../../../src/migration/copier/problems.ts';
import type { Survey } from '../../../src/migration/copier/sync.ts';
import { lockholm } from '../../support/command-line.ts';
import { startServer, type TestServer } from '../../support/server.ts';

export const folder = mkdtempSync(join(tmpdir(), 'lockholm-migrate-'));
const env = { HOME: folder, AWS_CONFIG_FILE: join(folder, 'config') };
export let servers: readonly [from: TestServer, to: TestServer];

before(async () => {
  servers = await Promise.all([startServer(), startServer()]);
});
after(async () => {
  await Promise.all(servers.map((server) => server.stop()));
  rmSync(folder, { recursive: true });
});

interface AccessKey {
  readonly AccessKeyId?: string | undefined;
  readonly SecretAccessKey?: string | undefined;
  readonly SessionToken?: string | undefined;
}

export function signIn(
  { endpoint }: Pick<TestServer, 'endpoint'>,
  profile: string,
  key: AccessKey | undefined,
) {
  const credentials = {
    accessKeyId: key?.AccessKeyId ?? '',
    secretAccessKey: key?.SecretAccessKey ?? '',
    ...(key?.SessionToken && { sessionToken: key.SessionToken }),
  };
  appendFileSync(
    env.AWS_CONFIG_FILE,
    `[profile ${profile}]\nendpoint_url = ${endpoint}\nregion = us-east-1\n` +
      `aws_access_key_id = ${credentials.accessKeyId}\naws_secret_access_key = ${credentials.secretAccessKey}\n`,
  );
  const settings = { endpoint, region: 'us-east-1', credentials };
  return {
    iam: new IAM(settings),
    kms: new KMS(settings),
    s3: new S3({ ...settings, forcePathStyle: true }),
  };
}

interface Result {
  readonly plan: Survey;
  readonly problems: readonly ProblemGroup[];
  readonly copied: { readonly versions: number };
}

export async function newAccount(id: string) {
  const side = async (server: TestServer, name: string) => {
    const { Administrator } = await callOperator(server.data, 'CreateAccount', { AccountId: id });
    return signIn(server, `${name}-${id}`, Administrator?.AccessKey);
  };
  const [from, to] = await Promise.all([side(servers[0], 'from'), side(servers[1], 'to')]);
  /** Runs `lockholm migrate objects` with the words of `line`, and checks its exit code. */
  const migrate = async (expected: number, line: string) => {
    const words = `migrate objects --source-profile from-${id} --profile to-${id} ${line}`.split(' ');
    // The variable is meant for the applications, and must not redirect the calls to the source.
    const { code, stdout, stderr } = await lockholm(words, {
      env: { ...env, AWS_ENDPOINT_URL: servers[1].endpoint },
      cwd: folder,
    });
    assert.equal(code, expected, stdout + stderr);
    return { text: stdout + stderr, json: (): Result => JSON.parse(stdout) };
  };
  return { from, to, migrate };
}
