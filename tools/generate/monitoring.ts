/**
 * Writes the alert rules and their page from the problems that subsystems declare, and the Grafana dashboard.
 */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { allProblems } from '../../src/operator/subsystems.ts';
import { sharedAlerts } from '../../src/platform/service/alerts.ts';
import type { ProblemText } from '../../src/platform/service/problems.ts';
import { linkPages } from './parts/help-markdown.ts';

const sumRate = (series: string, by: string, range = '$__rate_interval') =>
  `sum by (${by}) (rate(${series}[${range}]))`;
const CALLS = 'lockholm_call_duration_seconds_count';

/** The first four need an outside observer or a history, so the server cannot report them itself. */
const causes: readonly (ProblemText & { readonly kind: string; readonly expr: string })[] = [
  {
    kind: 'Down',
    expr: 'up{job="lockholm"} == 0 or absent(up{job="lockholm"})',
    level: 'critical',
    minutes: 1,
    summary: 'Prometheus cannot reach the server.',
    advice:
      'If the server has stopped, the last line of the server log gives the reason. If it runs, check `admin-listen`, ' +
      'the network, and that the scrape job is named `lockholm`.',
  },
  {
    kind: 'Restarting',
    expr: 'changes(lockholm_start_time_seconds[15m]) > 2 or changes(lockholm_engine_restarts_total[15m]) > 2',
    level: 'warning',
    minutes: 0,
    summary: 'A process restarted at least three times in 15 minutes.',
    advice:
      'Look for `child-restart` in the server log. `SIGKILL` there means that the process hung or ran out of memory.',
  },
  {
    kind: 'ServerErrors',
    expr: `${sumRate('lockholm_call_errors_total{fault="server"}', 'job, instance', '5m')} / ${sumRate(CALLS, 'job, instance', '5m')} > 0.01`,
    level: 'critical',
    minutes: 5,
    summary: 'More than 1% of calls fail with a server error.',
    advice:
      'The dashboard shows their operations and error codes, and the server log has the cause of each. ' +
      'If engine queues are long, the server is overloaded.',
  },
  {
    kind: 'KeyAtRiskInAnotherAccount',
    expr: 'lockholm_accounts_with_keys_at_risk > (lockholm_accounts_with_keys_at_risk offset 1h > 0)',
    level: 'warning',
    minutes: 0,
    summary: 'More accounts have a key at risk than an hour ago, when `LockholmKeyAtRisk` already applied.',
    advice: '`lockholm status` names the keys. Respond as for `LockholmKeyAtRisk`.',
  },
  ...allProblems.map((problem) => ({
    ...problem,
    expr: `lockholm_problem{kind="${problem.kind}"} == 1`,
  })),
];

/** While one of these lasts, the server as a whole cannot work. The first that applies is the cause. */
const OUTAGES = [
  'Sealed',
  'DiskFull',
  'DatabaseUnavailable',
  'KeyHostUnavailable',
  'AuditLogUnwritable',
  'EngineUnavailable',
];

/**
 * For a critical alert, the problems that would explain it. It does not fire while the alert of one of those does, so that
 * one cause pages once. A problem of one tenant's resource explains nothing, because it could hide another's.
 */
const explainedBy: Readonly<Record<string, readonly string[]>> = {
  ...Object.fromEntries(OUTAGES.map((kind, i) => [kind, OUTAGES.slice(0, i)])),
  Starting: OUTAGES,
  ServerErrors: [...OUTAGES, 'DatabaseCorrupt', 'ObjectBucketFailing', 'VolumesFailing'],
  StateUnreadable: [...OUTAGES, 'DatabaseCorrupt', 'RowsRefused'],
  CheckpointFailing: [...OUTAGES, 'StartedOnRefusedRows'],
  RowsRefused: ['StartedOnRefusedRows'],
  DataDamaged: ['DatabaseCorrupt'],
  ClusterUnavailable: OUTAGES,
  KeyStoreUnavailable: OUTAGES,
  VolumesFailing: ['DiskFull'],
  VolumeNotServed: [...OUTAGES, 'VolumesFailing'],
  BackupFailing: OUTAGES,
  BackupContentBehind: ['BackupFailing'],
  BackupLacksContent: ['BackupFailing', 'ObjectBucketFailing', 'VolumesFailing'],
  VolumeBackupStale: [...OUTAGES, 'BackupFailing', 'BackupContentBehind', 'VolumesFailing'],
};

function unlessExplained(kind: string, expr: string): string {
  const others = explainedBy[kind] ?? [];
  const unknown = others.find((other) => !causes.some((each) => each.kind === other));
  if (unknown !== undefined) throw new Error(`there is no problem ${unknown}`);
  if (others.length === 0) return expr;
  return `${expr} unless on (job, instance) ALERTS{alertstate="firing", kind=~"${others.join('|')}"}`;
}

