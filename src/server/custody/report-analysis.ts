/**
 * What a command can derive from a finished custody report by evaluating its facts again, without a server:
 * the conditions of `--fail-if`, and the HTML page with its access paths.
 */

import type { Report } from './evaluate/model/report.ts';
import { findMainPaths } from './evaluate/rate/main-paths.ts';
import type { PageExtras } from './present/html/page.ts';
import { picturedSubjects, renderPage } from './present/html/page.ts';

/** Renders the report as a self-contained HTML document, which begins with the extras. */
export function reportPage(report: Report, extras: PageExtras = {}): string {
  const paths = new Map(
    picturedSubjects(report).map((subject) => [subject, findMainPaths(subject, report.validAt.time)]),
  );
  return renderPage(report, paths, extras);
}
