/**
 * Text for two parts of the custody report on AWS accounts: the recommended moves, and the changes since an
 * earlier report. A *move* puts a resource under a key that is held outside AWS. The terminal summary and the
 * HTML page share this text.
 */

import { levelText, worstLevel } from '../../../custody/levels.ts';
import type { Change, Comparison } from '../evaluate/baseline.ts';
import type { Move, MovePlan } from '../evaluate/moves.ts';
import { dollars, MIGRATE_COMMAND } from '../evaluate/remediations.ts';
import type { AwsReport } from '../evaluate/report.ts';
import { count } from './text.ts';

export const MOVES_TITLE = 'Recommended steps for data that stays on AWS';

/**
 * Returns the recommendation to migrate off AWS, or undefined if the report has no bucket and no customer
 * key.
 */
export function migrationText({ resources, keys }: AwsReport): string | undefined {
  const canMigrate =
    resources.some(({ kind }) => kind === 'S3 bucket') ||
    keys.some(({ protection, isDeleted }) => protection !== 'aws-managed' && !isDeleted);
  if (!canMigrate) return undefined;
  return `The strongest option for buckets and application keys is to migrate them to your own server, with ${MIGRATE_COMMAND}. Once the applications have also left AWS, AWS cannot read their new data.`;
}

/**
 * Describes the cost of the moves. The main cost is the user's own server, for which there is no list price.
 */
export function costText({ moves, keys, monthlyUsd }: MovePlan): string {
  const what = count(moves.length, 'resource');
  const onAws =
    keys > 0
      ? `${dollars(monthlyUsd)} a month for ${count(keys, 'key')}, plus requests`
      : 'for the data transfer';
  const after = levelText(worstLevel(moves.map(({ becomes }) => becomes)));
  const staysOnAws = moves.some(({ to }) => to === 'external');
  const moving = staysOnAws
    ? `On AWS, moving ${what} to an external key store (XKS) would change the answer for that data to "${after}". This`
    : `Migrating ${what}`;
  return `${moving} requires your own server, on which all that data then depends. AWS charges ${onAws}.`;
}

/** The resources of one kind that need the same step. */
export interface MoveGroup extends Pick<Move, 'kind' | 'step' | 'becomes'> {
  readonly moves: readonly Move[];
}

/** Groups identical recommendations. The groups and their resources keep the order of the plan. */
export const groupMoves = ({ moves }: MovePlan): readonly MoveGroup[] =>
  [...Map.groupBy(moves, ({ kind, step }) => `${kind} ${step}`).values()].flatMap((same) =>
    same.slice(0, 1).map(({ kind, step, becomes }) => ({ kind, step, becomes, moves: same })),
  );

/** Returns a sentence for each reason why no move is recommended for a resource, the most frequent first. */
export const unmovedTexts = ({ unmoved }: MovePlan): readonly string[] =>
  [...Map.groupBy(unmoved, ({ because }) => because)]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(
      ([because, all]) =>
        `No change of key is recommended for ${count(all.length, 'resource')}, because ${because}.`,
    );

export function changesTitle({ at, changes }: Comparison): string {
  const counts = [...Map.groupBy(changes, ({ change }) => change)].map(
    ([change, all]) => `${all.length} ${change}`,
  );
  return `Since ${at.slice(0, 10)}: ${counts.join(', ') || 'no change was found'}`;
}

export const changeText = ({ change, text }: Change): string =>
  `${change.charAt(0).toUpperCase()}${change.slice(1)}: ${text}`;
