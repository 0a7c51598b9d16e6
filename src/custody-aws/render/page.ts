/**
 * Renders the custody report on AWS as one self-contained HTML page for non-technical readers. The page has
 * no scripts, and loads no other resources.
 *
 * A "level" is an answer to "can AWS read this?", from "Yes, permanently" to "No". A "gap" is
 * something that could not be examined.
 */

import { type Html, html } from '@lockholm/custody-rules/html';
import { type Level, levelStyles, levels, levelText } from '@lockholm/custody-rules/levels';
import type { TwoLevels } from '../evaluate/encryption-setups.ts';
import { type AwsFinding, type FindingKind, findingKinds, findingRows } from '../evaluate/findings.ts';
import { type AwsRemediation, priceNote } from '../evaluate/remediations.ts';
import type { AwsReport } from '../evaluate/report.ts';
import { type DatedFact, legalNote } from '../evaluate/sources.ts';
import { type ComparedOption, compareOptions } from './encryption-options.ts';
import { describeKeys, keyCaveats } from './keys.ts';
import { awsStyle } from './style.ts';
import {
  answerReason,
  answerText,
  changesTitle,
  changeText,
  count,
  dataText,
  externalPrincipalsText,
  findingText,
  groupGaps,
  migrationText,
  nextStep,
  notAwsNotes,
  QUESTION,
  scopeText,
  selectionNotes,
  some,
  topFindings,
} from './text.ts';

/** The maximum lengths of the page's lists. The CSV and JSON reports have the full lists. */
const MOST_FINDINGS = 10;
const MOST_CHANGES = 25;
const MOST_ROWS = 500;
const POSSIBLE = 'Technically possible';
const OBTAIN = 'Can AWS obtain the key?';
const USE = 'Can AWS use the key?';
const STATED = "If AWS's statements are true";

/** The answers whose meaning on this page differs from their meaning in the report on a Lockholm server. */
const awsMeanings: Readonly<Partial<Record<Level, string>>> = {
  permanently:
    'AWS can obtain the key, or can keep using it by restoring a backup of your CloudHSM cluster, or the data is not encrypted. You cannot revoke that access.',
  no: 'AWS states that its staff have no access. You cannot verify that.',
};

export const awsPage = (report: AwsReport): string =>
  html`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${report.isDemo ? 'DEMO: ' : ''}Who can read your data on AWS?</title><style>${awsStyle}</style></head>
<body><header><div><b>Lockholm</b><span>${scopeText(report)}</span></div></header><main>
${notAwsNotes(report).map((note) => html`<p class="demo">${note}</p>`)}
${selectionNotes(report).map((note) => html`<p><b>${note}</b></p>`)}
<h1>${QUESTION}</h1>
<div class="two"><div class="answer ${report.level ?? 'not-known'}"><b>${answerText(report)}</b><p>${answerReason(report)}</p>
<p>This report shows what is technically possible. It does not claim that AWS has read any data, or that it would.</p>
<p>A Region outside the US does not change the answer: see <a href="#law">what the law says</a>.</p>
<p>AWS can access the data under all <a href="#options">six encryption options</a>. To prevent that, you must encrypt the data before AWS receives it: see <a href="#remedies">what you can do</a>.</p></div>
<div class="card"><h3>${report.findings.length > 0 ? 'Most important findings' : 'What would help'}</h3>${topFindings(report).map((each) => html`<p><b>${findingRows[each.kind].title}:</b> ${findingText(each, 2)}</p>`)}<p><b>Next:</b> ${nextStep(report)}</p></div></div>
${report.gaps.length > 0 ? html`<p class="soft">This report is incomplete: see <a href="#gaps">what was not examined</a>.</p>` : ''}
${comparison(report)}
${changesSection(report)}
${report.resources.length > 0 ? picture(report) : ''}
<h2>Findings, most important first</h2>
${[...new Set([...report.findings.map(({ kind }) => kind), ...findingKinds])].map((kind) => findingsOfKind(report, kind))}
<h2 id="remedies">What you can do</h2>${migrationNote(report)}<div class="two">${report.remedies.map(remediationCard)}</div>
<p class="soft">${priceNote} No change can take back data that AWS could read before the change. ${report.limit}</p>
${gapsSection(report)}
<h2>What AWS states</h2><p class="soft">This report cannot verify these statements.</p>${datedFacts(report.statements)}
<h2 id="data-keys">How long AWS holds a data key</h2><p class="soft">AWS services encrypt data with a data key, which is in turn encrypted under your KMS key. If one data key decrypts a whole resource and stays in memory, AWS can copy that data key, whichever KMS key you choose.</p>${datedFacts(report.dataKeys)}
<h2 id="law">What the law says</h2><p class="soft">${legalNote} The answers say what is possible, not what is lawful or likely.</p>${datedFacts(report.law)}
<h2>Every resource and key</h2>${resourceList(report)}
${keyList(report)}
</main></body></html>
`.toString();

