/**
 * Makes the API calls that apply an init file, which declares resources for the server to create at startup.
 * The calls go through the ordinary request pipeline, without a network connection.
 */

import type { Caller } from '@lockholm/base/aws/call';
import { ServiceError } from '@lockholm/base/errors';
import { type AccountId, type Region, rootArn } from '@lockholm/base/ids';
import type { Pipeline } from '../../api/pipeline.ts';
import type { BoundOperation, Fields } from '../../api/services.ts';

/** The address and user agent that the audit log shows for an init file. */
const AGENT = { sourceIp: '127.0.0.1', userAgent: 'lockholm-init' };

export interface InitCallsParts {
  readonly pipeline: Pick<Pipeline, 'invoke'>;
  readonly host: { operation(service: string, name: string): BoundOperation };
}

/** Calls operations as the root of one account, in one Region. */
export class InitCalls {
  readonly #parts: InitCallsParts;
  readonly #caller: Caller;
  readonly region: Region;

  constructor(parts: InitCallsParts, account: AccountId, region: Region) {
    this.#parts = parts;
    this.#caller = {
      type: 'Root',
      account,
      arn: rootArn(account),
      principalId: account,
      operatorCredential: 'init',
    };
    this.region = region;
  }

  get account(): AccountId {
    return this.#caller.account;
  }

  in(region: Region): InitCalls {
    return new InitCalls(this.#parts, this.account, region);
  }

  /**
   * Calls `<service>.<operation>`. `chosenId` replaces the random id of a new resource. Rejects with
   * ServiceError.
   */
  async call<Output>(operation: string, input: Fields, chosenId?: string): Promise<Output> {
    const [service = '', name = ''] = operation.split('.');
    const bound = this.#parts.host.operation(service, name);
    const caller = this.#caller;
    const region = this.region;
    const from = { ...AGENT, ...(chosenId !== undefined && { chosenId }) };
    return (await this.#parts.pipeline.invoke({ bound, caller, region, input, ...from })) as Output;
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
