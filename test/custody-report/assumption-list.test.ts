/** A report lists each assumption once, below the answers, on a line of its own. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { reportText } from '../../src/cli/commands/custody/text.ts';
import { Reporter } from '../../src/custody-report/reporter/reporter.ts';
import { ACCOUNT, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { OWN, Site } from './changing-site.ts';

const kms = await startKms();
after(() => kms.stop());
await overwriteRow(kms.rows, 'account', ACCOUNT, { id: ACCOUNT, name: 'company', created: 0 });

test('the report on one key, and on several, lists every assumption once after the answers', async () => {
  const site = new Site(kms).declareAll().useKeyHost('keys.example', OWN);
  const imported = await site.importKey();
  await site.createKeyInStore(await site.createCluster());
  const reporter = new Reporter(site.sources);
  for (const report of [await reporter.about(imported), await reporter.page(undefined, 10)]) {
    const lines = reportText(report, 1000).split('\n');
    const below = lines.slice(lines.findLastIndex((line) => line.includes('CAN READ IT')));
    const assumptions = new Set(report.subjects.flatMap((subject) => subject.assumptions));
    assert.ok(assumptions.size >= 5);
    const listed = below.filter((line) => line.startsWith('  - ') && line.includes('This assumes that'));
    for (const line of listed) assert.doesNotMatch(line, /This assumes.*(?:This assumes|and that) /);
    for (const text of assumptions) {
      const [sentence = ''] = text.split('. ');
      assert.equal(
        below.filter((line) => line.startsWith('  - ') && line.includes(sentence)).length,
        1,
        text,
      );
    }
  }
});
