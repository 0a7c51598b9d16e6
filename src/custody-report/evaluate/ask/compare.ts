/**
 * Compares the encryption options on this server. It simulates a new key of each kind, and evaluates whether
 * the main parties, such as the provider or a government, could read data under that key.
 */

import { type OptionId, optionIdValues, partyGroupValues } from '@lockholm/base/aws/shapes/lockholm';
import { type Actor, actorsOf } from '@lockholm/custody-rules/actors';
import { isSafe, type Level } from '@lockholm/custody-rules/levels';
import { credentialName, issuerParty } from '@lockholm/custody-rules/names';
import type { Collector } from '../../collect/index.ts';
import { collectEvidence } from '../evidence/evidence.ts';
import { nameOfActor } from '../model/actor-names.ts';
import { groupOfActor } from '../model/groups.ts';
import type { RatedParty, Rating } from '../model/report.ts';
import type { ReporterParts } from '../parts.ts';
import { LevelRater } from '../rate/level-rater.ts';
import { mainParties, sameActorIn } from '../rate/main-parties.ts';
import { rateActor, rateParty } from '../rate/rating.ts';
import { findSeizable } from '../rate/seizure.ts';
import { accountOfReader } from '../simulate/api-set-up.ts';
import {
  type Audience,
  audienceOf,
  describeOption,
  type OptionText,
} from '../simulate/encryption-option-text.ts';
import { optionName, optionSubject, options } from '../simulate/encryption-options.ts';

/** One party's answers for all encryption options, in the order of the table's rows (`optionIdValues`). */
interface Column extends RatedParty {
  readonly ratings: readonly Rating[];
  /** The party's name within a sentence. */
  readonly called: string;
  /** The levels if nothing is seized from the owner. The seal decides about that, and not the option. */
  readonly levelsWithoutSeizure: readonly Level[];
}

/** One encryption option, with an answer for each of the comparison's parties. */
interface OptionRow extends OptionText {
  readonly id: OptionId;
  /** The name by which a question refers to a new key with this option. */
  readonly subject: string;
  /** AWS's list price for a month, in US dollars. */
  readonly usd: number;
  readonly ratings: readonly Rating[];
}

export interface Comparison {
  readonly audience: Audience;
  readonly parties: readonly RatedParty[];
  /** The options, the easiest first. */
  readonly rows: readonly OptionRow[];
  /**
   * The easiest option that keeps out the provider and all governments while the data is in use, unless they
   * seize the owner's machines.
   */
  readonly safe: OptionRow | undefined;
  /** The governments that can read data under that option by such a seizure. */
  readonly seizing: readonly string[];
  /** The easiest option under which they cannot obtain the key. */
  readonly keepsKey: OptionRow | undefined;
  /** The others who run an identity provider, and so can read the data even on the owner's own server. */
  readonly identityProviders: readonly string[];
}

/** Returns the comparison for the account of the reader. */
export async function evaluateOptions(sources: ReporterParts, collector: Collector): Promise<Comparison> {
  const account = await accountOfReader(sources);
  // One evaluation for each encryption option.
  const raters = await Array.fromAsync(optionIdValues, async (id) => {
    const found = optionSubject(id, account, sources.now());
    return new LevelRater(await collectEvidence(sources, collector, found), found.subject);
  });
  const columns = columnsOf(raters);
  const audience = await audienceOf(sources, account, collector.machine);
  const rows = optionIdValues.map((id, row) => ({
    ...describeOption(id, audience),
    id,
    subject: optionName(id),
    usd: options[id].usd,
    ratings: columns.flatMap(({ ratings }) => ratings[row] ?? []),
  }));
  const keptOut = columns.filter(({ group }) => group === 'provider' || group === 'government');
  const firstOption = (holds: (level: Level) => boolean) =>
    rows.find(
      ({ id }, row) =>
        id !== 'own-hsms-disconnected' &&
        keptOut.every(({ levelsWithoutSeizure }) => holds(levelsWithoutSeizure[row] ?? 'not-known')),
    );
  const safe = firstOption(isSafe);
  const canSeize = ({ ratings }: Column) =>
    safe && !isSafe(ratings[rows.indexOf(safe)]?.level ?? 'not-known');
  return {
    audience,
    parties: columns,
    rows,
    safe,
    seizing: keptOut.filter(canSeize).map(({ called }) => called),
    keepsKey: firstOption((level) => level === 'until-revoked' || isSafe(level)),
    identityProviders: raters
      .filter((_, row) => optionIdValues[row] === 'own-server')
      .flatMap(identityProvidersIn),
  };
}

/** Returns the names of the identity providers' operators that have access, except for the owner's people. */
function identityProvidersIn(levelRater: LevelRater): readonly string[] {
  const { evaluation } = levelRater;
  const operators = evaluation.world
    .each('holder')
    .flatMap(({ party, secret }) => (secret.startsWith(credentialName(issuerParty(''))) ? party : []));
  return actorsOf(evaluation)
    .filter((actor) => operators.includes(actor.id) && groupOfActor(evaluation, actor) !== 'yours')
    .filter((actor) => !isSafe(levelRater.place(actor).level))
    .map((actor) => nameOfActor(evaluation, actor));
}

/**
 * Returns a column for each main party that occurs under any option. External principals get a
 * column only if an answer about them is not "No".
 */
function columnsOf(raters: readonly LevelRater[]): readonly Column[] {
  const columns = new Map<string, Column>();
  for (const levelRater of raters)
    for (const actor of mainParties(levelRater.evaluation)) {
      if (columns.has(actor.id)) continue;
      columns.set(actor.id, {
        ...rateParty(levelRater, actor, true),
        ratings: raters.map((each) => rateActor(each, sameActorIn(each.evaluation, actor))),
        called: nameOfActor(levelRater.evaluation, actor),
        levelsWithoutSeizure: raters.map((each) =>
          levelWithoutSeizure(each, sameActorIn(each.evaluation, actor)),
        ),
      });
    }
  return [...columns.values()]
    .filter(
      ({ group, ratings }) => group !== 'external-principals' || ratings.some(({ level }) => level !== 'no'),
    )
    .sort((a, b) => partyGroupValues.indexOf(a.group) - partyGroupValues.indexOf(b.group));
}

function levelWithoutSeizure(levelRater: LevelRater, actor: Actor): Level {
  const ofOthers = findSeizable(levelRater.evaluation, actor).filter(({ isYours }) => !isYours);
  return levelRater.withSeizure(levelRater.withoutYours(actor), ofOthers).level;
}
