/** Asks the server for the last copies that its repository lacks. */

import { setTimeout as delay } from 'node:timers/promises';
import type { OperatorOutput } from '@lockholm/platform/service/operator/api';
import { callOperator } from '../../client/operator-client.ts';

export type Listed = OperatorOutput<'ListLastCopies'>;

/** How long the server gets to examine its data, or to find copied files. It looks every five seconds. */
export const SEARCH_MS = 60_000;
const POLL_MS = 500;

export const SEARCH_IS_INCOMPLETE =
  'The server has not copied all its data to its repository yet, so it cannot tell whether a last copy is left behind. Keep the former repository, and repeat this command later.';

/**
 * Returns the list of last copies once `isSettled` accepts it, or after `limitMs`. Returns undefined if the
 * list is then empty only because the server has not examined all its data.
 */
export async function awaitLastCopies(
  data: string,
  limitMs: number,
  isSettled = (_listed: Listed): boolean => true,
): Promise<Listed | undefined> {
  for (const end = performance.now() + limitMs; ; await delay(POLL_MS)) {
    const listed = await callOperator(data, 'ListLastCopies', {});
    const isUnknown = listed.IsIncomplete && listed.Advice === undefined;
    if (performance.now() >= end) return isUnknown ? undefined : listed;
    if (!isUnknown && isSettled(listed)) return listed;
  }
}
