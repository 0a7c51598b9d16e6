/**
 * What a command can derive from a finished custody report by evaluating its facts again, without a server:
 * the conditions of `--fail-if`, and the HTML page with its access paths.
 */

import type { AskCustodyResponse } from '@lockholm/base/aws/shapes/lockholm';
import type { Report } from './evaluate/results.ts';
import { findMainPaths } from './evaluate/saved-report.ts';
import { picturedSubjects, renderPage } from './present/html/page.ts';

export { breachesOf, type Condition, ConditionError, parseCondition } from './evaluate/saved-report.ts';

/** Renders the report as a self-contained HTML document, with `answer` and its next step if given. */
export function reportPage(report: Report, answer?: AskCustodyResponse): string {
  const paths = new Map(
    picturedSubjects(report).map((subject) => [subject, findMainPaths(subject, report.validAt.time)]),
  );
  return renderPage(report, paths, answer);
}
