/** Users, SSO sessions, and ext4 file systems behind `lockholm volume connect`. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { type AnyCall, credentialsIn, element, policyOf, succeeded } from '../support/any-service.ts';
import { runShell } from '../support/documents.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { waitFor } from '../support/polling.ts';

const canMount =
  process.getuid?.() === 0 && existsSync('/dev/fuse') && spawnSync('losetup', ['--find']).status === 0;
export const withMounts = { skip: !canMount && 'needs root, FUSE and loop devices' };

const provider = await startOidcIssuer();
after(() => provider.stop());
const ISSUER = `${provider.url}/honest`.replace('http://', '');
export const SIGN_IN = [`--sign-in=http://${ISSUER}`, '--sign-in-client=lockholm'];
export const IAM = 'arn:aws:iam::000000000000';
export const PolicyDocument = policyOf({ Effect: 'Allow', Action: '*', Resource: '*' });

export type Credentials = ReturnType<typeof credentialsIn>;

/** A server or a cluster, whose addresses stay the same. */
export interface Deployment {
  readonly endpoint: string;
  readonly call: AnyCall;
  /** The address at which clients reach the volume host, if it is not the host's own. */
  readonly address?: string;
  path(name: string): string;
}

export const send = async ({ call }: Deployment, action: string, input: object = {}) =>
  succeeded(await call(action, input));
const attach = (at: Deployment, VolumeId: string) =>
  send(at, 'ec2:AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' });

export async function newVolume(at: Deployment, input: object = {}): Promise<string> {
  const request = { AvailabilityZone: 'us-east-1a', Size: 1, Encrypted: true, ...input };
  const id = element(await send(at, 'ec2:CreateVolume', request), 'volumeId');
  await attach(at, id);
  return id;
}

export async function newUser(at: Deployment, UserName: string) {
  const iam = (name: string, input: object = {}) => send(at, `iam:${name}`, { UserName, ...input });
  const allow = () => iam('PutUserPolicy', { PolicyName: 'all', PolicyDocument });
  const newKey = async () => credentialsIn(await iam('CreateAccessKey'));
  await iam('CreateUser');
  await allow();
  return { iam, allow, newKey };
}

/** Lets the SSO user `ana` assume the role `people`. */
export async function trustPeople(at: Deployment): Promise<void> {
  await send(at, 'iam:CreateOpenIDConnectProvider', { Url: `https://${ISSUER}`, ClientIDList: ['lockholm'] });
  const AssumeRolePolicyDocument = policyOf({
    Effect: 'Allow',
    Action: 'sts:AssumeRoleWithWebIdentity',
    Principal: { Federated: `${IAM}:oidc-provider/${ISSUER}` },
    Condition: { StringEquals: { [`${ISSUER}:sub`]: 'ana' } },
  });
  await send(at, 'iam:CreateRole', { RoleName: 'people', AssumeRolePolicyDocument });
  await send(at, 'iam:PutRolePolicy', { RoleName: 'people', PolicyName: 'all', PolicyDocument });
}

/** Returns an ID token whose sign-in, which lasts an hour, ends in that many seconds. */
export function idToken(seconds: number): Promise<string> {
  const iat = Math.floor(Date.now() / 1000) - 3600 + seconds;
  return provider.token({ sub: 'ana', email: 'ana@example.com', email_verified: true, iat });
}

/** Returns an SSO session that expires in that many seconds. */
export async function signIn(at: Deployment, seconds: number): Promise<Credentials> {
  const body = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn: `${IAM}:role/people`,
    RoleSessionName: 'ana',
    WebIdentityToken: await idToken(seconds),
  });
  const text = await (await fetch(at.endpoint, { method: 'POST', body })).text();
  assert.equal(element(text, 'Code'), '', text);
  return credentialsIn(text);
}

/** The credentials of a profile, or its settings. */
type Source = Credentials | string;

