/**
 * Renders the custody report, which shows who can read each key and bucket (each "subject"), as one HTML
 * page.
 */

import type { AskCustodyResponse } from '@lockholm/base/aws/shapes/lockholm';
import { parseStep } from '@lockholm/base/text/next-step';
import { type Html, html } from '@lockholm/custody-rules/html';
import { answerParagraphs } from '@lockholm/custody-rules/levels';
import { limits } from '@lockholm/custody-rules/limits';
import type { Report, SubjectReport } from '../../evaluate/results.ts';
import { topicText } from '../report/assumptions.ts';
import { findingsOf } from '../report/findings.ts';
import { legend, receivers, validity } from '../report/footer.ts';
import { groupIdentical } from '../report/overview.ts';
import {
  assumedText,
  formerDeclarationLines,
  HOW_TO_DECLARE,
  shortName,
  simulation,
  UNDECLARED,
} from '../report/text.ts';
import { theftSummary } from '../report/theft.ts';
import { declarationText, nameText } from '../words/declarations.ts';
import { findingList, overview } from './overview.ts';
import { type PathsBySubject, pathPictures } from './picture.ts';
import { style } from './style.ts';
import { folded, list, subjectSection } from './subject.ts';

/** Returns the subjects whose access paths `renderPage` needs. */
export function picturedSubjects({ subjects }: Report): readonly SubjectReport[] {
  const pictured = new Set([featuredSubject(subjects), ...groupIdentical(subjects).map(([first]) => first)]);
  return [...pictured].filter((subject) => subject !== undefined);
}

const featuredSubject = (subjects: readonly SubjectReport[]): SubjectReport | undefined =>
  subjects.length < 2 ? undefined : (findingsOf(subjects)[0]?.subjects[0] ?? subjects[0]);

/**
 * Renders a self-contained document, without scripts or external fonts and images. `answer` is the worst
 * answer about the subject that was asked for.
 */
export function renderPage(report: Report, paths: PathsBySubject, answer?: AskCustodyResponse): string {
  const { subjects, omitted, declared, host, validAt } = report;
  const [only, ...others] = subjects;
  const what = only === undefined || others.length > 0 ? 'your data' : shortName(only);
  const title = `Who can read ${what} without your cooperation${report.stopped ? ', once the server is stopped' : ''}?`;
  const sections = groupIdentical(subjects);
  const idOf = (subject: (typeof subjects)[number]) =>
    `subject-${sections.findIndex((each) => each.includes(subject)) + 1}`;
  const page = html`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="referrer" content="no-referrer"><title>${title} ${host}, ${validAt.time}</title><style>${style}</style></head>
<body><header><h1>${title}</h1><p class="soft">${host}, ${dateOf(validAt.time)}. Confidential.</p>
${[...report.warnings, ...(report.theft ? [theftSummary(report.theft)] : [])].map((warning) => html`<p class="warning">${warning}</p>\n`)}${simulation(report).map((line) => html`<p>${line}</p>`)}</header>
<main>
${findingList(subjects, idOf)}
${answer ? answerSection(answer) : ''}
${overview(subjects, idOf)}
${easiestPath(report, paths)}
${subjects.length > 1 ? html`<h2>In detail</h2>` : ''}
${sections.map((each, i) => subjectSection(each, { paths, id: `subject-${i + 1}`, isOnly: subjects.length === 1, isAnswered: answer !== undefined && i === 0 }))}
${list('Custodians', report.custodians)}
${list(
  'Not evaluated',
  omitted.map(({ name, reason }) => `${name}: ${reason}`),
)}
<h2>Definitions</h2>
<table class="legend"><tbody>${legend.map(([word, meaning]) => html`<tr><th scope="row">${word}</th><td>${meaning}</td></tr>\n`)}</tbody></table>
<h2 id="limits">Limits</h2><ul>${limits.map((limit) => html`<li>${limit}</li>\n`)}</ul>
<section class="rest">
${folded(
  'Declared facts and assumptions',
  html`${list(
    'Declared',
    declared.map(({ fact, by, at }) => `${declarationText(fact)}, by ${by}, ${at}`),
  )}${list('Former declarations', formerDeclarationLines(report))}${undeclaredTable(report)}`,
)}
${receivers(report).length === 0 ? html`` : folded('Who received plaintext or data keys', list('Principals', receivers(report)))}
</section></main><footer>
${assumedText(report).map((line) => html`<p>${line}</p>`)}
<p class="soft">This report is confidential, because it names people and describes the easiest attacks.</p>
<p class="soft">${validity(report)}</p></footer></body></html>
`;
  return page.toString();
}

function answerSection(found: AskCustodyResponse): Html {
  const { Answer, Because, Noticed, Caveats, Assumed, Next, After, Impact, Steps } = found;
  const [first = '', ...next] = answerParagraphs([Answer, Because, Noticed], Next, After?.Answer);
  const assumptions = [...Caveats, ...(Assumed ? [Assumed] : [])].map((text) => html`<p>${text}</p>\n`);
  const bold = (text: string) => html`<p><b>${text}</b></p>\n`;
  const steps = Steps.map(parseStep).map(
    ({ instruction, command }) =>
      html`<li>${instruction}${instruction && command && ' '}${command && html`<code>${command}</code>`}</li>\n`,
  );
  return html`<section>${bold(first)}${assumptions}${next.map(bold)}${Impact.map((text) => html`<p class="warning">${text}</p>\n`)}${steps.length === 0 ? '' : html`<ol>${steps}</ol>`}</section>`;
}

/**
 * Renders a diagram of how the data in the first finding can be accessed. It is shown above the subjects'
 * sections, because those sections are collapsed if there are several.
 */
function easiestPath({ subjects }: Report, paths: PathsBySubject): Html {
  const subject = featuredSubject(subjects);
  if (subject === undefined) return html``;
  const [picture] = pathPictures(subject, paths, shortName(subject));
  return picture ? html`<h2>One access path to ${shortName(subject)}</h2>${picture}` : html``;
}

const dateOf = (time: string): string => `${time.slice(0, 10)} ${time.slice(11, 16)} UTC`;

function undeclaredTable({ unknown }: Report): Html {
  if (unknown.length === 0) return html``;
  return html`<h3>${UNDECLARED}</h3><p class="soft">${HOW_TO_DECLARE}</p><table class="stacked"><thead><tr><th scope="col">Not declared</th><th scope="col">Assumed</th><th scope="col">Declare</th></tr></thead><tbody>
${unknown.map(({ about, assumed, names, declare }) => html`<tr><th scope="row">${topicText(about)}<br><span class="soft">${names.map(nameText).join(', ')}</span></th><td data-label="assumed">${assumed}</td><td data-label="declare"><code>${declare}</code></td></tr>\n`)}
</tbody></table>`;
}
