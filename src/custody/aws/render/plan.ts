/** The sentences about the selection, the moves and the changes, which the summary and the page share. */
import type { Change, Comparison } from '../judge/baseline.ts';
import type { MovePlan } from '../judge/moves.ts';
import { dollars } from '../judge/remedies.ts';
import { count } from './words.ts';

export const MOVES_TITLE = 'Move these first';

export function costText({ moves, keys, monthlyUsd }: MovePlan): string {
  const machines = moves.some(({ to }) => to !== 'kms') ? ', plus requests and your own machines' : '';
  const what = moves.length === 1 ? 'it' : `all ${moves.length.toLocaleString('en-US')}`;
  return `Moving ${what} costs ${dollars(monthlyUsd)} a month for ${count(keys, 'key')}${machines}.`;
}

export function changesTitle({ at, changes }: Comparison): string {
  const counts = [...Map.groupBy(changes, ({ change }) => change)].map(
    ([change, all]) => `${all.length} ${change}`,
  );
  return `Since ${at.slice(0, 10)}: ${counts.join(', ') || 'no change was found'}`;
}

export const changeText = ({ change, text }: Change): string =>
  `${change.charAt(0).toUpperCase()}${change.slice(1)}: ${text}`;
