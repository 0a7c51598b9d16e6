/** The pre-shared key of a volume host lies on the nodes, so the thief of a reported copy has it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Collector } from '../../src/custody-report/collect/collector.ts';
import { theftReport } from '../../src/custody-report/evaluate/theft/report.ts';
import {
  enrollVolumeHost,
  recordHostKey,
  registeredVolumeHosts,
  replaceHost,
} from '../../src/ebs/model/host-record.ts';
import { recordStolenSealEnded, reportTheft } from '../../src/platform/auth/theft.ts';
import { ACCOUNT, REGION, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { reporterOf, sourcesOf } from './collected.ts';

test('after a theft, the thief reads a new volume until its host has a new pre-shared key', async (t) => {
  const kms = await startKms();
  t.after(() => kms.stop());
  const { rows, clock } = kms;
  async function steal(): Promise<void> {
    await rows.commit(await reportTheft(rows, clock.time - 2000));
    await recordStolenSealEnded(rows, async () => ({ rotated: clock.time - 1000 }));
  }
  await enrollVolumeHost(rows, 'host', 'volumes', 0);
  await steal();
  const created = clock.time;
  await overwriteRow(rows, 'account', ACCOUNT, { id: ACCOUNT, name: 'later', created });
  const { Arn: keyArn, CurrentKeyMaterialId: materialId } = (await kms.call('CreateKey')).KeyMetadata;
  const id = 'vol-0123456789abcdef0';
  await overwriteRow(rows, 'volume', `${ACCOUNT}/${REGION}/${id}`, {
    ...{ id, pool: id, account: ACCOUNT, region: REGION, created, state: 'in-use', earlier: [], tags: [] },
    dataKey: { keyArn, materialId },
    attachment: { id: 'attachment', state: 'attached', time: created, grants: [], keyHolders: [] },
  });
  const given = async () => ({
    machine: { registered: await registeredVolumeHosts(rows), accessKeysInFolder: [] },
  });
  const ask = async () => reporterOf(kms, await given()).ask('past thief', id);
  async function isListed(): Promise<boolean> {
    const { theft } = await Collector.open(sourcesOf(kms, await given()));
    const { remaining } = await theftReport(theft ?? assert.fail());
    return remaining.some(({ name }) => name === 'pre-shared key of volumes');
  }
  async function stateWith(keyId: string): Promise<string> {
    await recordHostKey(rows, keyId);
    return `${(await ask()).level}${(await isListed()) ? ', listed' : ''}`;
  }

  assert.equal(await stateWith('first'), 'until-revoked, listed');
  assert.match((await ask()).steps?.join() ?? '', /volume-host-key.*lockholm machine code/);
  assert.equal(await stateWith('second'), 'no');
  assert.equal(await stateWith('first'), 'until-revoked, listed', 'the stolen key has come back');
  assert.equal(await stateWith('second'), 'no');

  clock.time += 10_000;
  await steal();
  await recordHostKey(rows, 'third');
  assert.ok(await isListed(), 'the first key that is seen after a theft may have been in the copy');
  await rows.commit(await replaceHost(rows, '', clock.time));
  assert.ok(!(await isListed()), 'the volumes have moved to a single server');
});
