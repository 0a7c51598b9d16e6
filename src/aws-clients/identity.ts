/** Asks STS for the account and the principal that a profile's credentials belong to. */
import { Failure } from '@lockholm/base/failure';
import type { Clients } from './clients.ts';
import { describeError, isFinalResponse, throwIfFatal } from './errors.ts';

export interface Identity {
  readonly account: string;
  readonly partition: string;
  readonly arn: string;
  /** The value of `aws:userid`. */
  readonly userId: string;
}

type StsSide = Pick<Clients, 'label' | 'sts'>;

/** Calls GetCallerIdentity. Resolves to undefined if the response names no account. */
async function readIdentity(side: StsSide): Promise<Identity | undefined> {
  const {
    Account: account = '',
    Arn: arn = '',
    UserId: userId = '',
  } = await side.sts().getCallerIdentity({});
  return /^\d{12}$/.test(account)
    ? { account, arn, userId, partition: arn.split(':')[1] ?? 'aws' }
    : undefined;
}

/** Returns the caller's identity. Rejects with a Failure if STS does not return one. */
export async function identify(side: StsSide): Promise<Identity> {
  try {
    const identity = await readIdentity(side);
    if (identity === undefined) throw new Error('STS named no account');
    return identity;
  } catch (error) {
    throwIfFatal(error, side.label);
    throw new Failure(`Signing in with ${side.label} failed: ${describeError(error)}`);
  }
}

/**
 * Returns the caller's identity, or undefined for a store without STS. Rejects with a Failure after an error
 * that may be transient, because the caller would otherwise mistake the kind of store.
 */
export const identifyIfSupported = (side: StsSide): Promise<Identity | undefined> =>
  readIdentity(side).catch((error: unknown) => {
    if (isFinalResponse(error)) return undefined;
    throwIfFatal(error, side.label);
    throw new Failure(
      `STS failed for ${side.label} (${describeError(error)}), so it is unknown what kind of store the source is. Check the source, and run the command again.`,
    );
  });
