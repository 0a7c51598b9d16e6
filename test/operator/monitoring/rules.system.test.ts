import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { allProblems } from '../../../src/operator/subsystems.ts';
import { temporaryFolder } from '../../platform/audit/sample.ts';
import { requirePrograms } from '../../support/programs.ts';
import { root } from '../../system/clients/environment.ts';

await requirePrograms('promtool');

const UP = 'up{job="lockholm"}';

/**
 * A case for promtool: nothing fires before `minute`, and then only this alert. Series have one value a
 * minute.
 */
const firesAt = (kind: string, minute: number, input: Readonly<Record<string, string>>) => ({
  interval: '1m',
  input_series: Object.entries({ [UP]: '1x60', ...input }).map(([series, values]) => ({ series, values })),
  promql_expr_test: [[], [{ labels: `{alertname="Lockholm${kind}"}`, value: 1 }]].map((exp_samples, i) => ({
    expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: `${minute - 1 + i}m`,
    exp_samples,
  })),
});

/** A case in which all these problems last for two hours, and only one alert is critical. */
const pagesOnly = (alert: string, ...kinds: readonly string[]) => ({
  interval: '1m',
  input_series: [UP, ...kinds.map((kind) => `lockholm_problem{kind="${kind}"}`)].map((series) => ({
    series,
    values: '1x120',
  })),
  promql_expr_test: [
    {
      expr: 'count by (alertname) (ALERTS{alertstate="firing",severity="critical"})',
      eval_time: '120m',
      exp_samples: [{ labels: `{alertname="Lockholm${alert}"}`, value: 1 }],
    },
  ],
});

test('every alert fires after its delay, and not before', async (t) => {
  const tests = [
    ...allProblems.map(({ kind, alert = kind, minutes }) =>
      firesAt(alert, 1 + minutes, { [`lockholm_problem{kind="${kind}"}`]: '0 1x60' }),
    ),
    // One cause neither lends its time to another, nor hides it.
    {
      interval: '1m',
      input_series: [
        { series: UP, values: '1x60' },
        { series: 'lockholm_problem{kind="SecretsNotRenewed"}', values: '1x60' },
        { series: 'lockholm_problem{kind="ErasureFailed"}', values: '0x9 1x50' },
      ],
      promql_expr_test: Object.entries({
        '24m': ['SecretsNotRenewed'],
        '25m': ['ErasureFailed', 'SecretsNotRenewed'],
      }).map(([eval_time, causes]) => ({
        expr: 'count by (cause) (ALERTS{alertname="LockholmJobFailing",alertstate="firing"})',
        eval_time,
        exp_samples: causes.map((cause) => ({ labels: `{cause="${cause}"}`, value: 1 })),
      })),
    },
    // One cause pages once.
    pagesOnly('DiskUnwritable', 'DiskFull', 'AuditLogUnwritable', 'CheckpointFailing', 'BackupFailing'),
    pagesOnly('BackupFailing', 'BackupFailing', 'BackupContentBehind', 'VolumeBackupStale', 'BackupSlow'),
    pagesOnly(
      'KeyHostUnavailable',
      'KeyHostUnavailable',
      'EngineUnavailable',
      'StateUnreadable',
      'EngineStalled',
    ),
    firesAt('Down', 2, { [UP]: '1 0x9' }),
    firesAt('Down', 2, { [UP]: '1 stale' }),
    firesAt('Restarting', 3, { lockholm_start_time_seconds: '0+60x9' }),
    firesAt('Restarting', 3, { lockholm_engine_restarts_total: '0+1x9' }),
    firesAt('KeyAtRiskInAnotherAccount', 71, {
      [UP]: '1x80',
      lockholm_accounts_with_keys_at_risk: '0 1x69 2x9',
    }),
    firesAt('ServerErrors', 8, {
      lockholm_call_duration_seconds_count: '0+100x20',
      'lockholm_call_errors_total{fault="client"}': '0+50x20',
      'lockholm_call_errors_total{fault="server"}': '0 0 0+10x18',
    }),
  ];
  const file = join(await temporaryFolder(t), 'tests.yaml');
  writeFileSync(
    file,
    JSON.stringify({ rule_files: [join(root, 'packaging', 'prometheus-alerts.yaml')], tests }),
  );
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file]);
  assert.equal(status, 0, `${stdout}${stderr}`);
});
