/**
 * The custody report's API operations for one tenant's account. It has the operations that the operator also
 * has (../api.ts), and adds operations for the console and for previewing changes to keys.
 */

import type { CustodySubject } from '../../../base/aws/shapes/lockholm.ts';
import type { AccountId } from '../../../base/ids.ts';
import { getRules } from '../../platform/service/custodians/rules.ts';
import type { CustodyApi } from '../../services/lockholm/index.ts';
import { custodyApi, PAGE, refuseUnknown } from '../api.ts';
import { toReader } from '../ask/compare.ts';
import type { ReporterParts } from '../model/parts.ts';
import type { SubjectReport } from '../model/report.ts';
import { previewRekey, type ShowPolicy } from '../rekey/preview.ts';
import { delayedNoticeCaveats } from '../report/caveats.ts';
import { findingsOf } from '../report/findings.ts';
import { assumptionNotes } from '../report/overview.ts';
import { Reporter } from '../report/reporter.ts';
import { aboutText, assumedText, exposureLines, shortName } from '../report/text.ts';
import { optionNames } from '../simulate/encryption-option-text.ts';
import { optionNamed } from '../simulate/encryption-options.ts';
import { listKeyDependents } from '../subjects/key-dependents.ts';
import { declarationText } from '../text/declarations.ts';
import { partyText } from '../text/party-names.ts';
import { theftSummary } from '../theft/text.ts';

/**
 * Returns the operations. `sources` MUST be restricted to `account` by `tenantSources`. `show` replaces the
 * unique IDs in a stored policy with ARNs.
 */
export function tenantApi(sources: ReporterParts, account: AccountId, show: ShowPolicy): CustodyApi {
  const reporter = new Reporter(sources);
  return {
    ...custodyApi(sources, reporter),
    ListKeyDependents: ({ KeyArn }) => listKeyDependents(sources, account, KeyArn).catch(refuseUnknown),
    PreviewRekey: (input) => previewRekey(sources, show, input).catch(refuseUnknown),

    async DescribeCustody({ Subject, WhatIf = [], Stopped = false }) {
      const asked = (Stopped ? reporter.whenStopped() : reporter).simulating(WhatIf);
      const { report, subject, readers, supposed } = await asked.describe(Subject).catch(refuseUnknown);
      return {
        Subject: summaryOf(subject),
        Time: Date.parse(report.validAt.time),
        Supposed: supposed,
        Readers: readers.map(toReader),
        Warnings: report.warnings,
        Notes: [...subject.notes, ...report.custodians, ...assumedText(report, true)],
        Declared: report.declared.map(
          ({ fact, by, at }) => `${declarationText(fact)}, declared by ${by} on ${at}`,
        ),
        Exposures: [
          ...new Set(subject.lineage.flatMap(({ material }) => exposureLines(subject, material, partyText))),
        ],
      };
    },

    async ListCustodyFindings({ After }) {
      const { subjects, omitted, warnings, theft, next } = await reporter
        .page(After, PAGE)
        .catch(refuseUnknown);
      return {
        Subjects: subjects.map(summaryOf),
        Findings: findingsOf(subjects).map(({ rank, title, start, actor, subjects: named }) => ({
          Rank: rank,
          Title: title,
          Text: start,
          Actor: actor,
          Subjects: named.map(({ name }) => name),
        })),
        Omitted: omitted.flatMap(({ name, reason, empty }) => (empty ? [] : { Name: name, Reason: reason })),
        Warnings: [...warnings, ...(theft ? [theftSummary(theft)] : [])],
        Caveats: [...delayedNoticeCaveats(await getRules(sources.rows)), ...assumptionNotes(subjects)],
        Next: next,
      };
    },
  };
}

function summaryOf(subject: SubjectReport): CustodySubject {
  const way = optionNamed(subject.name);
  return {
    Name: subject.name,
    Label: shortName(subject),
    Kind: subject.kind,
    About: way ? optionNames[way] : aboutText(subject).join(', '),
    Readers: subject.answers.filter(({ isMain }) => isMain).map(toReader),
  };
}
