/** What a version that a migration copies stores beside its content. */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { mergeExposures } from '../../src/base/aws/exposures.ts';
import { sourceHeaders } from '../../src/base/aws/migration.ts';
import { JobRunner } from '../../src/platform/jobs/job-runner.ts';
import { copyMarkJobs, copyMarkTable } from '../../src/s3/model/migration/copy-marks.ts';
import { getObject } from '../../src/s3/model/rows.ts';
import { ACCOUNT } from '../support/kms.ts';
import { clock, kms, LOCKABLE, rows, send } from './in-process.ts';

const copy = (path: string, year: number, after?: number) =>
  send('PUT', path, '', {
    [sourceHeaders.source]: 'aws',
    [sourceHeaders.version]: `v${year}`,
    [sourceHeaders.date]: `${year}-01-01T00:00:00Z`,
    ...(after && { [sourceHeaders.after]: `v${after}` }),
  });

test('a copy backdates when its predecessor became noncurrent only while no lifecycle rule can act on that', async () => {
  const since = async () => (await getObject(rows, 'dated', 'a'))?.value.stated?.since;
  await send('PUT', '/dated', '', LOCKABLE);
  await copy('/dated/a', 2020);
  await copy('/dated/a', 2019, 2020);
  assert.equal(await since(), Date.UTC(2020, 0));

  const rules =
    '<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><NoncurrentVersionExpiration>' +
    '<NoncurrentDays>30</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>';
  const digest = createHash('md5').update(rules).digest('base64');
  await send('PUT', '/dated?lifecycle', rules, { 'content-md5': digest });
  await copy('/dated/a', 2021, 2019);
  assert.equal(await since(), undefined);
});

test('the marks of a deleted bucket are deleted, and those of its successor stay', async () => {
  await send('PUT', '/reused');
  await copy('/reused/old', 2020);
  await send('DELETE', '/reused/old');
  await send('DELETE', '/reused');
  clock.time += 1000;
  await send('PUT', '/reused');
  await copy('/reused/new', 2021);

  const handlers = copyMarkJobs(rows);
  const runner = new JobRunner({ rows, clock, handlers, guard: kms.guard(), log: () => {}, owner: 'test' });
  await runner.poll();
  await runner.idle();
  await runner.stop();
  const marks = await rows.scan(copyMarkTable, `${ACCOUNT}/reused/`, { limit: 9 });
  assert.deepEqual(
    marks.map(({ value }) => value.version),
    ['v2021'],
  );
});

test('a version has the latest time of each source, and an unknown source for those beyond its limit', () => {
  const all = ['a', 'b', 'c', 'd', 'e', 'a'].map((source, time) => ({ source, time }));
  assert.deepEqual(
    mergeExposures(all).map(({ source, time }) => `${source}=${time}`),
    ['a=5', 'b=1', 'c=2', 'unknown=4'],
  );
});
