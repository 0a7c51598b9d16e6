import assert from 'node:assert/strict';
import { test } from 'node:test';
import { S3Roots } from '../../src/s3/envelope/s3-root.ts';
import { ACCOUNT, startKms } from '../support/kms.ts';
import { declare, reporterOf, withCredential } from './collected.ts';

test('a declaration can name an S3 root that a rotation of the seal has added', async (t) => {
  const kms = await startKms();
  t.after(() => kms.stop());
  await withCredential(kms);
  const { Arn } = (await kms.call('CreateKey')).KeyMetadata;
  const { rows, engine, clock } = kms;
  const roots = new S3Roots({
    rows,
    engine,
    now: clock.now,
    commitRoot: (_, __, change) => rows.commit(change),
  });
  await roots.generate(ACCOUNT, {});
  await roots.renew(ACCOUNT, 2);
  const reportWith = async (root: string | undefined) => {
    const declared = [declare('holder', { party: 'staff', secret: `s3-root:${ACCOUNT}/${root}` })];
    return JSON.stringify(await reporterOf(kms, { declared }).about(Arn));
  };
  assert.doesNotMatch(await reportWith(await roots.current(ACCOUNT)), /there is no secret/);
  assert.match(await reportWith('mistyped'), /there is no secret/);
});
