/**
 * Renders the summary sections of the HTML custody report: the comparison of encryption options, the
 * findings, and the table of who can read each key, bucket or cluster (each "subject").
 */

import type { CompareEncryptionResponse } from '../../../../base/aws/shapes/lockholm.ts';
import { type Html, html } from '../../../../custody/html.ts';
import { optionGroups, rowSpanOf } from '../../../../custody/levels.ts';
import { namesOf } from '../../../../custody/party-names.ts';
import { setUpText } from '../../../../custody/set-up-text.ts';
import type { SubjectReport } from '../../evaluate/results.ts';
import { findingsOf } from '../report/findings.ts';
import { labeledAssumptionNotes, type OverviewRow, overviewOf } from '../report/overview.ts';
import { shortName } from '../report/text.ts';
import { ratingCell } from './subject.ts';

/** Renders the comparison of encryption options, with equal cells merged. */
export function comparison(found: CompareEncryptionResponse): Html {
  const { Account, SetUp, Parties, Options, Conclusion, Supposed } = found;
  const rows = Options.map(({ Id, Name, About, Ratings, MonthlyCents }, row) => {
    const cells = Ratings.flatMap(({ Level, Answer, How }, column) => {
      const span = rowSpanOf(Options, row, column);
      return span === 0 ? [] : ratingCell({ level: Level, answer: Answer, how: How }, '', span);
    });
    const group = optionGroups[Id];
    const heading = group
      ? html`<tr><td colspan="${Parties.length + 1}"><b>${group.title}.</b> ${group.note}</td></tr>\n`
      : '';
    const price =
      Id === 'own-server' ? '' : html`<br>$${(MonthlyCents / 100).toLocaleString('en')} a month on AWS`;
    return html`${heading}<tr><th scope="row">${Name}<br><span class="soft">${About}${price}</span></th>${cells}</tr>\n`;
  });
  return html`<p>For a new key of account ${Account}. ${setUpText(SetUp)}</p><div class="wide"><table><thead><tr><th scope="col">Encryption option</th>${Parties.map(({ Name, Role }) => html`<th scope="col">${Name}<br><span class="note">${Role}</span></th>`)}</tr></thead><tbody>
${rows}</tbody></table></div><p>${Conclusion}</p><p class="soft">${Supposed.join(' ')}</p>`;
}

/**
 * Renders the findings and, if there are several subjects, the table of their answers. `idOf` returns the
 * anchor of a subject's section.
 */
export function overview(subjects: readonly SubjectReport[], idOf: (subject: SubjectReport) => string): Html {
  const findings = findingsOf(subjects).map(
    ({ title, text, subjects: [first] }) =>
      html`<li><a href="#${first ? idOf(first) : ''}"><b>${title}</b></a>: ${text}</li>\n`,
  );
  const findingList =
    findings.length === 0 ? html`` : html`<h2>Findings</h2><ol class="findings">${findings}</ol>`;
  if (subjects.length < 2) return findingList;
  const { columns, rows } = overviewOf(subjects);
  return html`<section>${findingList}
<h2>At a glance</h2><div class="wide"><table class="stacked"><thead><tr><th scope="col">Key, bucket or cluster</th>${columns.map((name) => html`<th scope="col">${name}</th>`)}</tr></thead><tbody>
${rows.map((alike) => row(alike, columns, idOf))}
</tbody></table></div>${labeledAssumptionNotes(subjects).map((note) => html`<p class="soft">${note}</p>`)}</section>`;
}

function row(
  { subjects, arrangement, answers }: OverviewRow,
  columns: readonly string[],
  idOf: (subject: SubjectReport) => string,
): Html {
  const [first] = subjects;
  const names = namesOf(subjects.map(shortName));
  const link = first === undefined ? names : html`<a href="#${idOf(first)}">${names}</a>`;
  return html`<tr><th scope="row">${link}<br><span class="soft">${arrangement}</span></th>${answers.map(
    (answer, i) => {
      const label = columns[i] ?? '';
      return answer === undefined ? html`<td data-label="${label}">–</td>` : ratingCell(answer, label);
    },
  )}</tr>\n`;
}
