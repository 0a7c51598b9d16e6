/**
 * Subjects that do not exist or cannot be evaluated are refused with a clear message, never as an internal
 * error.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { refuseUnknown } from '../../src/custody-report/api.ts';
import { startKms, type TestKms } from '../support/kms.ts';
import { declare, reporterOf } from './collected.ts';

let kms: TestKms;
before(async () => {
  kms = await startKms();
});
after(() => kms.stop());

test('malformed subject names are refused like unknown ones', async () => {
  const long = 'x'.repeat(2000);
  const arn = 'arn:aws:kms:eu-central-1:111122223333';
  for (const name of [
    '/',
    's3://',
    's3://cases/',
    `s3://cases/${long}`,
    long,
    `${arn}:alias/${long}`,
    'a\0b',
  ])
    await assert.rejects(reporterOf(kms).about(name), { name: 'SubjectError' }, name.slice(0, 40));
});

test('facts with too many parties are refused with advice', async () => {
  const { Arn } = (await kms.call('CreateKey')).KeyMetadata;
  const group = Array.from({ length: 16 }, (_, i) => `holder ${i}`);
  const declared = [
    declare('quorum', { secret: 'seal', k: '8' }),
    ...group.map((party) => declare('share', { party, secret: 'seal' })),
    ...group.map((party) => declare('jurisdiction', { party, jurisdiction: `of ${party}` })),
  ];
  await assert.rejects(reporterOf(kms, { declared }).about(Arn).catch(refuseUnknown), {
    name: 'ServiceError',
    message: /more than 2000 smallest coalitions.*fewer/,
  });
});
