/**
 * The custody report's notes and caveats about a quorum of HSM administrators, who must approve each export
 * of a key. The report counts a quorum only if it has no "gap" through which one person could bypass it.
 */

import { ruleNumbers } from '../../../../custody/clause.ts';
import { isYes } from '../../../../custody/levels.ts';
import { API_PROCESS } from '../../../../custody/names.ts';
import { capitalize } from '../../../../custody/party-names.ts';
import type { Collected } from '../../collect/index.ts';
import { countedQuorum } from '../../collect/state.ts';
import { quorumAdvice, uncountedQuorumNotes } from '../../evaluate/advise/quorum-advice.ts';
import { pathOf, type Standing } from '../../evaluate/rate/level-rater.ts';
import { nameOfActor } from '../../evaluate/rate/main-parties.ts';
import type { Answer } from '../answer/answer.ts';
import { decidingStep } from '../answer/path-phrase.ts';
import { ASSUMES, assumption, type Note } from '../report/text.ts';

const QUORUM_ASSUMPTION = `${ASSUMES} each HSM administrator is a different person, that only its designated holder has the unlock code, and that nobody kept a copy of an earlier backup. That holder must have no password or access key, and none of these people may have access to the machines or backups. The server cannot check that.`;

const QUORUM_LIMITS =
  'The quorum protects only keys that the HSMs generated as unreadable: a user can read a session key and then store it. ' +
  'It does not protect data, which its readers can download, or move to another key unless the policy "Require keys in HSMs" forbids that: docs/kms/hsm-quorum-authentication.md';

/** Returns what a quorum does not protect, for an answer that would be "Yes, permanently" without it. */
export const quorumLimits = (collected: Collected): readonly string[] =>
  quorumCaveats(collected).length > 0 ? [QUORUM_LIMITS] : [];

/** Returns the assumptions of an answer that counts a quorum. */
export const quorumCaveats = ({ holdings }: Collected): readonly string[] =>
  holdings.some(({ cluster }) => countedQuorum(cluster) !== undefined) ? [QUORUM_ASSUMPTION] : [];

/**
 * Corrects the explanation of an answer if a quorum is set but can be bypassed. The rules ignore such a
 * quorum, so their explanation describes an export that the HSMs would in fact refuse. This function keeps
 * the answer, and explains it by the bypass instead.
 */
export function withQuorumReason(answer: Answer, { holdings }: Collected, standing: Standing): Answer {
  const proof = isYes(standing.level) ? pathOf(standing)?.step : undefined;
  const step = proof && decidingStep(proof);
  const isExport =
    step?.rule === ruleNumbers.wrappingRevealsMaterial &&
    !step.facts.some((fact) => 'process' in fact && fact.process === API_PROCESS);
  const gaps = holdings.flatMap(({ cluster }) => cluster.quorum?.gaps ?? []);
  const isSetButUncounted =
    holdings.every(
      ({ cluster }) => (cluster.quorum?.size ?? 1) > 1 && countedQuorum(cluster) === undefined,
    ) && !gaps.some(({ kind }) => kind === 'no quorum');
  if (!isExport || !isSetButUncounted) return answer;
  const name = capitalize(nameOfActor(standing.evaluation, standing.actor));
  const how = gaps.length > 0 ? ', which still has gaps' : ' through an earlier backup';
  return {
    ...answer,
    because: `${name} may get around the quorum${how}.`,
    noticed: answer.noticed && 'You may not notice.',
    isOnlyInLog: false,
  };
}

/** Returns the report's paragraphs about the quorum, and recommends a quorum if it would help. */
export function quorumNotes(name: string, collected: Collected): readonly Note[] {
  const sizes = new Set(collected.holdings.flatMap(({ cluster }) => countedQuorum(cluster) ?? []));
  return [
    ...[...sizes].map(
      (size) =>
        `The HSMs export a key only if ${size} administrators approve. That does not stop root on their machines.`,
    ),
    ...quorumLimits(collected),
    ...quorumCaveats(collected).map(assumption),
    ...uncountedQuorumNotes(collected),
    ...(quorumAdvice(collected)
      ? [`To keep any one of its users from exporting a key: lockholm custody ask "HSM user" ${name} --steps`]
      : []),
  ];
}
