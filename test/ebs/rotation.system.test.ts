/** How `lockholm volume connect` follows profiles that have a role or a `credential_process`. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { NbdClient } from '../support/nbd-client.ts';
import { waitFor } from '../support/polling.ts';
import { startVolumeSite } from './direct/site.ts';

const site = await startVolumeSite();
after(() => site[Symbol.asyncDispose]());

type Credentials = ReturnType<typeof credentialsIn>;

const IAM = 'arn:aws:iam::000000000000';
const IN_TIME = { timeoutMs: 60_000, pauseMs: 1000 };
const iam = async (name: string, input: object) => succeeded(await site.call(`iam:${name}`, input));

/** Returns the two access keys of a new user. */
async function keysOf(UserName: string): Promise<readonly [Credentials, Credentials]> {
  const { credentials } = await site.newUser(UserName);
  return [credentials as Credentials, credentialsIn(await iam('CreateAccessKey', { UserName }))];
}

const processOutput = ({ accessKeyId, secretAccessKey, sessionToken }: Credentials, more: object = {}) =>
  JSON.stringify({
    Version: 1,
    AccessKeyId: accessKeyId,
    SecretAccessKey: secretAccessKey,
    SessionToken: sessionToken,
    ...more,
  });

/**
 * Connects to a new volume, in the new folder `name` with these files. `settings` are those of the profile.
 */
async function connect(name: string, settings: string, files: Readonly<Record<string, string>>) {
  const VolumeId = await site.newVolume();
  await site.ec2('AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' });
  const cwd = site.path(name);
  const write = (file: string, text: string) => writeFileSync(join(cwd, file), text, { mode: 0o600 });
  mkdirSync(cwd);
  write('config', `[profile disk]\n${settings}\n`);
  for (const [file, text] of Object.entries(files)) write(file, text);
  const env = {
    ...programEnvironment,
    HOME: cwd,
    AWS_CONFIG_FILE: join(cwd, 'config'),
    AWS_SHARED_CREDENTIALS_FILE: join(cwd, 'credentials'),
    AWS_ENDPOINT_URL: site.server().endpoint,
    AWS_REGION: 'us-east-1',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const socket = join(cwd, 'disk.sock');
  const args = [lockholmMain, 'volume', 'connect', VolumeId, '--socket', socket, '--profile', 'disk'];
  const child = spawn(process.execPath, args, { cwd, env });
  const exited = once(child, 'close');
  let notices = '';
  child.stderr.on('data', (chunk) => {
    notices += chunk;
  });
  await Promise.race([once(child.stdout, 'data'), exited.then(() => assert.fail(notices))]);
  return {
    socket,
    write,
    shown: (text: string) =>
      waitFor(`the notice "${text}"`, () => notices.includes(text), { ...IN_TIME, describe: () => notices }),
    [Symbol.asyncDispose]: async () => void (child.kill() && (await exited)),
  };
}

describe('volume connect', { concurrency: true }, () => {
  test('follows a credential_process to a new long-term access key', async () => {
    const [first, second] = await keysOf('stored');
    await using client = await connect('stored', 'credential_process = cat key', {
      key: processOutput(first),
    });
    using disk = await NbdClient.open(client.socket);
    await disk.write(0, Buffer.from('kept'));
    client.write('key', processOutput(second));
    await client.shown(`now uses ${second.accessKeyId}`);
    await iam('DeleteAccessKey', { UserName: 'stored', AccessKeyId: first.accessKeyId });
    const LookupAttributes = [{ AttributeKey: 'EventName', AttributeValue: 'SuspendConnectionKey' }];
    const isSuspended = async () =>
      succeeded(await site.call('cloudtrail:LookupEvents', { LookupAttributes })).includes(first.accessKeyId);
    await waitFor('the suspension of the old key', isSuspended, IN_TIME);
    assert.equal(`${await disk.read(0, 4)}`, 'kept');
  });

  test('assumes its role again when the source profile has a new access key', async () => {
    const trust = { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: `${IAM}:root` } };
    await iam('CreateRole', { RoleName: 'jobs', AssumeRolePolicyDocument: policyOf(trust) });
    const PolicyDocument = policyOf({ Effect: 'Allow', Action: '*', Resource: '*' });
    await iam('PutRolePolicy', { RoleName: 'jobs', PolicyName: 'all', PolicyDocument });
    const [first, second] = await keysOf('source');
    await using client = await connect('role', `role_arn = ${IAM}:role/jobs\nsource_profile = source`, {
      credentials: credentialsSection('source', first),
    });
    using disk = await NbdClient.open(client.socket);
    await disk.write(0, Buffer.from('kept'));
    await iam('DeleteAccessKey', { UserName: 'source', AccessKeyId: first.accessKeyId });
    client.write('credentials', credentialsSection('source', second));
    await client.shown('now uses ASIA');
    assert.equal(`${await disk.read(0, 4)}`, 'kept');
  });

  test('does not use up the connection keys if every new session is about to expire', async () => {
    const user = await site.newUser('brief');
    const sessions = await Array.fromAsync({ length: 10 }, async () =>
      credentialsIn(succeeded(await site.call('sts:GetSessionToken', {}, user))),
    );
    const Expiration = new Date(Date.now() + 240_000).toISOString();
    const began = performance.now();
    await using client = await connect('brief', 'credential_process = sh next', {
      sessions: sessions.map((session) => `${processOutput(session, { Expiration })}\n`).join(''),
      next: 'echo >> runs; sed -n "$(wc -l < runs)p" sessions',
    });
    await client.shown('now uses');
    await delay(5000);
    // The command asks for a session at the start, and then at most every 20 seconds.
    const allowed = 1 + Math.floor((performance.now() - began) / 20_000);
    assert.ok(readFileSync(site.path('brief/runs')).length <= allowed);
  });
});
