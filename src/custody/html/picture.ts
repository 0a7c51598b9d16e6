/** Draws the paths from parties to the data as chains of boxes, from top to bottom because ARNs are long. */

import type { Step } from '../../core/shapes/lockholm.ts';
import { actorsOf } from '../actors.ts';
import { ANYBODY } from '../collect/names.ts';
import { explain } from '../explain.ts';
import { judge } from '../judge.ts';
import { namesOf } from '../report/answer-rows.ts';
import { capitalize, joinWords, partyWords, tenantKinds } from '../report/party-names.ts';
import { abilities, readAccessOf } from '../report/read-access.ts';
import type { SubjectReport } from '../report/report.ts';
import { pathSteps } from '../sentences.ts';
import { type Html, html } from './escape.ts';
import { tones } from './tone.ts';

/** Returns one picture for each different path, the easiest first. `what` labels the data. */
export function pathPictures(subject: SubjectReport, at: string, what: string): readonly Html[] {
  const judged = judge({ at, facts: subject.facts }, subject.judged);
  const found = actorsOf(judged).flatMap((actor) => {
    const cells = subject.rows.find((row) => row.actor.id === actor.id)?.cells;
    if (cells === undefined) return [];
    if (tenantKinds.includes(actor.kind) && !subject.paths.some(({ party }) => party === actor.id)) return [];
    const { ability, by } = readAccessOf(cells);
    if (ability === 'no' || ability === 'not known') return [];
    const paths = explain(judged, actor, by, ability === 'after restart' ? 'nextStart' : 'now');
    const path = paths.find(({ brings }) => brings !== 'nothing');
    return path ? [{ actor, ability, others: path.others, steps: pathSteps(path.step, subject.paths) }] : [];
  });
  // Outsiders come first, because their access is the least expected.
  const rank = ({ actor, ability }: (typeof found)[number]) =>
    actor.id === ANYBODY
      ? -2
      : subject.paths.some(({ party }) => party === actor.id)
        ? -1
        : abilities.indexOf(ability);
  found.sort((a, b) => rank(a) - rank(b));
  const alike = Map.groupBy(found, ({ others, steps }) => JSON.stringify([others, steps]));
  return [...alike.values()].flatMap((same) =>
    same.slice(0, 1).map(({ actor, ability, others, steps }) => {
      const who = capitalize(
        actor.id === ANYBODY ? ANYBODY : namesOf(same.map((each) => partyWords(each.actor.id))),
      );
      const help = others.length === 0 ? '' : `, with ${joinWords(others.map(partyWords))}`;
      const end = (text: string) => html`<li class="end ${tones[ability]}"><strong>${text}</strong></li>`;
      return html`<ol class="path">${end(who + help)}${steps.map(box)}${end(what)}</ol>\n`;
    }),
  );
}

const box = ({ Gain, Because }: Step): Html =>
  html`<li><b>${Gain}</b>${Because.map(({ Text, Basis }) => html`<span class="note" title="${Basis}">${Text}</span>`)}</li>`;
