/**
 * Renders the section of the HTML custody report about one "subject" (a key, bucket, volume or cluster): who
 * can read it, followed by collapsed details.
 */

import { type Html, html } from '@lockholm/custody-rules/html';
import { abilityTexts } from '@lockholm/custody-rules/levels';
import { TABLE_OMISSIONS } from '@lockholm/custody-rules/limits';
import { capitalize, namesOf } from '@lockholm/custody-rules/party-names';
import {
  type LineageReport,
  type RatedParty,
  type Rating,
  type SubjectReport,
  toApiRating,
} from '../../evaluate/results.ts';
import { findingsOf } from '../report/findings.ts';
import { askHint, otherNotes, shownAnswers } from '../report/overview.ts';
import { aboutText, exposureLines, materialText, origins, received, shortName } from '../report/text.ts';
import { type PathsBySubject, pathPictures } from './picture.ts';

interface SectionOptions {
  readonly paths: PathsBySubject;
  readonly id: string;
  readonly isOnly: boolean;
  /** Whether the page already shows the recommended step for these subjects. */
  readonly isAnswered: boolean;
}

/**
 * Renders one section for subjects that have the same answers. If the page has several sections, each is
 * collapsed, because the overview table has the answers.
 */
export function subjectSection(
  alike: readonly SubjectReport[],
  { paths, id, isOnly, isAnswered }: SectionOptions,
): Html {
  const [subject] = alike;
  if (subject === undefined) return html``;
  const more = [...(isAnswered ? [] : askHint(subject)), ...otherNotes(subject)];
  const about = html`<p class="soft">${aboutText(subject).join(', ')}</p>`;
  const names = namesOf(alike.map(shortName));
  const [picture = '', ...pictures] = pathPictures(subject, paths, names);
  const tags = new Set([
    ...aboutText(subject),
    ...findingsOf([subject])
      .slice(0, 1)
      .map(({ title }) => title),
  ]);
  const body = html`${answersTable(shownAnswers(subject))}${limitNote}
${list('Assumptions', subject.assumptions)}
${picture}
${more.map((line) => html`<p>${line}</p>\n`)}
${folded('All parties', answersTable(subject.answers.filter(({ isMain, group }) => !isMain && group !== 'yours')))}
${pictures.length === 0 ? '' : folded('The other paths', html`${pictures}`)}
${alike.map((each) => folded(`History of ${shortName(each)}`, history(each)))}`;
  return isOnly
    ? html`<section id="${id}">${about}${body}</section>`
    : html`<details class="subject"><summary><b>${names}</b> <span class="soft">${[...tags].join(' · ')}</span></summary><div id="${id}">${body}</div></details>\n`;
}

/** Renders an answer, and below it whether the party can obtain the key and use the key. */
export function ratingCell(rating: Rating, label: string): Html {
  const [obtain, use] = abilityTexts(toApiRating(rating));
  return html`<td class="verdict ${rating.level}" data-label="${label}">${rating.answer}<br><span class="note">${rating.by ? html`Because of ${rating.by}<br>` : ''}Obtain the key: ${obtain}<br>Use the key: ${use}</span></td>`;
}

/** The sentence that follows a table of answers. It links to the page's own list of limits. */
export const limitNote = html`<p class="soft">${TABLE_OMISSIONS} <a href="#limits">More limits</a></p>`;

const answersTable = (answers: readonly RatedParty[]): Html =>
  html`<table class="stacked answers"><thead><tr><th scope="col">Who</th><th scope="col">Can read it without your cooperation</th><th scope="col">How</th></tr></thead><tbody>
${answers.map((each) => html`<tr><th scope="row">${each.name}<br><span class="note">${each.role}</span></th>${ratingCell(each, 'can read it')}<td data-label="how">${each.how}</td></tr>\n`)}
</tbody></table>`;

function history(subject: SubjectReport): Html {
  const { name, account, aliases, lineage, handedOut } = subject;
  return html`<p class="soft">${[...new Set([name, `account ${account}`, ...aliases])].join(' · ')}</p>
${lineage.map((each) => material(each, exposureLines(subject, each.material)))}
${handedOut === undefined ? html`` : list('Handed out', [`${handedOut.ciphertexts} ciphertexts`, ...handedOut.received.map(received)])}`;
}

const holderNames: Readonly<Record<string, string>> = {
  engine: 'the server’s process that holds the keys (unencrypted)',
  store: 'the database (encrypted)',
  outside: 'somebody outside this server',
};

const holderText = ({ place }: { readonly place: string }): string =>
  holderNames[place] ?? place.replace(/^hsm:/, 'the HSMs of ');

function material(lineage: LineageReport, exposed: readonly string[]): Html {
  const { material: id, events, inBackups, outlivedByBackup, sameAs, objects } = lineage;
  return html`<h3>${capitalize(materialText(id))}</h3><ul>
${events.map(({ event, time, entry, holders }) => html`<li>${event} ${time}, audit log entry <code>${entry}</code>; held by ${holders.map(holderText).join(', ') || 'nobody on record'}</li>\n`)}
${origins(lineage).map((origin) => html`<li>${origin}</li>\n`)}
${exposed.map((those) => html`<li>Could have taken a copy: ${those}</li>\n`)}
${inBackups.length === 0 ? html`` : html`<li>In backups ${inBackups.join(', ')}${outlivedByBackup ? html`, <strong>although it is destroyed</strong>` : ''}</li>`}
${sameAs.length === 0 ? html`` : html`<li>The same material: ${sameAs.join(', ')}</li>`}
${objects === undefined ? html`` : html`<li>Objects stored under it: ${objects}</li>`}</ul>`;
}

/** Renders a list with a heading, or nothing if it has no items. */
export const list = (title: string, items: readonly string[]): Html =>
  items.length === 0
    ? html``
    : html`<h3>${title}</h3><ul>${items.map((item) => html`<li>${item}</li>\n`)}</ul>`;

/** Renders a section that is collapsed by default. */
export const folded = (title: string, body: Html): Html =>
  html`<details><summary>${title}</summary>${body}</details>\n`;