/** Renders a level as a coloured label. */
const chip = (level: Level): Html => html`<span class="level ${level}">${levelText(level)}</span>`;

/**
 * Returns the style and words for a level that relies on AWS's statements. Such a "No" looks different from a
 * "No" that holds technically.
 */
const statedLook = (level: Level): { readonly style: string; readonly words: string } =>
  level === 'no'
    ? { style: 'on-trust', words: 'No, according to AWS' }
    : { style: level, words: levelText(level) };

function statedChip(level: Level): Html {
  const { style, words } = statedLook(level);
  return html`<span class="level ${style}">${words}</span>`;
}

const bullets = (items: readonly (string | Html)[]): Html =>
  html`<ul>${items.map((item) => html`<li>${item}</li>`)}</ul>`;

/** Renders a table. On a phone, each row becomes a block with labelled cells. */
function table(head: readonly string[], rows: readonly (readonly (string | Html)[])[]): Html {
  const label = (index: number) => (head[index] ?? '').replace(/[^?]$/, '$&:');
  const cell = (content: string | Html, index: number) =>
    index === 0
      ? html`<th scope="row">${content}</th>`
      : html`<td data-label="${label(index)}">${content}</td>`;
  return html`<table><thead><tr>${head.map((name) => html`<th scope="col">${name}</th>`)}</tr></thead>
<tbody>${rows.map((row) => html`<tr>${row.map(cell)}</tr>`)}</tbody></table>`;
}

/**
 * Renders the bar chart of resources by answer. One bar shows what is technically possible, and the other
 * what AWS states. Both use `statedLook`, because "No" can occur only in the second bar.
 */
function picture({ resources }: AwsReport): Html {
  const bar = (column: keyof TwoLevels) => {
    const parts = levels.flatMap((level) => {
      const n = resources.filter((each) => each[column] === level).length;
      const look = statedLook(level);
      const words = n / resources.length > 0.2 ? html` <i>${look.words}</i>` : '';
      return n === 0
        ? []
        : {
            text: `${n} ${look.words}`,
            part: html`<span class="${look.style}" style="flex: ${n} 1 0; min-width: ${String(n).length + 3}ch">${n}${words}</span>`,
          };
    });
    return html`<div class="bar" role="img" aria-label="${parts.map(({ text }) => text).join('; ')}">${parts.map(({ part }) => part)}</div>`;
  };
  const shown = levels.filter((level) =>
    resources.some((each) => each.possible === level || each.ifStatementsHold === level),
  );
  return html`<h2>Number of resources by answer</h2>
<div class="chart"><div><b>${POSSIBLE}</b><small>AWS writes and runs the software.</small></div>${bar('possible')}
<div><b>${STATED}</b><small>This also assumes that AWS does not change its software.</small></div>${bar('ifStatementsHold')}</div>
<div class="legend">${shown.map((level) => html`${statedChip(level)}<span class="soft">${awsMeanings[level] ?? levelStyles[level].meaning}</span>`)}</div>`;
}

function usageText({ resources, mayBeHidden, isInferred }: ComparedOption): string {
  if (resources === 0)
    return mayBeHidden
      ? 'Not known whether it is in use, because not everything could be examined'
      : 'Not found in use';
  return isInferred
    ? `Possibly used by ${count(resources, 'resource')}. This is evidence, not proof, so the list of resources shows this option as imported key material (BYOK).`
    : `Used by ${count(resources, 'resource')}`;
}

