/**
 * The custody report's API operations for one tenant's account. It has the operations that the operator also
 * has (../api.ts), and adds operations for the console and for previewing changes to keys.
 */

import type { CustodySubject } from '../../../base/aws/shapes/lockholm.ts';
import type { AccountId } from '../../../base/ids.ts';
import { partyText } from '../../../custody/party-names.ts';
import { getRules } from '../../platform/service/custodians/rules.ts';
import type { CustodyApi } from '../../services/lockholm/index.ts';
import { custodyApi, PAGE, refuseUnknown } from '../api.ts';
import { listKeyDependents } from '../collect/subjects.ts';
import { toReader } from '../evaluate/model/api-ratings.ts';
import type { SubjectReport } from '../evaluate/model/report.ts';
import type { ReporterParts } from '../evaluate/parts.ts';
import { previewRekey, type ShowPolicy } from '../evaluate/rekey/preview.ts';
import { optionNames } from '../evaluate/simulate/encryption-option-text.ts';
import { optionNamed } from '../evaluate/simulate/encryption-options.ts';
import { delayedNoticeCaveats } from '../present/notes/caveats.ts';
import { findingsOf } from '../present/report/findings.ts';
import { assumptionNotes } from '../present/report/overview.ts';
import { aboutText, assumedText, exposureLines, shortName } from '../present/report/text.ts';
import { theftSummary } from '../present/report/theft.ts';
import { declarationText } from '../present/words/declarations.ts';
import { Reporter } from '../reporter/reporter.ts';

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
