/**
 * Runs docs/operations/upgrading.md on the chart, from the real package of 0.5.0 and with that version's
 * settings. A tenant's HSM machine runs beside the cluster, and stays on 0.5.0. All objects are under a key
 * in that machine's device. There is no key host, because the chart cannot use one. The tests run in their
 * order.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CreateBucketCommand, PutBucketEncryptionCommand } from '@aws-sdk/client-s3';
import { parse, stringify } from 'yaml';
import { shellBlocks } from '../../support/documents.ts';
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
const blockWith = (text: string): string =>
  shellBlocks('docs/operations/upgrading.md').find((block) => block.includes(text)) ?? assert.fail(text);

async function installEarlier(): Promise<void> {
  await run(`mkdir earlier; tar -xzf '${await earlierPackage()}' --strip-components 1 -C earlier`);
  const { settings } = parse(inFolder('values.yaml'));
  writeValues({ settings: { ...settings, 'hsm-allow-list': POD_NETWORK, 'journal-retention-days': 400 } });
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

test('an upgrade whose first pod does not start can be rolled back, and no write fails meanwhile', async () => {
  const [upgrade] = blockWith('helm upgrade').split('\n');
  await underWriter(async () => {
    await run(`${upgrade} --set settings.init=/missing.yaml`);
    await eventually(() => run('kubectl logs lockholm-1 | grep /missing.yaml'));
    assert.equal(await podsField('spec.containers[0].image'), `${EARLIER_IMAGE} ${PUSHED_IMAGE}`);
    await run(blockWith('helm rollback'));
  });
  assert.equal(await podsField('spec.containers[0].image'), `${EARLIER_IMAGE} ${EARLIER_IMAGE}`);
  await assertEachPodReadsAll();
});

test('the upgrade loses no write that was acknowledged', async (t) => {
  let longestMs = 0;
  await underWriter(
    () => run(blockWith('helm upgrade')),
    async (service) => {
      const began = performance.now();
      await eventually(() => write(service));
      longestMs = Math.max(longestMs, performance.now() - began);
    },
  );
  t.diagnostic(`the slowest write took ${Math.round(longestMs)} ms, with its repetitions`);
  assert.equal(await podsField('spec.containers[0].image'), `${PUSHED_IMAGE} ${PUSHED_IMAGE}`);
  await assertEachPodReadsAll();
});

test('afterwards the device takes a new key, the log verifies, and no problem is critical', async () => {
  await run(`${EARLIER} key create later --key-store safe --profile shop
    ${EARLIER} audit verify --profile shop
    kubectl exec lockholm-0 -- lockholm status`);
});
