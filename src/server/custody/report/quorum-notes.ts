/** What reports and answers say about a quorum of HSM administrators. */

import { quorumAdvice, uncountedQuorumNotes } from '../ask/quorum-advice.ts';
import type { Collected } from '../collect/collector.ts';
import { countedQuorum } from '../collect/hsm-quorum.ts';
import { ASSUMES } from './words.ts';

const QUORUM_ASSUMPTION = `${ASSUMES} each HSM administrator is a different person, that only the keeper has the unlock code, and that nobody kept a copy of an earlier backup. The keeper must have no password or access key, and none of them access to the machines or backups. The server cannot check that.`;

/** Returns what an answer rests on if it counts a quorum. */
export const quorumCaveats = ({ holdings }: Collected): readonly string[] =>
  holdings.some(({ cluster }) => countedQuorum(cluster) !== undefined) ? [QUORUM_ASSUMPTION] : [];

/** Returns the paragraphs of a report about the quorum, and the offer of one if it would help. */
export function quorumNotes(name: string, collected: Collected): readonly string[] {
  const sizes = new Set(collected.holdings.flatMap(({ cluster }) => countedQuorum(cluster) ?? []));
  return [
    ...[...sizes].map(
      (size) =>
        `The HSMs export a key only if ${size} administrators approve. That does not stop root on their machines.`,
    ),
    ...quorumCaveats(collected),
    ...uncountedQuorumNotes(collected),
    ...(quorumAdvice(collected)
      ? [`To keep any one of its users from exporting a key: lockholm custody ask "HSM user" ${name} --steps`]
      : []),
  ];
}
