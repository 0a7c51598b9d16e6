/** An init file is applied through ordinary API calls, which enter the request pipeline without a connection. */
import type { Caller } from '../../../core/call.ts';
import { ServiceError } from '../../../core/errors.ts';
import { type AccountId, assertDefined, type Region, rootArn } from '../../../core/ids.ts';
import type { Pipeline } from '../../api/pipeline.ts';
import type { BoundOperation, Fields } from '../../api/services.ts';
import { internalRequest, type S3Document } from '../../../services/s3/requests/internal-request.ts';

/** The address and user agent that the journal shows for an init file. */
const AGENT = { sourceIp: '127.0.0.1', userAgent: 'lockholm-init' };

export interface InitCallsParts {
  readonly pipeline: Pick<Pipeline, 'invoke'>;
  /** Keyed by name, such as `kms.CreateKey`. */
  readonly operations: ReadonlyMap<string, BoundOperation>;
}

/** Calls operations as the root of one account, in one Region. */
export class InitCalls {
  readonly #parts: InitCallsParts;
  readonly #caller: Caller;
  readonly region: Region;

  constructor(parts: InitCallsParts, account: AccountId, region: Region) {
    this.#parts = parts;
    this.#caller = { type: 'Root', account, arn: rootArn(account), principalId: account };
    this.region = region;
  }

  get account(): AccountId {
    return this.#caller.account;
  }

  in(region: Region): InitCalls {
    return new InitCalls(this.#parts, this.account, region);
  }

  /** Calls an operation. `chosenId` replaces the random id of a new resource. Rejects with ServiceError. */
  async call<Output>(operation: string, input: Fields, chosenId?: string): Promise<Output> {
    const bound = assertDefined(this.#parts.operations.get(operation), operation);
    const [caller, region] = [this.#caller, this.region];
    const from = { ...AGENT, ...(chosenId !== undefined && { chosenId }) };
    return (await this.#parts.pipeline.invoke({ bound, caller, region, input, ...from })) as Output;
  }

  /** Calls the S3 operation that the method and target select. Buckets of other accounts refuse it, whatever their policy. */
  async s3(
    method: 'GET' | 'HEAD' | 'PUT',
    target: string,
    body?: Buffer,
    headers?: Readonly<Record<string, string>>,
  ): Promise<S3Document> {
    const owner = { 'x-amz-expected-bucket-owner': this.account };
    const { name, input } = await internalRequest(method, target, body, { ...headers, ...owner });
    return this.call<S3Document>(`s3.${name}`, { ...input });
  }
}

/** Returns the call's result, or undefined if it fails with one of these error codes. */
export async function ignoreErrors<T>(codes: readonly string[], calling: Promise<T>): Promise<T | undefined> {
  try {
    return await calling;
  } catch (error) {
    if (error instanceof ServiceError && codes.includes(error.code)) return undefined;
    throw error;
  }
}
