/** One question, answered in four short sentences: can they read it, why, who would notice, what would stop it. */

import type { AccessPath } from '../collect/access-path.ts';
import type { Facts } from '../facts.ts';
import type { Subject } from '../judge.ts';
import { detectionSentences } from '../report/headline.ts';
import { capitalize, partyWords, tenantKinds } from '../report/party-names.ts';
import { abilities, type ReadAccess, readAccessOfActors } from '../report/read-access.ts';
import { othersWords } from '../report/verdict-words.ts';
import type { Answer } from './answer.ts';
import { explainByHiddenPath, explainByPath, isNegative, limitsOfNo } from './by-path.ts';
import { type FoundActors, findActors, UNDER_EVERY_LAW } from './find-actors.ts';
import { explainByOrder, reasonSentence } from './reason.ts';

/**
 * Answers for the most capable actor that `who` names. `what` is the subject's display name. Throws SubjectError if no
 * actor matches.
 */
export function ask(
  facts: Facts,
  subject: Subject,
  who: string,
  what: string,
  paths: readonly AccessPath[] = [],
): Answer {
  const asked = findActors(facts, subject, who);
  const { judged } = asked;
  const worst = mostCapable(asked);
  const { actor } = worst;
  const isAble = worst.access.ability === 'yes' || worst.access.ability === 'after restart';
  const unsure = isAble ? undefined : asked.unsure;
  const access: ReadAccess =
    unsure === undefined ? worst.access : { ability: 'not known', by: 'M', ways: [] };
  return {
    actor: actor.id,
    parties: asked.actors.flatMap(({ parties }) => parties),
    ability: access.ability,
    answer:
      actor.kind === 'authority' && access.ability === 'no'
        ? `No, not by an order of its own: ${partyWords(actor.id)} cannot read ${what}.`
        : answerOf(partyWords(actor.id), access, what),
    because: unsure ?? reasonSentence(judged, actor, access),
    noticed:
      detectionSentences(access)[0] ??
      (access.ability === 'no' ? 'There is nothing to notice.' : 'Nobody would notice.'),
    stops:
      tenantKinds.includes(actor.kind) && isAble
        ? 'It acts for you, so your own policies and passwords decide.'
        : safeguardSentence(access, unsure !== undefined, asked.notes.includes(UNDER_EVERY_LAW)),
    notes: [...asked.notes, ...(isNegative(access.ability) ? limitsOfNo(actor) : [])],
    ...(access.ability === 'yes' && access.by === 'U' && explainByPath(judged, actor, paths, what)),
    ...(access.ability === 'not known' && explainByHiddenPath(actor, paths)),
    ...explainByOrder(judged, actor),
  };
}

/** Returns the actor with the most access, and that access. */
export const mostCapable = ({ judged, actors }: FoundActors) =>
  readAccessOfActors(judged, actors).reduce((a, b) =>
    abilities.indexOf(b.access.ability) < abilities.indexOf(a.access.ability) ? b : a,
  );

function answerOf(who: string, { ability, ways }: ReadAccess, what: string): string {
  switch (ability) {
    case 'yes':
      return `Yes, ${who} can read ${what}.`;
    case 'after restart':
      return `Yes, ${who} can read ${what} from the next restart on.`;
    case 'not known':
      return `Not known: nobody can say whether ${who} can read ${what}.`;
    case 'with others':
      return `Not alone: ${who} can read ${what} only together with ${othersWords(ways)}.`;
    case 'no':
      return `No, ${who} cannot read ${what}.`;
  }
}

function safeguardSentence(
  { ability, ways }: ReadAccess,
  isLawUnknown: boolean,
  isLawAssumed: boolean,
): string {
  if (isLawUnknown) return 'To find out, declare each party’s jurisdiction: lockholm custody declare';
  if (ability === 'with others') return `${capitalize(othersWords(ways))} can stop it by not helping.`;
  if (ability === 'no') return 'This holds until somebody gives it the key or an access key.';
  const next = isLawAssumed
    ? ', but that may change once jurisdictions are declared with lockholm custody declare'
    : '';
  return `No known step would stop it for certain${next}.`;
}
