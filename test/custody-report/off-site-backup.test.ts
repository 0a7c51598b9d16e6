/** From the answers of `custody declare` to the backups that the report counts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parse } from 'yaml';
import { type BackupRecord, updateBackup, withoutPointsBefore, withPoint } from '../../src/backup/record.ts';
import { oldestTimeIn } from '../../src/backup/repository/off-site-runs.ts';
import { putFile, startName } from '../../src/backup/repository/repository.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { type Answers, declareAnswers } from '../../src/cli/declarations/answers.ts';
import { DeclaredNames } from '../../src/cli/declarations/names.ts';
import { DeclarationsFile } from '../../src/cli/installation/declarations-file.ts';
import { knownBackups } from '../../src/custody-report/sources/machines/machine.ts';
import { changedDeclaration, type Declared } from '../../src/custody-report/sources/records/declarations.ts';
import { findOffSiteBackup } from '../../src/custody-report/sources/records/off-site-backup.ts';
import { backupExists } from '../../src/custody-report/sources/sources.ts';
import { declaredFacts } from '../../src/settings/facts.ts';
import { folderByHand } from '../backup/made-by-hand.ts';
import { both } from '../custody-rules/verdicts.ts';
import { startKms } from '../support/kms.ts';
import { backupAt, commandOnly, HOST, reporterOf, withCredential } from './collected.ts';
import { reportedCells } from './running.ts';

const START = Date.parse('2020-01-01');
const isoDay = (day: number) => new Date(START + day * DAY_MS).toISOString().slice(0, 10);

test('the off-site backup and its holders count until the operator declares their end', async (t) => {
  const kms = await startKms();
  t.after(() => kms.stop());
  await withCredential(kms);
  let file = new DeclarationsFile('lockholm.yaml', '');
  let facts: readonly Declared[] = [];
  async function declareOn(day: number, answers: Answers) {
    declareAnswers(file, answers, { host: HOST, known: new DeclaredNames(), by: 'A', at: isoDay(day) });
    facts = declaredFacts(parse(file.validText())?.facts ?? []);
    const change = await changedDeclaration(
      kms.rows,
      START + day * DAY_MS,
      { facts, host: HOST, user: 'u' },
      '',
    );
    if (change) await kms.rows.commit(change);
    const [copy] = await knownBackups(kms.rows, { data: '/nowhere', backup: null });
    return copy && backupExists(copy) ? copy : undefined;
  }

  assert.equal(await declareOn(0, {}), undefined);
  assert.deepEqual((await declareOn(1, { offSiteBackup: 'Acme' }))?.holders, ['Acme']);
  const copy = (await declareOn(10, { offSiteBackup: 'Vault' })) ?? assert.fail();
  assert.deepEqual(copy.holders, ['Acme', 'Vault']);
  assert.deepEqual([copy.days, copy.completed], [undefined, undefined]);

  const { Arn } = (await kms.call('CreateKey')).KeyMetadata;
  const backups = [backupAt(0, { ...copy, created: 0, domainKeys: [1] })];
  const [found] = (await reporterOf(kms, { backups, declared: [...commandOnly, ...facts] }).about(Arn))
    .subjects;
  // Each has the key under the seal, and needs that from the operator or its holder.
  for (const holder of copy.holders ?? [])
    assert.deepEqual(reportedCells(found ?? assert.fail(), [holder]), [both('O or K')], holder);

  const pruned = await declareOn(50, { offSiteSince: isoDay(20) });
  assert.deepEqual([pruned?.holders, pruned?.created], [['Vault'], START + 20 * DAY_MS]);
  await assert.rejects(declareOn(51, { offSiteSince: '2999-01-01' }), /takes a past time/);
  // A restore may bring back settings from before the declaration.
  file = new DeclarationsFile('lockholm.yaml', '');
  assert.deepEqual((await declareOn(60, {}))?.holders, ['Acme', 'Vault']);
  assert.equal(await declareOn(70, { offSiteBackup: 'nobody' }), undefined);
  assert.ok(await declareOn(80, { offSiteBackup: 'us' }));

  // HSMs on another machine sent no image from day 85 to day 100, and the server has since pruned that time.
  const at = (day: number) => START + day * DAY_MS;
  const pointOn = (day: number, imageDay: number) => {
    const content = { size: 1, sha256: '', keys: 1, hostOpens: false, changes: {} };
    const remote = { target: 'server', machine: 'own' } as const;
    const image = { clusterId: 'cluster', backupId: 'b', created: at(imageDay), content, remote, copy: '' };
    return { number: day, time: at(day), domainKeys: [1], clusters: [image], staleClusters: [] };
  };
  const first: BackupRecord = {
    id: 'r',
    kind: 'repository',
    path: '/r',
    status: 'Complete',
    created: at(85),
  };
  const points = [pointOn(90, 85), pointOn(95, 85), pointOn(101, 100), pointOn(110, 108)];
  const record = points.reduce(withoutPointsBefore, points.reduce(withPoint, first));
  await updateBackup(kms.rows, record.id, () => record);
  for (const [oldestRun, oldestImage] of [
    [95, 85],
    [102, 100],
  ] as const) {
    await declareOn(120 + oldestRun, { offSiteSince: isoDay(oldestRun) });
    const known = await knownBackups(kms.rows, { data: '/nowhere', backup: null });
    assert.equal(known.find(({ holders }) => holders)?.remoteImages?.[0]?.since, at(oldestImage));
  }
});

test('an end that was declared in advance does not count once another declaration follows it', () => {
  const about = (fact: string, fields: Declared['about']): Declared => ({
    fact,
    about: { place: 'backup:off-site', ...fields },
    declaredBy: 'A',
    declaredAt: isoDay(0),
  });
  const on = (day: number, ...facts: Declared[]) => ({
    facts,
    from: START + day * DAY_MS,
    host: HOST,
    user: 'u',
    event: '',
  });
  const holder = about('reader', { party: 'Acme' });
  const plans = [about('pruned', { until: isoDay(5) }), about('place', { until: isoDay(5) })];
  assert.deepEqual(findOffSiteBackup([on(0, holder), on(1, ...plans), on(9, ...plans)]), {
    holders: ['Acme'],
    since: 0,
  });
});

test('a run that was pulled during pruning still has the points before the marker', async (t) => {
  const run = await folderByHand(t);
  await run.point(1);
  await run.point(2, { hasChanges: false });
  await putFile(run.repository, startName(2), '');
  assert.equal((await verifyRepository(run.repository)).from, 2);
  assert.equal(await oldestTimeIn(run.repository), 1);
});
