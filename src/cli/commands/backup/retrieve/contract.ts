/** The types that the parts of `lockholm backup retrieve` share. */
import type { RetrievalCopy, RetrievalOptions } from '@lockholm/server/drill/contract';

export type ObjectSelection = Pick<RetrievalOptions, 'bucket' | 'path'>;

/**
 * Restores the selected objects into a temporary copy of the server, and serves that copy on a socket.
 * Disposing of `closing` removes the copy.
 */
export type OpenRetrieval = (
  options: RetrievalOptions,
  closing: AsyncDisposableStack,
) => Promise<RetrievalCopy>;
