/**
 * Renders the custody report on AWS as CSV (RFC 4180). There is a row for each resource and key, for anything
 * else that has a finding, and for anything that could not be examined.
 */

import { printable } from '@lockholm/base/text/printable';
import { levelText } from '@lockholm/custody-rules/levels';
import type { EvaluatedKey, EvaluatedResource } from '../evaluate/inventory.ts';
import type { AwsReport } from '../evaluate/report.ts';
import { externalPrincipalsText, notAwsNotes, selectionNotes } from './text.ts';

const columns = [
  'kind',
  'name',
  'arn',
  'account',
  'region',
  'protection',
  'covers',
  'keys',
  'technically possible',
  "if AWS's statements hold",
  'who has the key material',
  'can AWS use it',
  'would you see that',
  'can you revoke access',
  'outsiders',
  'findings',
  'not known',
] as const;
type CsvRow = { readonly [Column in (typeof columns)[number]]?: string | undefined };

/** The cells for a resource whose data key AWS holds. That key decrypts it regardless of the KMS key. */
const heldDataKey: CsvRow = {
  'would you see that': 'No: AWS holds the data key',
  'can you revoke access': 'No: AWS holds the data key',
};

/**
 * Quotes a cell. A leading `=`, `+`, `@` or `-` gets an apostrophe, so that spreadsheets do not run a
 * formula.
 */
const quote = (text = ''): string =>
  `"${printable(text)
    .replace(/^\s*[=+@-]/, "'$&")
    .replaceAll('"', '""')}"`;

export function awsCsv(report: AwsReport): string {
  const findings = Map.groupBy(report.findings, ({ arn }) => arn);
  const gaps = Map.groupBy(report.gaps, ({ arn }) => arn);
  const remarks = (arn: string): CsvRow => ({
    arn,
    findings: findings
      .get(arn)
      ?.map(({ kind, text, evidence }) => [`${kind}:`, text, ...evidence].join(' '))
      .join(' '),
    'not known': gaps
      .get(arn)
      ?.map(({ reason }) => reason)
      .join('; '),
  });
  // Returns the cells that keys and resources share.
  const evaluation = (each: EvaluatedKey | EvaluatedResource): CsvRow => {
    const words = report.protections[each.protection];
    return {
      ...remarks(each.arn),
      name: each.name,
      account: each.account,
      region: each.region,
      protection: words.name,
      'technically possible': levelText(each.possible),
      "if AWS's statements hold": levelText(each.ifStatementsHold),
      'who has the key material': words.material,
      'can AWS use it': words.use,
      'would you see that': words.seen,
      'can you revoke access': words.revocation,
      outsiders: externalPrincipalsText(each.access),
    };
  };
  const listed = new Set([...report.resources, ...report.keys].map(({ arn }) => arn));
  const others = [...new Set([...findings.keys(), ...gaps.keys()])].flatMap((arn) =>
    arn && !listed.has(arn) ? arn : [],
  );
  const rows: CsvRow[] = [
    ...[...notAwsNotes(report), ...selectionNotes(report)].map((kind) => ({ kind })),
    ...report.resources.map((each) => ({
      ...evaluation(each),
      ...(each.dataKey === 'held' && each.protection !== 'none' && heldDataKey),
      kind: each.kind,
      covers: each.covers,
      keys: each.keys.join(' '),
    })),
    ...report.keys.map((each) => ({
      ...evaluation(each),
      kind: 'KMS key',
      covers: 'the key alone, not the data under it',
    })),
    ...others.map((arn) => ({ ...remarks(arn), kind: 'Other' })),
    ...(gaps.get(undefined) ?? []).map(({ account, region, reason }) => ({
      kind: 'Not examined',
      account,
      region,
      'not known': reason,
    })),
  ];
  const lines = [columns, ...rows.map((row) => columns.map((column) => row[column]))];
  return lines.map((cells) => `${cells.map((text) => quote(text)).join(',')}\r\n`).join('');
}
