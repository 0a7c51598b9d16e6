/** Formats the custody report for a terminal. */

import { formatReport } from '@lockholm/custody-report/present/terminal';
import type { Report } from '@lockholm/custody-report/report-format';
import { type Target, withTarget } from '../../client/command-line.ts';
import { theftText } from './theft-text.ts';

/** Returns the report's text. The commands that it suggests connect to `target`. */
export const reportText = (
  report: Report,
  columns: number,
  withDetails = false,
  target: Target = {},
): string =>
  formatReport(report, columns, withDetails, {
    isTenant: Boolean(target.profile || target.endpointUrl),
    completeCommand: (command) => withTarget(command, target),
    formatTheft: (theft, width) => theftText(theft, width, target),
  });
