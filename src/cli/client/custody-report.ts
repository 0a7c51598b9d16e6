/** Fetches the custody report from the server, and optionally saves its signed pages. */
import { resolve } from 'node:path';
import type { ReportCustodyResponse } from '@lockholm/base/aws/shapes/lockholm';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import {
  mergePages,
  type PackedReport,
  type Report,
  signedReportFile,
  unpackReport,
} from '@lockholm/custody-report/report-format';
import { Failure } from '../terminal/failure.ts';
import { printNotice } from '../terminal/output.ts';
import { progressLine } from '../terminal/progress.ts';
import { type CustodyOptions, callCustody } from './custody-connection.ts';

/** Fetches all pages of the report on one resource (`subject`), or on all resources. */
export async function fetchReport(
  options: CustodyOptions & { readonly signed?: string | undefined },
  subject: string | undefined,
): Promise<Report> {
  const line = progressLine();
  const pages: Report[] = [];
  const answers: ReportCustodyResponse[] = [];
  try {
    for (let after: string | undefined; ; ) {
      const answer = await callCustody(options, 'ReportCustody', { Subject: subject, After: after });
      pages.push(unpackReport(JSON.parse(answer.Report) as PackedReport));
      if (options.signed !== undefined) answers.push(answer);
      if (answer.Next === undefined) break;
      after = answer.Next;
      line.show(
        `${pages.reduce((sum, { subjects }) => sum + subjects.length, 0)} keys, buckets and clusters evaluated`,
      );
    }
  } finally {
    line.end();
  }
  if (options.signed !== undefined) await saveSigned(resolve(options.signed), answers);
  return mergePages(pages);
}

async function saveSigned(path: string, answers: readonly ReportCustodyResponse[]): Promise<void> {
  if (answers.some(({ Signature }) => Signature === undefined))
    throw new Failure(
      'The server did not sign the report. The operator finds the reason with: lockholm audit verify',
    );
  await replaceFileDurably(path, signedReportFile(answers), 0o600);
  printNotice(`The signed report was written to ${path}. To check it: lockholm custody verify FILE`);
}
