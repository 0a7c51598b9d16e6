/**
 * Summarises a reported theft of the server's seal and data, and the state of the checklist of recovery
 * steps.
 */

import type { TheftReport } from '../../evaluate/results.ts';

/**
 * Returns a closing sentence if the checklist is empty, or has only HSM keys, whose deletion the server
 * cannot see. Otherwise returns undefined.
 */
export function describeFinishedList(remaining: TheftReport['remaining']): string | undefined {
  if (remaining.some(({ kind }) => kind !== 'hsm-key')) return undefined;
  return remaining.length === 0
    ? 'Nothing remains to be done: the thief cannot read data that is encrypted from now on.'
    : 'The thief can read new data under the HSM keys that lockholm custody report lists. If you have replaced those, nothing else remains.';
}

/** Describes a theft in one paragraph, for a place that has no room for the list. */
export function theftSummary({ reported, permanently, remaining }: TheftReport): string {
  const state =
    describeFinishedList(remaining) ??
    `The thief can still read new data. For the steps that remain (${remaining.length}), run: lockholm custody report`;
  return `The operator reported on ${reported} that the seal and the data were stolen. ${permanently} ${state}`;
}
