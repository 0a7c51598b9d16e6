import type { Operation } from '../../core/call.ts';
import { validationError } from '../../core/errors.ts';
import { TooManyWays } from '../../custody/evaluate/fixpoint.ts';
import { SubjectError } from '../../custody/report/found-subject.ts';
import { packReport } from '../../custody/report/packed.ts';
import type { Reporter } from '../../custody/report/reporter.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import { flag, structure, text } from '../../platform/service/operator/shapes.ts';

/** Subjects per page. A page takes well under a second, because equivalent subjects are evaluated only once. */
const PAGE = 200;
export const subject = { type: 'string', min: 1, max: 2_048 } as const;

/** Returns the custody report for one subject, or one page of the report for all subjects. */
export const reportCustody = (reporter: Reporter): Operation =>
  operatorOperation({
    name: 'ReportCustody',
    input: structure(
      {
        /** A key, bucket, object or cluster. Default: all subjects, a page at a time. */
        Subject: subject,
        After: subject,
        /** Whether to assume that this machine's server and HSMs are stopped. */
        Stopped: flag,
      },
      ['Subject', 'After', 'Stopped'],
    ),
    output: structure(
      {
        /** JSON, in the form of schemas/custody-report.json. */
        Report: text,
        /** The value of After for the next page. Absent on the last page. */
        Next: text,
      },
      ['Next'],
    ),
    readOnly: true,
    audit: ['Subject', 'After', 'Stopped'],
    async run({ Subject, After, Stopped = false }) {
      const asked = Stopped ? reporter.whenStopped() : reporter;
      const { next, ...report } =
        Subject === undefined
          ? await asked.page(After, PAGE)
          : await asked.about(Subject).catch(refuseUnknown);
      return { Report: JSON.stringify(packReport(report)), ...(next === undefined ? {} : { Next: next }) };
    },
  });

/** Rethrows an error, as a validation error if the subject does not exist or cannot be evaluated. */
export function refuseUnknown(error: unknown): never {
  const isRefused = error instanceof SubjectError || error instanceof TooManyWays;
  throw isRefused ? validationError(error.message) : error;
}
