/**
 * Draws the access paths in the HTML custody report. Each shows the steps by which a party, such as the
 * hosting provider, gets to the data. The boxes run from top to bottom, because ARNs are long.
 */

import type { Step } from '@lockholm/base/aws/shapes/lockholm';
import { type Html, html } from '@lockholm/custody-rules/html';
import { compareLevels } from '@lockholm/custody-rules/levels';
import { capitalize, joinWords, partyText } from '@lockholm/custody-rules/party-names';
import type { MainPath, SubjectReport } from '../../evaluate/results.ts';
import { pathSteps } from '../words/proof-steps.ts';

/** The access paths of the subjects that a page has pictures for. */
export type PathsBySubject = ReadonlyMap<SubjectReport, readonly MainPath[]>;

/**
 * Returns one picture for each different path of the parties that the report shows by default, the easiest
 * first. `subject` is the report's section about a key or bucket, and `what` labels the data.
 */
export function pathPictures(subject: SubjectReport, paths: PathsBySubject, what: string): readonly Html[] {
  const found = (paths.get(subject) ?? []).map((path) => ({
    ...path,
    steps: pathSteps(path.step, subject.paths),
  }));
  // External principals come first, because their access is the least expected.
  const isExpected = ({ actor }: (typeof found)[number]) => Number(actor.kind !== 'external-principals');
  found.sort((a, b) => isExpected(a) - isExpected(b) || compareLevels(a.level, b.level));
  const alike = Map.groupBy(found, ({ others, steps }) => JSON.stringify([others, steps]));
  return [...alike.values()].flatMap((same) =>
    same.slice(0, 1).map(({ level, others, steps }) => {
      const who = capitalize(joinWords(same.map(({ name }) => name)));
      const help = others.length === 0 ? '' : `, with ${joinWords(others.map(partyText))}`;
      const end = (text: string) => html`<li class="end ${level}"><strong>${text}</strong></li>`;
      return html`<ol class="path">${end(who + help)}${steps.map(box)}${end(what)}</ol>\n`;
    }),
  );
}

const box = ({ Gain, Because }: Step): Html =>
  html`<li><b>${Gain}</b>${Because.map(({ Text, Basis }) => html`<span class="note" title="${Basis}">${Text}</span>`)}</li>`;
