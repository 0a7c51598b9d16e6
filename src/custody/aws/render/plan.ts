/** The sentences about the selection, the moves and the changes, which the summary and the page share. */

import { levelWords, worstLevel } from '../../levels.ts';
import type { Change, Comparison } from '../judge/baseline.ts';
import type { MovePlan } from '../judge/moves.ts';
import { dollars, MIGRATE_COMMAND } from '../judge/remedies.ts';
import type { AwsReport } from '../judge/report.ts';
import { count } from './words.ts';

export const MOVES_TITLE = 'Move these first';

/** Offers the way that keeps AWS out of new data, if the report has a bucket or a key of the customer's. */
export function migrationText({ resources, keys }: AwsReport): string | undefined {
  const canMigrate =
    resources.some(({ kind }) => kind === 'S3 bucket') ||
    keys.some(({ protection, isDeleted }) => protection !== 'aws-managed' && !isDeleted);
  if (!canMigrate) return undefined;
  return `Best for buckets and applications' keys: ${MIGRATE_COMMAND}. Once the applications leave too, AWS cannot read their new data.`;
}

/** States the whole price of the moves. The server is the larger part, and has no list price. */
export function costText({ moves, keys, monthlyUsd }: MovePlan): string {
  const what = moves.length === 1 ? 'it' : count(moves.length, 'resource');
  const onAws =
    keys > 0 ? `${dollars(monthlyUsd)} a month for ${count(keys, 'key')}, plus requests` : 'for transfers';
  const after = levelWords(worstLevel(moves.map(({ becomes }) => becomes)));
  const staysOnAws = moves.some(({ to }) => to === 'external');
  const moving = staysOnAws ? `On AWS, moving ${what} to "${after}"` : `Migrating ${what}`;
  return `${moving} needs a server of your own, on which all that data then depends. AWS charges ${onAws}.`;
}

/** Returns a sentence for each reason why resources get no move, the most frequent first. */
export const unmovedTexts = ({ unmoved }: MovePlan): readonly string[] =>
  [...Map.groupBy(unmoved, ({ because }) => because)]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([because, all]) => `No move for ${count(all.length, 'resource')}: ${because}.`);

export function changesTitle({ at, changes }: Comparison): string {
  const counts = [...Map.groupBy(changes, ({ change }) => change)].map(
    ([change, all]) => `${all.length} ${change}`,
  );
  return `Since ${at.slice(0, 10)}: ${counts.join(', ') || 'no change was found'}`;
}

export const changeText = ({ change, text }: Change): string =>
  `${change.charAt(0).toUpperCase()}${change.slice(1)}: ${text}`;
