import { ServiceError } from '../../core/errors.ts';
import { FairQueue } from '../../core/fair-queue.ts';
import type { AccountId } from '../../core/ids.ts';
import type * as model from '../../core/shapes/lockholm.ts';
import type { InputOf, OutputOf } from '../../core/shapes/operation-model.ts';

export type CustodyOperation =
  | 'AskCustody'
  | 'CompareEncryption'
  | 'DescribeCustody'
  | 'ExplainCustody'
  | 'ListCustodyFindings'
  | 'ListKeyDependents'
  | 'ReportCustody';
export type CustodyInput<N extends CustodyOperation> = InputOf<typeof model, N>;
export type CustodyOutput<N extends CustodyOperation> = OutputOf<typeof model, N>;
export type CustodyApi = {
  readonly [N in CustodyOperation]: (input: CustodyInput<N>) => Promise<CustodyOutput<N>>;
};

/** One account cannot take all places. */
const PER_ACCOUNT = 2;
const AT_ONCE = 8;

/** Admits the custody questions of tenants. */
export class Questions {
  readonly #custody = Promise.withResolvers<(account: AccountId) => Promise<CustodyApi>>();
  readonly #queue = new FairQueue(AT_ONCE);
  readonly #open = new Map<AccountId, number>();

  /** The report reads all services, so the server supplies it after they have started. */
  readonly connect = this.#custody.resolve;

  /** Rejects with ThrottlingException, which SDKs retry, if the account has too many open questions. */
  async answer<N extends CustodyOperation>(
    account: AccountId,
    name: N,
    input: CustodyInput<N>,
  ): Promise<CustodyOutput<N>> {
    const open = this.#open.get(account) ?? 0;
    if (open >= PER_ACCOUNT)
      throw new ServiceError(
        'ThrottlingException',
        `An account may ask ${PER_ACCOUNT} custody questions at a time. Try again later.`,
      );
    this.#open.set(account, open + 1);
    try {
      const custodyOf = await this.#custody.promise;
      return await this.#queue.run(account, async () => (await custodyOf(account))[name](input));
    } finally {
      this.#open.set(account, (this.#open.get(account) ?? 1) - 1);
    }
  }
}
