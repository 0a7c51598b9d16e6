/**
 * Queues the custody queries of tenants ("who can read this data?"), and passes them to the code that
 * computes custody reports. The queries are expensive, so only a few run at once.
 */

import type * as model from '@lockholm/base/aws/shapes/lockholm';
import type { InputOf, OutputOf } from '@lockholm/base/aws/shapes/operation-model';
import { ServiceError } from '@lockholm/base/errors';
import type { AccountId } from '@lockholm/base/ids';
import { FairQueue } from '@lockholm/base/scheduling/fair-queue';

export type CustodyOperation =
  | 'AskCustody'
  | 'CompareEncryption'
  | 'DescribeCustody'
  | 'ExplainCustody'
  | 'ListAccess'
  | 'ListCustodyFindings'
  | 'ListKeyDependents'
  | 'PreviewRekey'
  | 'ReportCustody';
export type CustodyInput<N extends CustodyOperation> = InputOf<typeof model, N>;
export type CustodyOutput<N extends CustodyOperation> = OutputOf<typeof model, N>;
export type CustodyApi = {
  readonly [N in CustodyOperation]: (input: CustodyInput<N>) => Promise<CustodyOutput<N>>;
};

type Answerer = <N extends CustodyOperation>(
  account: AccountId,
  name: N,
  input: CustodyInput<N>,
) => Promise<CustodyOutput<N>>;

/** The most concurrent queries of one account, so that it cannot use up the server's limit, `AT_ONCE`. */
const PER_ACCOUNT = 2;
const AT_ONCE = 8;
const refusal = () =>
  new ServiceError(
    'ThrottlingException',
    `An account may ask ${PER_ACCOUNT} custody questions at a time. Try again later.`,
  );

/** Runs tenants' custody queries, with a limit per account and a limit for the server. */
export class Questions {
  readonly #custody = Promise.withResolvers<Answerer>();
  readonly #queue = new FairQueue(AT_ONCE, { open: { max: PER_ACCOUNT, refusal } });

  /**
   * Supplies the function that answers queries. That function reads from all services, so the server calls
   * this after they have started.
   */
  readonly connect = this.#custody.resolve;

  /** Rejects with ThrottlingException, which SDKs retry, if the account has too many open questions. */
  async answer<N extends CustodyOperation>(
    account: AccountId,
    name: N,
    input: CustodyInput<N>,
  ): Promise<CustodyOutput<N>> {
    const answer = await this.#custody.promise;
    return this.#queue.run(account, () => answer(account, name, input));
  }
}
