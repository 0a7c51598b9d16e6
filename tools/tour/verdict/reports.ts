/** `lockholm custody report` of the running server. */

import type { Report, RowReport, SubjectReport } from '../../../src/custody-report/evaluate/model/report.ts';
import { unpackReport } from '../../../src/custody-report/format/packed.ts';
import { lockholm } from '../common/server.ts';

export async function reportOf(data: string): Promise<Report> {
  return unpackReport(JSON.parse(await lockholm('custody', 'report', '--json', '--data', data)));
}

export async function writePage(data: string, path: string): Promise<void> {
  await lockholm('custody', 'report', '--html', path, '--data', data);
}

export function subjectIn({ subjects }: Report, name: string): SubjectReport {
  const found = subjects.find((subject) => subject.name === name);
  if (found === undefined) throw new Error(`the custody report has no subject ${name}`);
  return found;
}

export function rowOf({ rows, name }: SubjectReport, actor: string): RowReport {
  const row = rows.find(({ actor: { id } }) => id === actor);
  if (row === undefined) throw new Error(`the custody report of ${name} has no actor ${actor}`);
  return row;
}
