import assert from 'node:assert/strict';
import { test } from 'node:test';
import { awsSummary } from '../../src/cli/commands/custody/aws/summary.ts';
import type { AwsReport } from '../../src/custody-aws/evaluate/report.ts';
import { awsPage } from '../../src/custody-aws/render/page.ts';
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
        assert.match(lines.join(' ').replaceAll(/ +/g, ' '), /cannot read their new data/);
    }
});

test('a migration is offered only if there is a bucket or a key to migrate', async () => {
  const demo = await reportWith({});
  const command = /lockholm\s+migrate/;
  assert.match(awsSummary(demo, 80).join('\n'), command);
  assert.match(awsPage(demo), /<b>The strongest option[^<]*lockholm migrate/);
  assert.match(awsSummary({ ...demo, resources: [] }, 80).join(), command);
  assert.doesNotMatch(awsSummary({ ...demo, resources: [], keys: [] }, 80).join(), command);
});

test('a key in CloudHSM and an exported key differ in whether AWS can obtain them', async () => {
  const demo = await reportWith({});
  const summary = awsSummary(demo, 120).join('\n');
  assert.match(summary, /alias\/payroll +Possibly exported from CloudHSM +Yes +Yes$/m);
  assert.match(summary, /alias\/ledger +CloudHSM key store +No +Yes$/m);
  assert.match(summary, /restore\s+a\s+backup.*Not considered: .*#limitations/s);
  assert.ok(awsPage(demo).includes(demo.limit));
  const rows = awsPage(demo).split('<tr>');
  const answersFor = (name: string) => {
    const row = rows.find((each) => each.startsWith(`<th scope="row">${name}<`)) ?? assert.fail(name);
    return [...row.matchAll(/"Can AWS (?:obtain|use) the key\?">(\w+)/g)].map(([, answer]) => answer);
  };
  for (const name of ['alias/payroll', 'Key exported from CloudHSM'])
    assert.deepEqual(answersFor(name), ['Yes', 'Yes']);
  for (const name of ['alias/ledger', 'CloudHSM key store'])
    assert.deepEqual(answersFor(name), ['No', 'Yes']);
  assert.equal(demo.keys.find(({ name }) => name === 'alias/ledger')?.possible, 'permanently');
});
