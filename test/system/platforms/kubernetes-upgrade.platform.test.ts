/**
 * Runs docs/operations/upgrading.md on the chart, from the real package of 0.5.0 and with that version's
 * settings. A tenant's HSM machine runs beside the cluster, and stays on 0.5.0. All objects are under a key
 * in that machine's device. There is no key host, because the chart cannot use one. The tests run in their
 * order.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { CreateBucketCommand, PutBucketEncryptionCommand } from '@aws-sdk/client-s3';
import { parse, stringify } from 'yaml';
import { blockWith } from '../../support/documents.ts';
import { earlierPackage } from '../../support/earlier-release.ts';
import { createToken } from '../../support/tokens.ts';
import {
  addressOf,
  assertEachPodReadsAll,
  clientsOf,
  EARLIER_IMAGE,
  folder,
  INSTALL,
  inFolder,
  install,
  podsField,
  run,
  settingsFor,
  underWriter,
  write,
  writeValues,
} from './containers/chart.ts';
import { PUSHED_IMAGE } from './containers/images.ts';
import { MACHINE_ADDRESS } from './containers/namespaces.ts';
import { eventually, startDaemon } from './containers/shell.ts';

const POD_NETWORK = `${MACHINE_ADDRESS.replace(/\d+$/, '0')}/24`;
const EARLIER = 'earlier/bin/lockholm';
const UPGRADE = blockWith('docs/operations/upgrading.md', 'helm upgrade');
const ROLL_BACK = blockWith('docs/operations/upgrading.md', 'helm rollback');

async function installEarlier(): Promise<void> {
  await run(`mkdir earlier; tar -xzf '${await earlierPackage()}' --strip-components 1 -C earlier`);
  const { settings } = parse(inFolder('values.yaml'));
  writeValues({ settings: { ...settings, 'hsm-allow-list': POD_NETWORK, 'audit-retention-days': 400 } });
  await install(
    INSTALL.replace(/^lockholm/m, EARLIER).replace(/packaging\S*/, `earlier/$& --set image=${EARLIER_IMAGE}`),
  );
}

async function addTenantMachine(): Promise<void> {
  const token = createToken('softhsm');
  writeFileSync(
    join(folder, 'devices.yaml'),
    stringify({ safe: { ...token.settings, account: '000000000000' } }),
  );
  process.env.AWS_CA_BUNDLE = join(folder, 'ca.pem');
  const { credentials } = await settingsFor('service');
  await run(`echo ${await addressOf('service')} lockholm.example.com >> /etc/hosts
    mkdir ~/.aws
    printf '%s\\n' [shop] aws_access_key_id=${credentials.accessKeyId} aws_secret_access_key=${credentials.secretAccessKey} \\
      region=us-east-1 endpoint_url=https://lockholm.example.com:4566 > ~/.aws/credentials`);
  const host = 'hsm host --profile shop --data hsms --provider nobody --devices devices.yaml';
  startDaemon('bash', ['-c', `cd '${folder}'; exec ${EARLIER} ${host}`]);
  await eventually(() => run(`${EARLIER} machine list --profile shop --json | grep '"Connected": true'`));
  await run(`${EARLIER} key-store create safe --device safe --pin-file '${token.pinFile}' --profile shop
    ${EARLIER} key create payroll --key-store safe --profile shop`);
}

test('version 0.5.0 serves with a device on a tenant’s machine', async () => {
  await installEarlier();
  await addTenantMachine();
  const service = await clientsOf('service');
  const Bucket = 'orders';
  const ApplyServerSideEncryptionByDefault = {
    SSEAlgorithm: 'aws:kms',
    KMSMasterKeyID: 'alias/payroll',
  } as const;
  const ServerSideEncryptionConfiguration = { Rules: [{ ApplyServerSideEncryptionByDefault }] };
  await service.s3.send(new CreateBucketCommand({ Bucket }));
  await service.s3.send(new PutBucketEncryptionCommand({ Bucket, ServerSideEncryptionConfiguration }));
  await write(service);
});

const assertImages = async (...images: readonly string[]) =>
  assert.equal(await podsField('spec.containers[0].image'), images.join(' '));

/**
 * Runs `event` under a writer that repeats a write if the SDK's own retries fail, and reports the delays.
 * Afterwards, each pod must read all that was ever acknowledged.
 */
async function underPatientWriter(t: TestContext, event: () => Promise<unknown>): Promise<void> {
  const durations: number[] = [];
  let attempts = 0;
  await underWriter(event, async (service) => {
    const began = performance.now();
    await eventually(() => {
      attempts++;
      return write(service);
    });
    durations.push(Math.round(performance.now() - began));
  });
  const failures = attempts - durations.length;
  t.diagnostic(`${durations.length} writes, ${failures} failures, the slowest ${Math.max(...durations)} ms`);
  await assertEachPodReadsAll();
}

/** Creates a key in the device, and checks the audit log and the cluster's status. */
async function checkCluster(name: string): Promise<void> {
  await run(`${EARLIER} key create ${name} --key-store safe --profile shop
    ${EARLIER} audit verify --profile shop
    kubectl exec lockholm-0 -- lockholm status`);
}

test('an upgrade whose first pod does not start can be rolled back, and loses nothing', async (t) => {
  const [upgrade] = UPGRADE.split('\n');
  await underPatientWriter(t, async () => {
    await run(`${upgrade} --set settings.init=/missing.yaml`);
    await eventually(() => run('kubectl logs lockholm-1 | grep /missing.yaml'));
    await assertImages(EARLIER_IMAGE, PUSHED_IMAGE);
    await run(ROLL_BACK);
  });
  await assertImages(EARLIER_IMAGE, EARLIER_IMAGE);
});

test('the upgrade loses no write that was acknowledged', async (t) => {
  await underPatientWriter(t, () => run(UPGRADE));
  await assertImages(PUSHED_IMAGE, PUSHED_IMAGE);
});

test('afterwards the device takes a new key, the log verifies, and no problem is critical', () =>
  checkCluster('upgraded'));

test('a rollback keeps all that the new version has acknowledged', async (t) => {
  await underPatientWriter(t, () => run(ROLL_BACK));
  await assertImages(EARLIER_IMAGE, EARLIER_IMAGE);
  await checkCluster('reverted');
});
