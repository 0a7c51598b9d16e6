/** Handles cross-origin requests from browsers (Fetch standard, "CORS protocol"). */

import type { HttpHead } from '@lockholm/base/net/http-head';
import { commonFaults, toServiceError } from '../errors.ts';
import type { Protocol, Reply } from '../protocol.ts';

/**
 * Answers a preflight request, or returns undefined if no protocol handles it. Preflights are unsigned and
 * have no audit event. `catchUp` waits until this node has read the changes of other nodes.
 */
export function answerPreflight(
  protocols: readonly Protocol[],
  head: HttpHead,
  catchUp: () => Promise<void> | undefined,
): Promise<Reply> | undefined {
  if (head.method !== 'OPTIONS') return undefined;
  for (const protocol of protocols) {
    const answer = protocol.crossOrigin?.preflight(head, catchUp);
    if (answer !== undefined)
      return answer.catch((error: unknown) => protocol.errorReply(toServiceError(error, commonFaults)));
  }
  return undefined;
}

/**
 * Returns `answer`, or a function that first adds the headers that let a page of another origin read the
 * reply.
 */
export function withCorsHeaders(
  { crossOrigin }: Protocol,
  head: HttpHead,
  answer: (reply: Reply) => void,
): (reply: Reply) => void {
  if (crossOrigin === undefined || head.get('origin') === undefined) return answer;
  return async (reply) => {
    const headers = await crossOrigin.headers(head).catch(() => []);
    answer({ ...reply, headers: [...(reply.headers ?? []), ...headers] });
  };
}
