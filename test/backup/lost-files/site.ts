/**
 * A server from `lockholm init` with keys, objects, volumes and a snapshot, and two copies of its files: an
 * older one, and the newest. Each test begins with the newest copy, and damages it.
 */

import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BLOCK_SIZE } from '../../../src/keys/volume-host/layout.ts';
import { s3Caller } from '../../s3/s3-raw.ts';
import { anyCaller, element, succeeded } from '../../support/any-service.ts';
import { blockOf, ebsClient } from '../../support/ebs.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { freeAddress } from '../../support/free-address.ts';
import { startHeartbeatReceiver } from '../../support/heartbeat-receiver.ts';
import { NbdClient } from '../../support/nbd-client.ts';
import { waitFor } from '../../support/polling.ts';
import { follow, printedCommands, runPrinted } from '../../support/printed-commands.ts';

const SMALL = 100;
const LARGE = 2_000_000;

export const copyFiles = (from: string, to: string): void => void execFileSync('cp', ['-a', from, to]);

export async function buildSite() {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-lost-files-')));
  const cwd = join(root, 'live');
  mkdirSync(cwd);
  const config = join(cwd, 'server/lockholm.yaml');
  const terminal = { cwd, env: { LOCKHOLM_CONFIG: config } };
  const run = (line: string) => runPrinted(`lockholm ${line}`, terminal);
  let running: { child: ChildProcess; closed: Promise<unknown> } | undefined;
  let endpoint = '';
  const heartbeat = await startHeartbeatReceiver();
  process.once('exit', () => running?.child.kill());

  /** Starts the server. Resolves with undefined when it serves, and otherwise with what it has printed. */
  async function start(command = 'lockholm serve'): Promise<string | undefined> {
    await stop();
    const line = command
      .replace(/^lockholm/, `exec '${process.execPath}' '${lockholmMain}'`)
      .replace(/ &.*/, '');
    const env = { ...programEnvironment, HOME: cwd, ...terminal.env, ...heartbeat.env };
    const child = spawn('bash', ['-c', line], { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
    const closed = once(child, 'close');
    running = { child, closed };
    const { promise, resolve } = Promise.withResolvers<string | undefined>();
    let output = '';
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => {
        output += text;
        const ready = /serves (\S+) /.exec(output);
        endpoint = ready?.[1] ?? endpoint;
        if (ready) resolve(undefined);
        if (output.includes('the server is in recovery mode')) resolve(output);
      });
    // The server log repeats the refusal as JSON.
    void closed.then(() => resolve(output.replace(/^\{.*\n/gm, '')));
    return promise;
  }

  async function stop(): Promise<void> {
    running?.child.kill();
    await running?.closed;
    running = undefined;
  }

  const init = await runPrinted(
    'lockholm init --folder server --backup backup --recovery-folder safe --allow-single-disk yes --jurisdiction DE --provider nobody ' +
      `--admin-listen 127.0.0.1:0 --console-listen off --tls auto --listen ${await freeAddress()}`,
    { cwd },
  );
  assert.equal(init.code, 0, init.output);
  const set = await run('admin set backup-volume-interval=5 volume-listen=127.0.0.1:0');
  assert.equal(set.code, 0, set.output);
  assert.equal(await start(), undefined);

  /** The client trusts only this file, so every call also checks that the server has kept its CA. */
  const trust = { ca: '' };
  const trustPresentCa = () => {
    trust.ca = readFileSync(join(cwd, 'server/data/tls/ca.pem'), 'utf8');
  };
  trustPresentCa();
  const callee = () => ({ endpoint, ca: trust.ca, credentialsFile: join(cwd, 'safe/credentials') });
  const call = async (action: string, input: object = {}) =>
    succeeded(await anyCaller(callee())(action, input));
  const json = async (action: string, input: object = {}) => JSON.parse(await call(action, input));
  const s3: ReturnType<typeof s3Caller> = (...args) => s3Caller(callee())(...args);
  const stateOf = async (VolumeId: string) =>
    element(await call('ec2:DescribeVolumes', { 'VolumeId.1': VolumeId }), 'status');

  async function openVolume(VolumeId: string): Promise<NbdClient> {
    await waitFor(
      'the volume to be detached',
      async () => !(await call('ec2:DescribeVolumes', { 'VolumeId.1': VolumeId })).includes('detaching'),
    );
    if ((await stateOf(VolumeId)) === 'available')
      await call('ec2:AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' });
    const { Port, Identity, PreSharedKey } = await json('lockholm:GetVolumeConnection', { VolumeId });
    return NbdClient.open(
      { port: Port, identity: Identity, psk: Buffer.from(PreSharedKey, 'hex') },
      VolumeId,
    );
  }

  async function readVolume(id: string): Promise<string> {
    using disk = await openVolume(id);
    return (await disk.read(BLOCK_SIZE, 4)).toString();
  }

  async function writeVolume(id: string, text: string): Promise<void> {
    using disk = await openVolume(id);
    await disk.write(BLOCK_SIZE, blockOf(text));
  }

  const newVolume = async () =>
    element(
      await call('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1, Encrypted: true }),
      'volumeId',
    );
  succeeded(await s3('PUT', '/files'));
  const volumes = { attached: await newVolume(), detached: await newVolume() };
  const checks: (() => Promise<void>)[] = [];

  /** Adds a key and two objects, and overwrites both volumes with `text`, which has four letters. */
  async function addData(text: string): Promise<void> {
    const { KeyId } = (await json('kms:CreateKey')).KeyMetadata;
    const { CiphertextBlob } = await json('kms:Encrypt', { KeyId, Plaintext: btoa(text) });
    checks.push(async () =>
      assert.equal((await json('kms:Decrypt', { CiphertextBlob })).Plaintext, btoa(text)),
    );
    for (const size of [SMALL, LARGE]) {
      const [path, body] = [`/files/${text}-${size}`, Buffer.alloc(size, text)];
      succeeded(await s3('PUT', path, { body }));
      checks.push(async () => assert.ok((await s3('GET', path)).bytes.equals(body), path));
    }
    for (const id of Object.values(volumes)) await writeVolume(id, text);
    await call('ec2:DetachVolume', { VolumeId: volumes.detached });
  }

  // Each stop captures the volumes. After a few captures, the host reuses slots, and its files stop growing.
  for (const text of ['1st.', '2nd.', 'old.']) {
    await addData(text);
    assert.equal(await start(), undefined);
  }
  const snapshot = await ebsClient(s3).upload({ 1: 'snap' });
  await stop();
  const older = join(root, 'older');
  copyFiles(cwd, older);

  const replaced = await run('admin ca replace');
  assert.equal(replaced.code, 0, replaced.output);
  assert.equal(await start(), undefined);
  trustPresentCa();
  const { ca } = trust;
  await addData('new.');
  await stop();
  copyFiles(cwd, join(root, 'newest'));

  return {
    cwd,
    older,
    terminal,
    heartbeat,
    volumes,
    snapshot,
    run,
    start,
    stop,
    call,
    readVolume,
    writeVolume,
    trustPresentCa,
    /** Stops the server, and brings back the newest copy of all files, including the backup. */
    async reset(): Promise<void> {
      await stop();
      rmSync(cwd, { recursive: true });
      copyFiles(join(root, 'newest'), cwd);
      trust.ca = ca;
    },
    /** Reads every key, object, volume and snapshot. `inVolumes` is the expected content of the volumes. */
    async readAll(inVolumes = 'new.'): Promise<void> {
      for (const check of checks) await check();
      for (const id of Object.values(volumes)) assert.equal(await readVolume(id), inVolumes, id);
      assert.deepEqual(await ebsClient(s3).read(snapshot), { 1: 'snap' });
    },
    /** Runs the commands that a restore has printed to replace the server. */
    async takeOver(printed: string): Promise<void> {
      const from = printed.search(/^(?:To replace the old server|Next:)/m);
      const steps = printedCommands(printed.slice(from));
      assert.match(steps.at(-1) ?? '', /^lockholm recover/, printed);
      for (const step of steps)
        if (step.startsWith('lockholm serve')) assert.equal(await start(step), undefined);
        else await follow(step.startsWith('lockholm recover') ? `${step} --yes` : step, '', terminal);
    },
    async [Symbol.asyncDispose]() {
      await stop();
      await heartbeat[Symbol.asyncDispose]();
      rmSync(root, { recursive: true });
    },
  };
}
