/** After a theft, the list has every key whose material the answers give to the thief through a copy. */

import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { Collector } from '../../src/custody-report/collect/collector.ts';
import { theftReport } from '../../src/custody-report/evaluate/theft/report.ts';
import { theftSummary } from '../../src/custody-report/present/report/theft.ts';
import { recordExport } from '../../src/kms/index.ts';
import { recordStolenSealEnded, reportTheft } from '../../src/platform/auth/theft.ts';
import { importing } from '../kms/importing.ts';
import { ACCOUNT, REGION, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { sourcesOf } from './collected.ts';

const kms = await startKms();
after(() => kms.stop());
const { rows, clock } = kms;
const { emptyKey, request } = importing(() => kms);
const CLUSTER = 'cluster-first222222';
const nextDay = (): number => (clock.time += DAY_MS);

/** Returns the ARN of a new key with these bytes. With a handle, they come from that key of the HSMs. */
async function importKey(bytes: Buffer, handle?: string): Promise<string> {
  const { Arn } = await emptyKey();
  const input = await request(Arn, bytes);
  if (handle !== undefined) {
    const from = { clusterId: CLUSTER, hsmId: 'hsm-1', handle, lineage: handle, time: clock.time };
    const wrappedHash = hash('sha256', input.EncryptedKeyMaterial);
    await rows.commit(await recordExport(rows, ACCOUNT, { ...from, origin: 'generated', wrappedHash }));
  }
  await kms.call('ImportKeyMaterial', input);
  return Arn;
}

const report = async () => theftReport((await Collector.open(sourcesOf(kms))).theft ?? assert.fail());
const listed = async () => (await report()).remaining.map(({ name }) => name).toSorted();

test('the HSM original of a stolen key is listed, and so is a later import of the same material', async () => {
  const account = { id: ACCOUNT, name: 'shop', created: clock.time };
  await overwriteRow(rows, 'hsm-cluster', `${ACCOUNT}/${REGION}/${CLUSTER}`, {
    ...{ id: CLUSTER, family: CLUSTER, account: ACCOUNT, region: REGION, created: clock.time },
    ...{ state: 'ACTIVE', start: 'manual', hsms: [] },
  });
  const bytes = randomBytes(32);
  const stolen = await importKey(bytes, '00000000000000a1');
  await rows.commit(await reportTheft(rows, nextDay()));
  await recordStolenSealEnded(rows, async () => ({ rotated: nextDay() }));
  await overwriteRow(rows, 'account', ACCOUNT, { ...account, secured: nextDay() });
  nextDay();
  const again = await importKey(bytes);
  await importKey(randomBytes(32), '00000000000000b2');

  const original = `${CLUSTER}/0x00000000000000a1`;
  assert.deepEqual(await listed(), [stolen, again, original].toSorted());
  for (const KeyId of [stolen, again]) await kms.call('DisableKey', { KeyId });
  assert.deepEqual(await listed(), [original]);
  assert.match(theftSummary(await report()), /can read new data under the HSM keys/);
});
