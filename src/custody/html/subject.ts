/** A subject's section of the page: the answers, followed by collapsed details. */

import type { Figure } from '../cost/cost.ts';
import { type AnswerRow, answerRows, namesOf } from '../report/answer-rows.ts';
import { findingsOf } from '../report/findings.ts';
import { adviceHint, headline } from '../report/headline.ts';
import { abilityOf } from '../report/read-access.ts';
import type { CellReport, LineageReport, RowReport, SubjectReport } from '../report/report.ts';
import { cellWords } from '../report/verdict-words.ts';
import { aboutWords, exposureLines, origins, received, shortName } from '../report/words.ts';
import { type Html, html } from './escape.ts';
import { pathPictures } from './picture.ts';
import { tones } from './tone.ts';

/**
 * Renders subjects with the same answers. If there are several sections, each is folded, since the table above
 * them has the answers.
 */
export function subjectSection(
  alike: readonly SubjectReport[],
  { at, id, isOnly }: { readonly at: string; readonly id: string; readonly isOnly: boolean },
): Html {
  const [subject] = alike;
  if (subject === undefined) return html``;
  const [answer = '', ...more] = [...headline(subject), ...adviceHint(subject), ...subject.notes];
  const about = html`<p class="soft">${aboutWords(subject).join(', ')}</p>`;
  const names = namesOf(alike.map(shortName));
  const [picture = '', ...pictures] = pathPictures(subject, at, names);
  const tags = new Set([
    ...aboutWords(subject),
    ...findingsOf([subject])
      .slice(0, 1)
      .map(({ title }) => title),
  ]);
  const body = html`<p class="answer">${answer}</p>
${picture}
${more.map((line) => html`<p>${line}</p>\n`)}
<table class="stacked answers"><thead><tr><th scope="col">Who</th><th scope="col">Can read it</th><th scope="col">Who would notice</th></tr></thead><tbody>
${answerRows(subject.rows).map(answerRow)}
</tbody></table>
${pictures.length === 0 ? '' : folded('The other paths', html`${pictures}`)}
${folded('Each question separately', questionsTable(subject))}
${alike.map((each) => folded(`History and cost of ${shortName(each)}`, history(each)))}`;
  return isOnly
    ? html`<section>${about}${body}</section>`
    : html`<details class="subject"><summary><b>${names}</b> <span class="soft">${[...tags].join(' · ')}</span></summary><div id="${id}">${body}</div></details>\n`;
}

const answerRow = ({ who, isOwner, ability, answer, noticed }: AnswerRow): Html =>
  html`<tr><th scope="row">${who}</th><td class="verdict ${isOwner ? 'own' : tones[ability]}" data-label="can read it">${answer}</td><td${noticed === '' ? html` class="none"` : ''} data-label="who would notice">${noticed}</td></tr>\n`;

const questionsTable = ({ rows }: SubjectReport): Html =>
  html`<table class="stacked questions"><thead><tr><th scope="col">Actor name in commands</th><th scope="col">Has the key</th><th scope="col">Can use it</th><th scope="col">Sees data pass</th></tr></thead><tbody>
${rows.map(questionsRow)}
</tbody></table>`;

const questionsRow = ({ actor, cells, hint }: RowReport): Html => {
  const who = actor.parties.join() === actor.id ? [] : [actor.parties.join(', ')];
  const notes = [...who, ...(hint === undefined ? [] : [hint])];
  return html`<tr><th scope="row">${actor.id}${notes.map((note) => html`<br><span class="note">${note}</span>`)}</th>${cell('has the key', cells.M)}${cell('can use it', cells.U)}${cell('sees data pass', cells.P)}</tr>\n`;
};

function history(subject: SubjectReport): Html {
  const { name, account, aliases, lineage, cost, handedOut } = subject;
  return html`<p class="soft">${[name, `account ${account}`, ...aliases].join(' · ')}</p>
${lineage.map((each) => material(each, exposureLines(subject, each.material)))}
${figureList('Cost at list price', cost)}
${handedOut === undefined ? html`` : list('Handed out', [`${handedOut.ciphertexts} ciphertexts`, ...handedOut.received.map(received)])}`;
}

const cell = (label: string, verdict: CellReport): Html =>
  html`<td class="verdict ${tones[abilityOf(verdict)]}" data-label="${label}">${cellWords(verdict)}</td>`;

function material(lineage: LineageReport, exposed: readonly string[]): Html {
  const { material: id, events, inBackups, outlivedByBackup, sameAs, objects } = lineage;
  return html`<h3>Material <code>${id}</code></h3><ul>
${events.map(({ event, time, entry, holders }) => html`<li>${event} ${time}, journal entry <code>${entry}</code>; held by ${holders.map(({ place, under }) => `${place} (${under})`).join(', ') || 'nobody on record'}</li>\n`)}
${origins(lineage).map((origin) => html`<li>${origin}</li>\n`)}
${exposed.map((those) => html`<li>Could have taken a copy: ${those}</li>\n`)}
${inBackups.length === 0 ? html`` : html`<li>In backups ${inBackups.join(', ')}${outlivedByBackup ? html`, <strong>although it is destroyed</strong>` : ''}</li>`}
${sameAs.length === 0 ? html`` : html`<li>The same material: ${sameAs.join(', ')}</li>`}
${objects === undefined ? html`` : html`<li>Objects stored under it: ${objects}</li>`}</ul>`;
}

/** Renders costs in US dollars, each with its calculation. */
export const figureList = (title: string, figures: readonly Figure[]): Html =>
  list(
    title,
    figures.map(({ what, usd, how }) => `$${usd.toFixed(2)}: ${what} (${how})`),
  );

/** Renders a list with a heading, or nothing if it has no items. */
export const list = (title: string, items: readonly string[]): Html =>
  items.length === 0
    ? html``
    : html`<h3>${title}</h3><ul>${items.map((item) => html`<li>${item}</li>\n`)}</ul>`;

/** Renders a section that is collapsed by default. */
export const folded = (title: string, body: Html): Html =>
  html`<details><summary>${title}</summary>${body}</details>\n`;
