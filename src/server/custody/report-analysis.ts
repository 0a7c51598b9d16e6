/**
 * What a command can derive from a finished custody report by evaluating its facts again, without a server:
 * the conditions of `--fail-if`, and the HTML page with its access paths.
 */

import type { Report } from './evaluate/results.ts';
import { findMainPaths } from './evaluate/saved-report.ts';
import { type PageExtras, picturedSubjects, renderPage } from './present/html/page.ts';

export { breachesOf, type Condition, ConditionError, parseCondition } from './evaluate/saved-report.ts';
export type { PageExtras } from './present/html/page.ts';

/** Renders the report as a self-contained HTML document, which begins with the extras. */
export function reportPage(report: Report, extras: PageExtras = {}): string {
  const paths = new Map(
    picturedSubjects(report).map((subject) => [subject, findMainPaths(subject, report.validAt.time)]),
  );
  return renderPage(report, paths, extras);
}
