/** The findings and the overview table of the HTML report. */
import { namesOf } from '../report/answer-rows.ts';
import { findingsOf } from '../report/findings.ts';
import { summary } from '../report/headline.ts';
import {
  assumptionNotes,
  COST_HEAD,
  costSentence,
  type OverviewRow,
  overviewOf,
} from '../report/overview.ts';
import type { SubjectReport } from '../report/report.ts';
import { shortName } from '../report/words.ts';
import { type Html, html } from './escape.ts';
import { tones } from './tone.ts';

/** Renders the overview, or nothing for fewer than two subjects. `idOf` returns the anchor of a subject's section. */
export function overview(subjects: readonly SubjectReport[], idOf: (subject: SubjectReport) => string): Html {
  if (subjects.length < 2) return html``;
  const { columns, rows } = overviewOf(subjects);
  const findings = findingsOf(subjects).map(
    ({ title, text, subjects: [first] }) =>
      html`<li><a href="#${first ? idOf(first) : ''}"><b>${title}</b></a>: ${text}</li>\n`,
  );
  return html`<section>${findings.length === 0 ? '' : html`<h2>Findings</h2><ol class="findings">${findings}</ol>`}
<p class="answer">${summary(subjects)}</p><p class="soft">${costSentence(subjects)}</p>
<h2>At a glance</h2><div class="wide"><table class="stacked"><thead><tr><th scope="col">Key, bucket or cluster</th>${[...columns, COST_HEAD].map((name) => html`<th scope="col">${name}</th>`)}</tr></thead><tbody>
${rows.map((alike) => row(alike, columns, idOf))}
</tbody></table></div>${assumptionNotes(subjects).map((note) => html`<p class="soft">${note}</p>`)}</section>`;
}

function row(
  { subjects, arrangement, answers, cost }: OverviewRow,
  columns: readonly string[],
  idOf: (subject: SubjectReport) => string,
): Html {
  const [first] = subjects;
  const names = namesOf(subjects.map(shortName));
  const link = first === undefined ? names : html`<a href="#${idOf(first)}">${names}</a>`;
  return html`<tr><th scope="row">${link}<br><span class="soft">${arrangement}</span></th>${answers.map(
    (answer, i) => {
      const label = columns[i] ?? '';
      return answer === undefined
        ? html`<td data-label="${label}">–</td>`
        : html`<td class="verdict ${tones[answer.ability]}" data-label="${label}">${answer.words}</td>`;
    },
  )}<td data-label="${COST_HEAD}">${cost}</td></tr>\n`;
}