/** Runs `lockholm volume connect` with a profile of its own, in the folder `name`, which is also its home. */
export async function connect(at: Deployment, name: string, volume: string, first: Source) {
  const cwd = at.path(name);
  mkdirSync(cwd, { recursive: true });
  const useKey = (key: Credentials): void => {
    const token = key.sessionToken ? `aws_session_token = ${key.sessionToken}\n` : '';
    writeFileSync(join(cwd, 'credentials'), credentialsSection('default', key) + token, { mode: 0o600 });
  };
  const configure = (settings = '', { endpoint = at.endpoint, region = 'us-east-1' } = {}): void =>
    writeFileSync(
      join(cwd, 'config'),
      `[default]\nendpoint_url = ${endpoint}\nregion = ${region}\n${settings}\n`,
      { mode: 0o600 },
    );
  configure(typeof first === 'string' ? first : '');
  if (typeof first !== 'string') useKey(first);
  const socket = join(cwd, 'disk.sock');
  const env = {
    ...programEnvironment,
    HOME: cwd,
    AWS_SHARED_CREDENTIALS_FILE: join(cwd, 'credentials'),
    AWS_CONFIG_FILE: join(cwd, 'config'),
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  const args = [lockholmMain, 'volume', 'connect', volume, '--socket', socket, '--profile', 'default'];
  if (at.address) args.push('--address', at.address);
  const child = spawn(process.execPath, args, { cwd, env });
  const exited = once(child, 'close').then(([code]) => code);
  let notices = '';
  child.stderr.on('data', (chunk) => {
    notices += chunk;
  });
  await Promise.race([once(child.stdout, 'data'), exited.then(() => assert.fail(notices))]);
  return {
    cwd,
    socket,
    exited,
    child,
    useKey,
    configure,
    notices: () => notices,
    /** Waits for a notice, and forgets all notices until then. */
    async shown(text: string): Promise<void> {
      await waitFor(`the notice "${text}"`, () => notices.includes(text), { describe: () => notices });
      notices = '';
    },
    forgetNotices(): void {
      notices = '';
    },
    async shell(script: string): Promise<void> {
      const uri = `nbd+unix:///?socket=${socket}`;
      const { code, stdout, stderr } = await runShell(script, { cwd, env: { ...env, uri } });
      assert.equal(code, 0, stdout + stderr + notices);
    },
    [Symbol.asyncDispose]: async () => void (child.kill('SIGCONT') && child.kill() && (await exited)),
  };
}

const OPEN = `
  mkdir fuse mnt
  nbdfuse fuse/disk "$uri" > /dev/null 2>&1 &
  until [ -e fuse/disk ]; do sleep 0.1; done`;

export async function mount(at: Deployment, name: string, volume: string, key: Source) {
  const client = await connect(at, name, volume, key);
  await client.shell(`${OPEN}
    mkdir expected
    mkfs.ext4 -q -m 0 fuse/disk 64M
    mount -o loop,errors=remount-ro fuse/disk mnt`);
  let files = 0;
  return {
    ...client,
    /** Resolves when a new file is durable on the volume. */
    write(): Promise<void> {
      const file = files++;
      writeFileSync(join(client.cwd, 'expected', `${file}`), randomBytes(300_000));
      return client.shell(`cp expected/${file} mnt; sync mnt/${file} mnt`);
    },
    /** Flushes the file system, and checks it over another connection, so that no cache answers. */
    async check(owner: Credentials): Promise<void> {
      // Unmounting would not flush a file system that another test has copied into a mount namespace.
      await client.shell('mount -o remount,ro mnt');
      await using reader = await connect(at, `${name}-reader`, volume, owner);
      await reader.shell(`${OPEN}
        trap 'umount -l mnt fuse 2> /dev/null || true' EXIT
        e2fsck -fn fuse/disk
        mount -o loop,ro fuse/disk mnt
        diff -r --exclude lost+found '${client.cwd}/expected' mnt`);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await client[Symbol.asyncDispose]();
      await client.shell('umount -l mnt fuse 2> /dev/null || true');
    },
  };
}
