import assert from 'node:assert/strict';
import { test } from 'node:test';
import { awsSummary } from '../../../src/cli/commands/custody/aws/summary.ts';
import type { AwsReport } from '../../../src/client-tools/aws-report/evaluate/report.ts';
import { awsPage } from '../../../src/client-tools/aws-report/render/page.ts';
import { MOVES_TITLE } from '../../../src/client-tools/aws-report/render/plan.ts';
import { reportWith } from './support.ts';

test('the summary fits 80 columns and cuts off no sentence, with every finding, long names and a baseline', async () => {
  const demo = await reportWith({
    'kms:ListAliases': {
      Aliases: [
        { AliasName: `alias/${'x '.repeat(300)}`, TargetKeyId: '00000000-0000-4000-8000-000000000000' },
      ],
    },
  });
  const finding = demo.findings[0] ?? assert.fail();
  const long = 'long '.repeat(100);
  const crowded: AwsReport = {
    ...demo,
    isDemo: false,
    accounts: demo.accounts.map((account) => ({ ...account, otherHost: long })),
    selection: { only: [long], except: [], of: 99 },
    findings: [...demo.findings, { ...finding, kind: 'imported' }],
  };
  const changes = Array.from({ length: 9 }, () => ({ change: 'new', arn: '', text: long }) as const);
  for (const report of [demo, crowded, { ...crowded, baseline: { at: demo.at, changes } }])
    for (const level of ['permanently', 'until-revoked', 'not-known'] as const) {
      const lines = awsSummary({ ...report, level }, 80);
      assert.ok(
        lines.every((line) => line.length <= 80 && !line.endsWith('…')),
        lines.join('\n'),
      );
      if (!report.baseline)
        assert.match(lines.join(' ').replaceAll(/ +/g, ' '), /all that data then depends/);
    }
});

test('a migration is offered before any move, and only if there is a bucket or a key to migrate', async () => {
  const demo = await reportWith({});
  const command = /lockholm migrate --from/;
  const summary = awsSummary(demo, 80).join('\n');
  assert.ok(summary.search(command) > 0 && summary.search(command) < summary.indexOf('moving'), summary);
  assert.match(awsPage(demo).split(MOVES_TITLE)[0] ?? '', command);
  assert.match(awsSummary({ ...demo, resources: [] }, 80).join(), command);
  assert.doesNotMatch(awsSummary({ ...demo, resources: [], keys: [] }, 80).join(), command);
});
