/** The types that the parts of `lockholm backup retrieve` share. */
import type { RetrievalCopy, RetrievalOptions } from '../../../../server/processes/drill/contract.ts';
import type { OpenJob } from '../../../../client-tools/copier/objects/connection.ts';

export type ObjectSelection = Pick<RetrievalOptions, 'bucket' | 'path'>;

/**
 * Restores the selected objects into a temporary copy of the server, and serves that copy on a socket.
 * Disposing of `closing` removes the copy.
 */
export type OpenRetrieval = (
  options: RetrievalOptions,
  closing: AsyncDisposableStack,
) => Promise<RetrievalCopy>;

/**
 * A job for the object copier of `lockholm migrate`, from the temporary copy to the live server. Its `prefix`
 * is the selected path.
 */
export interface RetrievalJob extends OpenJob {
  readonly overwrites: boolean;
}
