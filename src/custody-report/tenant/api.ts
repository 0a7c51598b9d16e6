/**
 * The custody report's API operations for one tenant's account. It has the operations that the operator also
 * has (../api.ts), and adds operations for the console and for previewing changes to keys.
 */

import type { CustodySubject } from '@lockholm/base/aws/shapes/lockholm';
import type { AccountId } from '@lockholm/base/ids';
import type { CustodyApi } from '@lockholm/lockholm-api';
import { getRules } from '@lockholm/platform/service/custodians/rules';
import { custodyApi, PAGE, refuseUnknown } from '../api.ts';
import { whoCan } from '../collect/access.ts';
import { listKeyDependents } from '../collect/subjects.ts';
import { optionNamed, optionNames, previewRekey, type ReporterParts } from '../evaluate/index.ts';
import { type SubjectReport, toReader } from '../evaluate/results.ts';
import {
  assumptionNotes,
  delayedNoticeCaveats,
  listFindings,
  subjectDetails,
  subjectSummary,
  theftSummary,
} from '../present/index.ts';
import { Reporter } from '../reporter/reporter.ts';

/** Returns the operations. `sources` MUST be restricted to `account` by `tenantSources`. */
export function tenantApi(sources: ReporterParts, account: AccountId): CustodyApi {
  const reporter = new Reporter(sources);
  return {
    ...custodyApi(sources, reporter),
    ListAccess: (input) => whoCan(sources, input).catch(refuseUnknown),
    ListKeyDependents: ({ KeyArn }) => listKeyDependents(sources, account, KeyArn).catch(refuseUnknown),
    PreviewRekey: (input) => previewRekey(sources, input).catch(refuseUnknown),

    async DescribeCustody({ Subject, WhatIf = [], Stopped = false }) {
      const asked = (Stopped ? reporter.whenStopped() : reporter).simulating(WhatIf);
      const { report, subject, readers, supposed } = await asked.describe(Subject).catch(refuseUnknown);
      return {
        Subject: summaryOf(subject),
        Time: Date.parse(report.validAt.time),
        Supposed: supposed,
        Readers: readers.map(toReader),
        ...subjectDetails(report, subject),
      };
    },

    async ListCustodyFindings({ After, OmitKeysAtRisk }) {
      const { subjects, omitted, warnings, theft, next } = await reporter
        .page(After, PAGE, OmitKeysAtRisk)
        .catch(refuseUnknown);
      return {
        Subjects: subjects.map(summaryOf),
        Findings: listFindings(subjects),
        Omitted: omitted.flatMap(({ name, reason, empty }) => (empty ? [] : { Name: name, Reason: reason })),
        Warnings: [...warnings, ...(theft ? [theftSummary(theft)] : [])],
        Caveats: [...delayedNoticeCaveats(await getRules(sources.rows)), ...assumptionNotes(subjects)],
        Next: next,
      };
    },
  };
}

function summaryOf(subject: SubjectReport): CustodySubject {
  const option = optionNamed(subject.name);
  return subjectSummary(subject, option && optionNames[option]);
}
