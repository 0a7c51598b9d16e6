/**
 * Connects a `lockholm hsm` command to all selected HSMs, or to the first one that is unlocked. After a
 * restart, an HSM may be *locked*: it cannot use its keys until it gets its unlock code.
 */
import { addressText } from '@lockholm/base/net/address';
import type { Trust } from '@lockholm/keys/hsm/client';
import { HsmConnection } from '@lockholm/keys/hsm/client';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { hsmStates } from '@lockholm/keys/hsm/protocol/values';
import { Failure } from '../terminal/failure.ts';
import { adviseOnError, type HsmCondition } from './advice.ts';
import { approvalNeeded } from './approval-needed.ts';
import { checkPins } from './cluster-key-pins.ts';
import { readClusterProfile, rememberHsm, updateClusterProfile } from './cluster-profile.ts';
import { readAnchor, type Selection, type Target, targetsOf } from './selection.ts';

export interface ConnectedHsm {
  readonly connection: HsmConnection;
  readonly target: Target;
  /** The HSM's id and address, for messages. */
  readonly where: string;
}

/** Connects to an HSM and authenticates it. The caller closes the connection. Rejects with a Failure. */
export async function connectToHsm(
  target: Target,
  selection: Selection,
  allowLocked: boolean,
  limits: { readonly deadlineMs?: number } = {},
): Promise<ConnectedHsm> {
  const address = addressText(target.address);
  const trust = await trustOf(target, selection, allowLocked);
  let connection: HsmConnection | undefined;
  try {
    connection = await HsmConnection.connect({ address: target.address, trust, ...limits });
    const { hsmId, clusterId } = connection.peer;
    if ('anchor' in trust) {
      await checkPins(connection.peer, address, selection);
      await rememberHsm(clusterId, trust.anchor, address);
    }
    return { connection, target, where: hsmId === '' ? address : `${hsmId} (${address})` };
  } catch (error) {
    connection?.close();
    throw adviseOnError(error, address);
  }
}

/**
 * Returns how to authenticate an HSM. If the server has reported the fingerprint of the key in the cluster's
 * certificate (`family`), HSMs of other clusters are refused, even if the same CA has signed their
 * certificates.
 */
async function trustOf(
  { family }: Target,
  { trustAnchor, clusterId, identity, allowExpired }: Selection,
  allowLocked: boolean,
): Promise<Trust> {
  if (identity !== undefined) return { identity };
  const anchor = await readAnchor(trustAnchor);
  return {
    anchor,
    allowLocked,
    allowExpired: allowExpired === true,
    family,
    ...(clusterId !== undefined && { clusterId }),
  };
}

/** Runs `work` on the first selected HSM that is unlocked. */
export async function withAnyHsm<T>(
  selection: Selection,
  work: (hsm: ConnectedHsm) => Promise<T>,
): Promise<T> {
  return withHsm(await connectToAny(selection), work);
}

async function connectToAny(selection: Selection): Promise<ConnectedHsm> {
  const failures: Failure[] = [];
  for (const target of await preferredFirst(selection)) {
    try {
      return await connectToHsm(target, selection, false);
    } catch (error) {
      if (!(error instanceof Failure && error.cause instanceof HsmError)) throw error;
      failures.push(error);
    }
  }
  throw new Failure(
    failures.map(({ message }) => message).join('\n'),
    undefined,
    (failures.find(isTemporary) ?? failures.at(-1))?.cause,
  );
}

/**
 * Returns the HSMs, starting with the one that last required a quorum approval. The approval exists only in
 * that HSM, so a repeated command must reach it.
 */
async function preferredFirst(selection: Selection): Promise<readonly Target[]> {
  const targets = await targetsOf(selection);
  if (selection.clusterId === undefined) return targets;
  const profile = await readClusterProfile(selection.clusterId).catch(() => undefined);
  const isPreferred = ({ address }: Target): boolean => addressText(address) === profile?.preferredHsm;
  return [...targets.filter(isPreferred), ...targets.filter((target) => !isPreferred(target))];
}

/** Runs `work` on one HSM, which must be unlocked. */
export const withHsmAt = async <T>(
  target: Target,
  selection: Selection,
  work: (hsm: ConnectedHsm) => Promise<T>,
): Promise<T> => withHsm(await connectToHsm(target, selection, false), work);

/** Whether the HSM is down or locked, or its certificate has expired, so that a later attempt may succeed. */
export const isTemporary = ({ cause }: Failure): boolean =>
  cause instanceof HsmError &&
  (cause.code === 'unavailable' || cause.detail?.kind === 'locked' || cause.detail?.kind === 'expired');

/** Runs `work` on every selected HSM in turn, also on locked ones, and continues after a failure. */
export const withEachHsm = <T>(selection: Selection, work: (hsm: ConnectedHsm) => Promise<T>) =>
  forEachTarget(selection, async (target) => withHsm(await connectToHsm(target, selection, true), work));

/**
 * Like `withEachHsm`, for work that sends a password. A locked HSM is refused, because it cannot prove its
 * identity.
 */
export const withEachUnlockedHsm = <T>(selection: Selection, work: (hsm: ConnectedHsm) => Promise<T>) =>
  forEachTarget(selection, (target) => withHsmAt(target, selection, work));

async function forEachTarget<T>(
  selection: Selection,
  work: (target: Target) => Promise<T>,
): Promise<{ readonly done: readonly T[]; readonly failures: readonly Failure[] }> {
  const [done, failures]: [T[], Failure[]] = [[], []];
  for (const target of await targetsOf(selection)) {
    try {
      done.push(await work(target));
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      failures.push(error);
    }
  }
  return { done, failures };
}

async function withHsm<T>(hsm: ConnectedHsm, work: (hsm: ConnectedHsm) => Promise<T>): Promise<T> {
  try {
    return await work(hsm);
  } catch (error) {
    if (!(error instanceof HsmError && error.code === 'needs-approval'))
      throw await addStateAdvice(error, hsm);
    await preferHsm(hsm);
    throw approvalNeeded(error, addressText(hsm.target.address));
  } finally {
    hsm.connection.close();
  }
}

/**
 * Records that this HSM is to be tried first. If that fails, the default order applies, which changes only
 * when an HSM is added or removed.
 */
const preferHsm = ({ connection, target }: ConnectedHsm): Promise<void> =>
  updateClusterProfile(connection.peer.clusterId, { preferredHsm: addressText(target.address) }).catch(
    () => undefined,
  );

/** Like `adviseOnError`, but first queries the HSM's state if that caused the error. */
export async function addStateAdvice(error: unknown, { connection, where }: ConnectedHsm): Promise<unknown> {
  const isState = error instanceof HsmError && error.code === 'state';
  const standing = isState ? await readCondition(connection).catch(() => undefined) : undefined;
  return adviseOnError(error, where, standing, connection.peer);
}

async function readCondition(connection: HsmConnection): Promise<HsmCondition> {
  const { state, reason } = await connection.call('info', {});
  return { state: hsmStates[state] ?? 'halted', reason };
}
