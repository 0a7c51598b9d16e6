/** Compares the ways to encrypt, by judging a new key of each kind with the facts of this server. */

import { FIRST_ACCOUNT } from '../core/ids.ts';
import {
  type Rating as ApiRating,
  type CompareEncryptionResponse,
  type Reader,
  wayIdValues,
} from '../core/shapes/lockholm.ts';
import { Ladder } from './ask/ladder.ts';
import { mainParties, sameActorIn } from './ask/main-parties.ts';
import { rateParty, ratingOf } from './ask/rating.ts';
import { Collector } from './collect/collector.ts';
import { EXPORT_HOURS } from './cost/cost.ts';
import { prices } from './cost/prices.ts';
import { isYes } from './levels.ts';
import { collectEvidence } from './report/evidence.ts';
import type { ReporterParts } from './report/parts.ts';
import type { RatedParty, Rating } from './report/report.ts';
import { wayName, waySubject, ways } from './ways.ts';

const SUPPOSED = [
  'Each key is new, and only your own account may use it. You have the only other copy of a key that you bring.',
  'HSMs are unlocked, and their secrets were never saved on the machine of the server or of the HSMs.',
  'A party with no declared law is under every law.',
  `Prices are AWS’s list prices of ${prices.key.read} for us-east-1, without requests, storage and your own hardware. An export also costs $${(EXPORT_HOURS * prices.hsm.usd).toFixed(2)} once.`,
];

export const toApiRating = ({ level, answer, how }: Rating): ApiRating => ({
  Level: level,
  Answer: answer,
  How: how,
});

export const toReader = (party: RatedParty): Reader => ({
  Actor: party.actor,
  Name: party.name,
  Role: party.role,
  Group: party.group,
  IsMain: party.isMain,
  ...toApiRating(party),
});

/** The operator's comparison is that of the first account. */
export async function compareEncryption(
  sources: ReporterParts,
): Promise<Omit<CompareEncryptionResponse, 'SetUp'>> {
  const collector = await Collector.open(sources);
  const judged = await Array.fromAsync(wayIdValues, async (id) => {
    const found = waySubject(id, sources.viewer ?? FIRST_ACCOUNT, sources.now());
    return { id, ladder: new Ladder(await collectEvidence(sources, collector, found), found.subject) };
  });
  // Some parties exist only for some ways, such as the administrators of HSMs.
  const all = judged.flatMap(({ ladder }) => mainParties(ladder.judged).map((actor) => ({ ladder, actor })));
  const columns = all
    .filter(({ actor }, index) => all.findIndex((each) => each.actor.id === actor.id) === index)
    .filter(
      ({ actor }) =>
        actor.kind !== 'strangers' ||
        judged.some(({ ladder }) => ladder.place(sameActorIn(ladder.judged, actor)).level !== 'no'),
    );
  return {
    Parties: columns.map(({ ladder, actor }) => {
      const { name, role } = rateParty(ladder, actor, true);
      return { Actor: actor.id, Name: name, Role: role };
    }),
    Ways: judged.map(({ id, ladder }) => ({
      Id: id,
      Subject: wayName(id),
      Name: ways[id].name,
      About: ways[id].about,
      Steps: ways[id].steps,
      MonthlyCents: Math.round(ways[id].usd * 100),
      Ratings: columns.map(({ actor }) => {
        const rating = toApiRating(ratingOf(ladder.place(sameActorIn(ladder.judged, actor))));
        // This way does not remove the risk of a break-in, but moves it.
        const isMoved =
          id === 'own-server' && isYes(rating.Level) && ['intruder', 'thief'].includes(actor.kind);
        return isMoved ? { ...rating, How: 'on your own machine' } : rating;
      }),
    })),
    Supposed: SUPPOSED,
    Warnings: collector.warnings,
  };
}
