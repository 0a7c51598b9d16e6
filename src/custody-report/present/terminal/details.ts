/**
 * Formats what `lockholm custody report --details` adds: each subject's notes, the history of the key
 * material (its lineage), and the declarations and assumptions behind the answers.
 */
import { section, wrapText } from '@lockholm/base/text/text-layout';
import { capitalize, namesOf } from '@lockholm/custody-rules/party-names';
import type { LineageReport, Report, SubjectReport } from '../../evaluate/results.ts';
import { relevantAssumptions, topicText } from '../report/assumptions.ts';
import { receivers } from '../report/footer.ts';
import { groupIdentical, otherNotes } from '../report/overview.ts';
import { exposureLines, materialText, origins, shortName } from '../report/text.ts';
import { declarationText, nameText } from '../words/declarations.ts';
import type { Client } from './client.ts';
import { subjectText } from './subject.ts';

/** Returns the lines that follow the answers of a report. */
export const detailsText = (report: Report, width: number, client: Client): readonly string[] => [
  ...groupIdentical(report.subjects).flatMap((same) => {
    const [first] = same;
    if (first === undefined) return [];
    // The overview of several subjects has already stated their assumptions.
    const withoutAssumptions = { ...first, notes: otherNotes(first), assumptions: [] };
    const names = namesOf(same.map(shortName));
    return [
      ...(report.subjects.length > 1 ? subjectText(withoutAssumptions, width, client, names) : []),
      ...same.flatMap((each) => historyText(each, width)),
    ];
  }),
  ...section('Received plaintext or data keys', receivers(report), width),
  ...section('Declarations', [...declarationLines(report), ...withdrawnLines(report)], width),
  ...section('Assumptions, and the operator’s commands that replace them', assumptionLines(report), width),
];

/** Returns the lines that show a subject's names and lineage. */
function historyText(subject: SubjectReport, width: number): readonly string[] {
  const { name, aliases, handedOut, lineage } = subject;
  const lines = [
    ...lineage.flatMap((material) => lineageLines(material, exposureLines(subject, material.material))),
    ...(handedOut?.ciphertexts ? [`ciphertexts handed out: ${handedOut.ciphertexts}`] : []),
  ];
  return [
    ...wrapText(`History of ${[...new Set([name, ...aliases])].join(', ')}`, width),
    ...lines.flatMap((line) => wrapText(line, width, '  ')),
    '',
  ];
}

function lineageLines(lineage: LineageReport, exposed: readonly string[]): readonly string[] {
  const { material, events, inBackups, outlivedByBackup, sameAs, objects } = lineage;
  const past = events.map(({ event, time }) => `${event} ${time}`).join(', ');
  return [
    `${materialText(material)}${past === '' ? '' : `: ${past}`}`,
    ...origins(lineage),
    ...exposed.map((those) => `could have taken a copy: ${those}`),
    ...(inBackups.length === 0
      ? []
      : [`in backups: ${inBackups.join(', ')}${outlivedByBackup ? ', ALTHOUGH IT IS DESTROYED' : ''}`]),
    ...(sameAs.length === 0 ? [] : [`the same material: ${sameAs.join(', ')}`]),
    ...(objects === undefined ? [] : [`objects stored under it: ${objects}`]),
  ];
}

const sentencesOf = (facts: readonly string[]): string =>
  facts.map((fact) => `${declarationText(fact)}.`).join(' ');

/** Returns one paragraph for the declarations that one person made at one time. */
const declarationLines = ({ declared }: Report): readonly string[] =>
  [...Map.groupBy(declared, ({ by, at }) => `By ${by}, ${at}`)].map(
    ([source, all]) => `${source}: ${sentencesOf(all.map(({ fact }) => fact))}`,
  );

/** Lists each declaration that no longer applies once, under the time at which it last applied. */
function withdrawnLines({ declared, declaredBefore }: Report): readonly string[] {
  const ends = new Map(declaredBefore.flatMap(({ to, facts }) => facts.map((fact) => [fact, to] as const)));
  for (const { fact } of declared) ends.delete(fact);
  return [...Map.groupBy(ends.keys(), (fact) => ends.get(fact))].map(
    ([to, facts]) => `Until ${to}: ${sentencesOf(facts)}`,
  );
}

const assumptionLines = (report: Report): readonly string[] =>
  relevantAssumptions(report).flatMap(({ about, assumed, names, declare }) => [
    `${capitalize(topicText(about))} (${namesOf(names.map(nameText), 1)}): ${assumed}.`,
    `  ${declare}`,
  ]);