/** Each cause of an alert is a rule of its own, because a rule has only one delay. */
const rules = causes.map(({ kind, alert, expr, level, canWait, minutes, summary, advice }) => ({
  alert: `Lockholm${alert ?? kind}`,
  expr: unlessExplained(kind, expr),
  for: `${minutes}m`,
  labels: {
    severity: level === 'warning' || canWait ? 'warning' : 'critical',
    ...(alert && { cause: kind }),
  },
  annotations: { summary, description: advice },
}));

const describe = ({ level, canWait, minutes, summary, advice }: ProblemText): string =>
  `${summary} (\`${level}\`${canWait ? ', but only a warning' : ''}${minutes ? `, ${minutes} min` : ''})\n\n${linkPages(advice)}\n`;

const sections = [...Map.groupBy(causes, ({ kind, alert }) => alert ?? kind)].map(([name, all]) => {
  const alert = all[0]?.alert;
  const parts =
    alert === undefined
      ? all.map(describe)
      : [`${sharedAlerts[alert]}\n`, ...all.map((cause) => `**\`${cause.kind}\`:** ${describe(cause)}`)];
  return `## Lockholm${name}\n\n${parts.join('\n')}`;
});

const ONE = '{instance="$instance"}';
const panels = [
  ['Problems', 'none', '{{kind}}', `lockholm_problem${ONE} == 1`],
  ['Calls', 'reqps', '{{service}}:{{operation}}', sumRate(CALLS + ONE, 'service, operation')],
  [
    'Errors',
    'reqps',
    '{{operation}} {{code}}',
    sumRate(`lockholm_call_errors_total${ONE}`, 'operation, code'),
  ],
  [
    'Latency, 99th percentile',
    's',
    '{{service}}:{{operation}}',
    `histogram_quantile(0.99, ${sumRate(`lockholm_call_duration_seconds_bucket${ONE}`, 'service, operation, le')})`,
  ],
  ['Refused requests', 'reqps', '{{code}}', sumRate(`lockholm_refused_requests_total${ONE}`, 'code')],
  ['Engine queues', 'none', '{{lane}}', `lockholm_engine_pending_calls${ONE}`],
  ['Free disk space', 'bytes', '{{folder}}', `lockholm_disk_free_bytes${ONE}`],
  ['Backup age', 's', 'age', `lockholm_backup_age_seconds${ONE}`],
  ['Certificates expire in', 's', '{{use}}', `lockholm_certificate_expiry_timestamp_seconds${ONE} - time()`],
  ['HSMs', 'none', '{{state}}', `lockholm_hsms${ONE}`],
  ['Key stores', 'none', '{{state}}', `lockholm_key_stores${ONE}`],
  ['Memory of the API process', 'bytes', 'resident', `lockholm_resident_memory_bytes${ONE}`],
];
const datasource = { type: 'prometheus', uid: '$datasource' };
const dashboard = {
  uid: 'lockholm',
  title: 'Lockholm',
  schemaVersion: 39,
  refresh: '30s',
  time: { from: 'now-6h', to: 'now' },
  templating: {
    list: [
      { name: 'datasource', type: 'datasource', query: 'prometheus' },
      {
        name: 'instance',
        type: 'query',
        datasource,
        query: 'label_values(lockholm_build_info, instance)',
        refresh: 2,
      },
    ],
  },
  panels: panels.map(([title, unit, legendFormat, expr], i) => ({
    id: i + 1,
    type: 'timeseries',
    title,
    datasource,
    gridPos: { x: (i % 3) * 8, y: Math.floor(i / 3) * 8, w: 8, h: 8 },
    fieldConfig: { defaults: { unit }, overrides: [] },
    targets: [{ refId: 'A', expr, legendFormat }],
  })),
};

const root = join(import.meta.dirname, '../..');
const NOTE = 'Generated by tools/generate/monitoring.ts. Do not edit.';
mkdirSync(join(root, 'packaging'), { recursive: true });
for (const [path, text] of Object.entries({
  'packaging/prometheus-alerts.yaml': `# ${NOTE}\n${stringify({ groups: [{ name: 'lockholm', rules }] }, { lineWidth: 120 })}`,
  'packaging/grafana-dashboard.json': `${JSON.stringify(dashboard, null, 2)}\n`,
  'docs/reference/alerts.md': `<!-- ${NOTE} -->\n# Alert reference\n\nThis page explains how to respond to each Prometheus alert. In parentheses are its [level](../operations/monitoring.md), and the delay before it fires, if any. If an alert has several causes, its label \`cause\` names the one that fired. A critical alert does not fire while another one explains it, so that one cause pages once.\n\n${sections.join('\n')}`,
}))
  writeFileSync(join(root, path), text);
