/**
 * Builds the table that compares the encryption options on this server. It simulates a new key of
 * each kind, and evaluates whether the main parties, such as the provider or a government, could read data
 * under that key.
 */

import {
  type Rating as ApiRating,
  type CompareEncryptionResponse,
  type OptionId,
  optionIdValues,
  partyGroupValues,
  type Reader,
} from '../../../../base/aws/shapes/lockholm.ts';
import { FIRST_ACCOUNT } from '../../../../base/ids.ts';
import { isSafe, isYes, type Level } from '../../../../custody/levels.ts';
import { prices } from '../../../../custody/prices.ts';
import { isUndeclared } from '../../../../custody/set-up-text.ts';
import { Collector } from '../../collect/index.ts';
import { HARDWARE_ASSUMPTION } from '../../collect/shared/vocabulary.ts';
import { KEY_HOST_IS_SAFE, PROTECTS_ONLY_KEYS } from '../../present/words/key-host.ts';
import { collectEvidence } from '../evidence/evidence.ts';
import { EXPORT_HOURS } from '../model/cost.ts';
import type { RatedParty, Rating } from '../model/report.ts';
import type { ReporterParts } from '../parts.ts';
import { LevelRater } from '../rate/level-rater.ts';
import { mainParties, sameActorIn } from '../rate/main-parties.ts';
import { rateParty, ratingOf } from '../rate/rating.ts';
import { type Audience, audienceOf, describeOption } from '../simulate/encryption-option-text.ts';
import { optionName, optionSubject, options } from '../simulate/encryption-options.ts';

const SIMULATED = [
  'The comparison assumes that each key is new, and that only your own account may use it. It assumes that you have the only other copy of an imported key.',
  'It assumes that HSMs are unlocked, and that their secrets were never saved on the machine of the server or of the HSMs.',
  'Anyone with no declared jurisdiction is subject to every jurisdiction.',
  `Lockholm charges nothing. The prices are AWS’s list prices of ${prices.key.read} for us-east-1, without requests, storage and your own hardware. An export also costs $${(EXPORT_HOURS * prices.hsm.usd).toFixed(2)} once.`,
];

const WITH_KEY_HOST = [`The answers assume that ${KEY_HOST_IS_SAFE}`, PROTECTS_ONLY_KEYS];

const WITH_HARDWARE = `The answers about the hardware HSM assume that ${HARDWARE_ASSUMPTION}.`;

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

/** One party's answers for all encryption options, in the order of the table's rows (`optionIdValues`). */
interface Column extends RatedParty {
  readonly ratings: readonly Rating[];
}

/** Returns the comparison for the tenant who asks. For the operator, it uses the first account. */
export async function compareEncryption(sources: ReporterParts): Promise<CompareEncryptionResponse> {
  const account = sources.viewer ?? FIRST_ACCOUNT;
  const collector = await Collector.open(sources);
  // One evaluation for each encryption option.
  const ladders = await Array.fromAsync(optionIdValues, async (id) => {
    const found = optionSubject(id, account, sources.now());
    return new LevelRater(await collectEvidence(sources, collector, found), found.subject);
  });
  const columns = columnsOf(ladders);
  const audience = await audienceOf(sources, account, collector.machine);
  return {
    Account: account,
    SetUp: audience.setUp,
    Parties: columns.map(({ actor, name, role }) => ({ Actor: actor, Name: name, Role: role })),
    Options: optionIdValues.map((id, row) => {
      const { name, about, steps } = describeOption(id, audience);
      return {
        Id: id,
        Subject: optionName(id),
        Name: name,
        About: about,
        Steps: steps,
        MonthlyCents: Math.round(options[id].usd * 100),
        Ratings: columns.flatMap(({ ratings }) => ratings[row] ?? []).map(toApiRating),
      };
    }),
    Conclusion: conclusionOf(columns, audience),
    Supposed: [
      ...SIMULATED,
      ...(audience.hasKeyHost ? WITH_KEY_HOST : []),
      ...(audience.hardware === undefined ? [] : [WITH_HARDWARE]),
    ],
    Warnings: collector.warnings,
  };
}

/**
 * Returns a column for each main party that occurs under any option. External principals get a
 * column only if an answer about them is not "No".
 */
function columnsOf(ladders: readonly LevelRater[]): readonly Column[] {
  const columns = new Map<string, Column>();
  for (const levelRater of ladders)
    for (const actor of mainParties(levelRater.evaluation)) {
      if (columns.has(actor.id)) continue;
      const ratings = ladders.map((each, row) => {
        const rating = ratingOf(each.place(sameActorIn(each.evaluation, actor)));
        // Running your own server does not remove the risk of an attack, but moves it to your machine.
        const isMoved =
          optionIdValues[row] === 'own-server' && ['root-attacker', 'stolen-server'].includes(actor.kind);
        const how =
          rating.level === 'until-revoked' ? `on your own machine, ${rating.how}` : 'on your own machine';
        return isMoved && isYes(rating.level) ? { ...rating, how } : rating;
      });
      columns.set(actor.id, { ...rateParty(levelRater, actor, true), ratings });
    }
  return [...columns.values()]
    .filter(
      ({ group, ratings }) => group !== 'external-principals' || ratings.some(({ level }) => level !== 'no'),
    )
    .sort((a, b) => partyGroupValues.indexOf(a.group) - partyGroupValues.indexOf(b.group));
}

/**
 * Returns the conclusion, which names the easiest option that keeps out the provider and all governments
 * while the data is in use.
 */
function conclusionOf(columns: readonly Column[], audience: Audience): string {
  if (isUndeclared(audience.setUp))
    return 'You have not yet declared who runs this server, so the answers assume the worst case: a provider runs it, and every government can order that provider.';
  const nameOf = (id: OptionId) => describeOption(id, audience).name;
  const asked = columns.filter(({ group }) => group === 'provider' || group === 'government');
  const firstOption = (holds: (level: Level) => boolean) =>
    optionIdValues.find(
      (id, row) =>
        id !== 'own-hsms-disconnected' &&
        asked.every(({ ratings }) => holds(ratings[row]?.level ?? 'not-known')),
    );
  const safe = firstOption(isSafe);
  // The first option under which they cannot obtain the key.
  const keepsKey = firstOption((level) => level === 'until-revoked' || isSafe(level));
  if (safe === undefined)
    return 'In this deployment, no encryption option is known to prevent access by the provider and governments.';
  if (safe === optionIdValues[0])
    return 'No provider or government can read new data without your cooperation, even with default encryption. The remaining risks are an attacker with root and a stolen server. For existing data, see the answer for each key and bucket.';
  const guard = safe === 'own-server' ? ', and secure that machine' : '';
  const partly =
    keepsKey && keepsKey !== safe
      ? ` A smaller step, “${nameOf(keepsKey)}”, stops them from obtaining the key, but not from reading the data.`
      : '';
  return `To prevent the provider and governments from reading your data without your cooperation, choose “${nameOf(safe)}”${guard}.${partly}`;
}