function comparison(report: AwsReport): Html {
  const head = [
    'Encryption option',
    OBTAIN,
    USE,
    'Can AWS technically read the data?',
    "Can AWS staff use the key, if AWS's statements are true?",
    'Could you detect that AWS uses the key?',
    "Can you revoke AWS's access?",
    'Price',
  ];
  const rows = compareOptions(report).map((option) => [
    html`${option.name}<small>${usageText(option)}</small>`,
    html`${option.obtain}<small>Held by: ${option.material}</small>`,
    option.use,
    chip(option.possible),
    statedChip(option.ifStatementsHold),
    option.seen,
    option.revocation,
    option.price,
  ]);
  const others = (['none', 'unknown'] as const).flatMap((protection) => {
    const n = report.resources.filter((each) => each.protection === protection).length;
    return n === 0 ? [] : `${report.protections[protection].name}: ${count(n, 'resource')}.`;
  });
  return html`<h2 id="options">The six encryption options on AWS</h2>
<p>With all six options, AWS's software uses the key and sees the plaintext. Only an external key store lets you revoke that access without AWS's cooperation. Even that does not apply to volumes and databases, <a href="#data-keys">whose data keys AWS holds</a>.</p>
${table(head, rows)}${others.length > 0 ? html`<p>The table does not include these resources. ${others.join(' ')}</p>` : ''}
<p>${keyCaveats(['cloudhsm'])} ${report.limit}</p>
<p class="soft">For imported and exported keys, it is not known whether AWS staff can use the key. KMS protects them like any other key, but their key material has also been outside KMS, and this report cannot tell who has a copy.</p>
<p class="soft">The data is often less protected than its key. AWS's statement about its operators names KMS, Lambda, EKS and Nitro instances,
so even if the statement is true, the answer for data in S3 is "${levelText('until-revoked')}" at best, and for RDS "${levelText('permanently')}".
For EBS volumes it is not known, because instance types are not examined. A bucket is evaluated by its default encryption for new objects, and older objects may be less protected. ${priceNote}</p>`;
}

function changesSection({ baseline }: AwsReport): Html | string {
  if (baseline === undefined) return '';
  const { changes } = baseline;
  const more =
    changes.length > MOST_CHANGES ? [`--json has the other ${changes.length - MOST_CHANGES}.`] : [];
  return html`<h2>${changesTitle(baseline)}</h2>${bullets([...changes.slice(0, MOST_CHANGES).map(changeText), ...more])}`;
}

function migrationNote(report: AwsReport): Html | string {
  const text = migrationText(report);
  return text === undefined ? '' : html`<p><b>${text}</b></p>`;
}

function findingsOfKind(report: AwsReport, kind: FindingKind): Html {
  const { title, why, next } = findingRows[kind];
  const found = report.findings.filter((each) => each.kind === kind);
  const mayHide = report.mayHide.includes(kind);
  if (found.length === 0)
    return html`<div class="card finding"><h3>${title}: ${mayHide ? 'not known' : 'none found'}</h3>${mayHide ? html`<p class="soft">None was found, but not everything could be examined.</p>` : ''}</div>`;
  const item = (finding: AwsFinding) =>
    html`${finding.text} ${dataText(finding, MOST_FINDINGS)}<br><code>${finding.arn}</code>${finding.evidence.length > 0 ? bullets(finding.evidence.slice(0, MOST_FINDINGS)) : ''}`;
  const more =
    found.length > MOST_FINDINGS
      ? [`The CSV report (--csv) lists the other ${found.length - MOST_FINDINGS}.`]
      : [];
  return html`<div class="card finding"><h3>${title}: ${mayHide ? 'at least ' : ''}${found.length}</h3><p class="soft">${why}</p>${kind === 'unencrypted' ? unencryptedByKind(report) : ''}
${bullets([...found.slice(0, MOST_FINDINGS).map(item), ...more])}<p><b>Next:</b> ${next}</p></div>`;
}

function unencryptedByKind({ resources }: AwsReport): Html {
  const byKind = Map.groupBy(
    resources.filter(({ protection }) => protection === 'none'),
    ({ kind }) => kind,
  );
  return html`<p>${[...byKind].map(([kind, all]) => `${kind}: ${all.length}.`).join(' ')}</p>`;
}

