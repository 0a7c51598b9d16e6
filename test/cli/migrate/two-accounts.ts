/** Two servers, and accounts that have the same number on both. Importing this file starts the servers. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { lockholm } from '../../support/command-line.ts';
import { startServer, type TestServer } from '../../support/server.ts';

export const folder = mkdtempSync(join(tmpdir(), 'lockholm-migrate-'));
export const env = { HOME: folder, AWS_CONFIG_FILE: join(folder, 'config') };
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
    sts: new STS(settings),
    iam: new IAM(settings),
    kms: new KMS(settings),
    s3: new S3({ ...settings, forcePathStyle: true }),
  };
}

interface Result {
  readonly decisions: readonly { id: string; subject: string; keepId?: string }[];
  readonly problems: readonly {
    cause: string;
    subjects: string[];
    commands?: string[];
    isIncomplete: boolean;
  }[];
  readonly plan: { deletions: Record<string, number> };
  readonly copied: { versions: number };
  readonly deleted: number;
  readonly updated: number;
  readonly opened: readonly string[];
  readonly keysToKeep: readonly string[];
}

export async function newAccount(id: string) {
  const side = async (server: TestServer, name: string) => {
    const { Administrator } = await callOperator(server.data, 'CreateAccount', { AccountId: id });
    return signIn(server, `${name}-${id}`, Administrator?.AccessKey);
  };
  const [from, to] = await Promise.all([side(servers[0], 'from'), side(servers[1], 'to')]);
  const migrate = async (
    expected: number | undefined,
    flags: readonly string[] = [],
    input: string | Promise<string> = '',
  ) => {
    const line = `migrate --from from-${id} --profile to-${id} --region us-east-1 --yes --json`;
    // The variable is meant for the applications, and must not redirect the calls to the source.
    const { code, stdout, stderr } = await lockholm([...line.split(' '), ...flags], {
      env: { ...env, AWS_ENDPOINT_URL: servers[1].endpoint },
      cwd: folder,
      input,
    });
    if (expected !== undefined) assert.equal(code, expected, stdout + stderr);
    const result: Result = JSON.parse(stdout || '{}');
    const subjects = (cause: string) => result.problems.find((each) => each.cause === cause)?.subjects;
    return { ...result, code, stderr, subjects };
  };
  const cutOver = (expected: number, flags: readonly string[] = []) =>
    migrate(expected, ['--cutover', ...flags]);
  return { from, to, migrate, cutOver, arn: (name: string) => `arn:aws:iam::${id}:${name}` };
}

export const policy = (...Statement: readonly object[]) =>
  JSON.stringify({ Version: '2012-10-17', Statement });
export const allow = (Action: string, more = {}) => ({ Effect: 'Allow', Action, Resource: '*', ...more });
export const accepting = ({ decisions }: Result) => decisions.flatMap(({ id }) => ['--accept', id]);
