/** Formats the custody report for a terminal. */

import type { Report } from '../../../server/custody/evaluate/model/report.ts';
import { formatReport } from '../../../server/custody/present/terminal/report.ts';
import type { Target } from '../../client/command-line.ts';
import { withTarget } from '../../client/command-line.ts';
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
