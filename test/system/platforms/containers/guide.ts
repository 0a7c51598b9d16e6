/** The commands of docs/getting-started/docker.md, which must work on every container engine. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import {
  CloudHSMV2Client,
  CreateClusterCommand,
  CreateHsmCommand,
  DescribeClustersCommand,
} from '@aws-sdk/client-cloudhsm-v2';
import { CreateVolumeCommand, DescribeVolumesCommand, EC2Client } from '@aws-sdk/client-ec2';
import { KMSClient } from '@aws-sdk/client-kms';
import { GetObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { root } from '../../../architecture/source.ts';
import { shellBlocks } from '../../../support/documents.ts';
import { waitForSuccess } from '../../../support/polling.ts';
import { clientSettings, decrypt, encryptUnderNewKey } from './clients.ts';
import { shell } from './shell.ts';

export const ENDPOINT = 'http://127.0.0.1:4566';
export const examples = join(root, 'examples', 'ci');
const [, , FOR_TESTS = '', FOR_REAL_DATA = ''] = shellBlocks('docs/getting-started/docker.md');
export const newFolder = () => mkdtempSync(join(tmpdir(), 'reader-'));

export async function assertServesInitFile(): Promise<void> {
  const s3 = new S3Client(clientSettings(ENDPOINT, 'aws_access_key_id=test aws_secret_access_key=test'));
  const { Body } = await s3.send(new GetObjectCommand({ Bucket: 'orders', Key: 'terms.txt' }));
  assert.equal(await Body?.transformToString(), 'No refunds.');
}

/** Runs the guide's commands as subtests. The engine must have the image `lockholm`. */
export async function testGuide(t: TestContext, engine: 'docker' | 'podman'): Promise<void> {
  const docker = (script: string, cwd?: string) =>
    shell(`docker() { command ${engine} "$@"; }\n${script}`, cwd);
  t.afterEach(() => docker('for id in $(docker ps --all --quiet); do docker rm --force $id; done'));

  await t.test('a server for tests has the resources of its init file', async () => {
    const running = docker(FOR_TESTS, examples);
    await Promise.race([running, waitForSuccess('the resources of the init file', assertServesInitFile)]);
    await docker('docker stop $(docker ps --quiet)');
    assert.match(await running, /serves http/);
  });

  await t.test(
    'a server with a read-only root keeps its keys on new volumes, in a new container too',
    async () => {
      const folder = newFolder();
      const settings = clientSettings(ENDPOINT, await docker(FOR_REAL_DATA, folder));
      assert.equal(await docker('docker exec lockholm id -un'), 'lockholm');
      assert.equal(
        readFileSync(join(folder, 'seal'), 'utf8').trim(),
        await docker('docker exec lockholm cat /seal/seal'),
      );
      const ciphertext = await encryptUnderNewKey(new KMSClient(settings), 'kept');
      await useOtherProcesses(settings);
      await docker('docker exec lockholm lockholm backup drill');
      await docker('docker stop lockholm');
      assert.equal(await docker('docker inspect --format {{.State.ExitCode}} lockholm'), '0');

      await docker(`docker rm lockholm\n${FOR_REAL_DATA.slice(FOR_REAL_DATA.indexOf('\n'))}`, newFolder());
      assert.equal(await decrypt(new KMSClient(settings), ciphertext), 'kept');
    },
  );
}

/** Volumes and HSMs have processes of their own, which also need a temporary folder. */
export async function useOtherProcesses(settings: ReturnType<typeof clientSettings>): Promise<void> {
  const AvailabilityZone = 'us-east-1a';
  const ec2 = new EC2Client(settings);
  await ec2.send(new CreateVolumeCommand({ AvailabilityZone, Size: 1, Encrypted: true }));
  const cloudHsm = new CloudHSMV2Client(settings);
  const stateOf = async () => (await cloudHsm.send(new DescribeClustersCommand())).Clusters?.[0];
  const { Cluster } = await cloudHsm.send(
    new CreateClusterCommand({ HsmType: 'hsm2m.medium', Mode: 'FIPS', SubnetIds: ['subnet-0000000a'] }),
  );
  await waitForSuccess('the cluster to be uninitialized', async () =>
    assert.equal((await stateOf())?.State, 'UNINITIALIZED'),
  );
  await cloudHsm.send(new CreateHsmCommand({ ClusterId: Cluster?.ClusterId, AvailabilityZone }));
  await waitForSuccess('the HSM and the volume to return', async () => {
    assert.equal((await stateOf())?.Hsms?.[0]?.State, 'ACTIVE');
    assert.equal((await ec2.send(new DescribeVolumesCommand())).Volumes?.[0]?.State, 'available');
  });
}