const remediationCard = ({
  title,
  impact,
  what,
  becomes,
  price,
  doesNotStop,
  page,
  policy,
}: AwsRemediation): Html =>
  html`<div class="card"><h3>${title}</h3><p><b>Before you start:</b> ${impact}</p><p>${what}</p>
${becomes ? html`<p>${becomes === 'permanently' ? 'This does not improve the answer. Even for new data, it is' : 'For new data, the answer becomes'} ${chip(becomes)}</p>` : ''}
<p><b>Price:</b> ${price}.</p><p><b>Limitations:</b> ${doesNotStop}</p>
${page ? html`<p class="soft">For instructions, see ${page} in Lockholm's documentation.</p>` : ''}${policy ? html`<code>${JSON.stringify(policy)}</code>` : ''}</div>`;

function gapsSection({ gaps, accounts, neverExamined }: AwsReport): Html {
  const rows = groupGaps(gaps).map(([reason, all]) => [
    reason,
    [...new Set(all.map(({ region }) => region))].join(', '),
    [...new Set(all.map(({ account }) => account))].join(', '),
    some(
      all.flatMap(({ arn }) => arn ?? []),
      3,
    ) || 'Anything that the call would have listed',
  ]);
  const scope = accounts.map(
    ({ id, regions, skipped }) =>
      `Account ${id} was examined in ${regions.join(', ') || 'no Region'}${skipped.length > 0 ? `, and not in ${skipped.join(', ')}` : ''}.`,
  );
  return html`<h2 id="gaps">What was not examined</h2>
${rows.length > 0 ? html`<div class="list">${table(['Reason', 'Regions', 'Accounts', 'Affected'], rows)}</div>` : ''}
${bullets([...scope, ...neverExamined])}`;
}

const datedFacts = (facts: readonly DatedFact[]): Html =>
  table(
    ['Subject', 'Summary', 'Source'],
    facts.map(({ about, says, source, url, dated }) => [
      about,
      says,
      html`<a href="${url}">${source}</a><small>${dated}</small>`,
    ]),
  );

/** Renders a collapsed table of the first items. */
function foldedTable<Item>(
  { noun, note, head }: { readonly noun: string; readonly note: string; readonly head: readonly string[] },
  all: readonly Item[],
  cellsOf: (item: Item) => readonly (string | Html)[],
): Html {
  const cut =
    all.length > MOST_ROWS
      ? ` Only the ${MOST_ROWS} least protected are shown. The CSV report (--csv) lists all of them.`
      : '';
  return html`<details class="list"><summary>${count(all.length, noun)}</summary><p class="soft">${note}${cut}</p>${table(head, all.slice(0, MOST_ROWS).map(cellsOf))}</details>`;
}

function resourceList({ resources, protections }: AwsReport): Html {
  const note = 'The least protected resources come first.';
  const head = ['Name', 'Encryption', POSSIBLE, STATED, 'External access'];
  return foldedTable({ noun: 'resource', note, head }, resources, (each) => [
    html`${each.name}<small>${each.account}, ${each.region}</small>`,
    html`${protections[each.protection].name}<small>${each.covers ? `${each.kind}: ${each.covers}` : each.kind}</small>`,
    chip(each.possible),
    statedChip(each.ifStatementsHold),
    externalPrincipalsText(each.access),
  ]);
}

function keyList(report: AwsReport): Html {
  const note = [
    'These answers are about the key alone. A service that uses it still sees the plaintext.',
    ...keyCaveats(report.keys.map(({ protection }) => protection)),
    report.limit,
  ].join(' ');
  const head = ['Name', 'Encryption', OBTAIN, USE, STATED, 'External access'];
  return foldedTable({ noun: 'key', note, head }, describeKeys(report), (each) => [
    html`${each.name}<small>${each.account}, ${each.region}</small>`,
    html`${each.option}<small>${each.store ?? ''}</small>`,
    each.obtain,
    each.use,
    statedChip(each.ifStatementsHold),
    externalPrincipalsText(each.access),
  ]);
}
