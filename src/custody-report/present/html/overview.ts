/**
 * Renders the summary sections of the HTML custody report: the findings, and the table of who can read each
 * key, bucket or cluster (each "subject").
 */

import { type Html, html } from '@lockholm/custody-rules/html';
import type { SubjectReport } from '../../evaluate/results.ts';
import { findingsOf } from '../report/findings.ts';
import { labeledAssumptionNotes, type OverviewRow, overviewOf } from '../report/overview.ts';
import { limitNote, ratingCell } from './subject.ts';

/** Returns the anchor of a subject's section. */
type IdOf = (subject: SubjectReport) => string;

export function findingList(subjects: readonly SubjectReport[], idOf: IdOf): Html {
  const findings = findingsOf(subjects).map(
    ({ title, text, subjects: [first] }) =>
      html`<li><a href="#${first ? idOf(first) : ''}"><b>${title}</b></a>: ${text}</li>\n`,
  );
  return findings.length === 0 ? html`` : html`<h2>Findings</h2><ol class="findings">${findings}</ol>`;
}

/** Renders the table of answers, if there are several subjects. */
export function overview(subjects: readonly SubjectReport[], idOf: IdOf): Html {
  if (subjects.length < 2) return html``;
  const { columns, rows } = overviewOf(subjects);
  const notes = labeledAssumptionNotes(subjects);
  return html`<section><h2>At a glance</h2><div class="wide"><table class="stacked"><thead><tr><th scope="col">Key, bucket or cluster</th>${columns.map((name) => html`<th scope="col">${name}</th>`)}</tr></thead><tbody>
${rows.map((alike) => row(alike, columns, idOf))}
</tbody></table></div>${limitNote}${notes.map((note) => html`<p class="soft">${note}</p>`)}</section>`;
}

function row({ first, arrangements, answers }: OverviewRow, columns: readonly string[], idOf: IdOf): Html {
  const cells = columns.map((label, i) =>
    answers[i] === undefined ? html`<td data-label="${label}">–</td>` : ratingCell(answers[i], label),
  );
  return html`<tr><th scope="row"><a href="#${idOf(first)}">${arrangements.map((line) => html`<div>${line}</div>`)}</a></th>${cells}</tr>\n`;
}
