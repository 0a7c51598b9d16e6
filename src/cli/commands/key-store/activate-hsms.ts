/**
 * Makes every HSM of a cluster active. It unlocks the HSMs that are locked or restored, and approves the new
 * HSMs that are waiting to join.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type * as cloudhsm from '@lockholm/base/aws/shapes/cloudhsmv2';
import { isDeadHsm } from '@lockholm/base/aws/usability';
import type { TcpAddress } from '@lockholm/base/net/address';
import { addressText } from '@lockholm/base/net/address';
import { HsmConnection } from '@lockholm/keys/hsm/client';
import { unlock } from '@lockholm/keys/hsm/client/unlock';
import { identityFingerprint } from '@lockholm/keys/hsm/protocol/chain';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { type HsmState, hsmStates } from '@lockholm/keys/hsm/protocol/values';
import type { ApiClient } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { poll, showStep } from '../../client/task.ts';
import { adviseOnError } from '../../hsm-client/advice.ts';
import { type AsAdmin, reportedAddress, trustedAddress } from '../../hsm-client/cluster.ts';
import { describeCluster, hsmText } from '../../hsm-client/cluster-description.ts';
import { anchorPath } from '../../hsm-client/cluster-profile.ts';
import { connectToHsm } from '../../hsm-client/connect.ts';
import { lastSeenGeneration } from '../../hsm-client/generations.ts';
import { fetchUnverifiedIdentity } from '../../hsm-client/unverified-identity.ts';
import { Failure } from '../../terminal/failure.ts';
import { findCandidate, requireJoining } from '../hsm/member/approve.ts';

/** The input of `activateHsms`. */
export interface HsmActivation {
  readonly api: ApiClient;
  readonly clusterId: string;
  readonly data: string;
  /**
   * The machines that the user trusts to run the HSMs (`--hsms-on`). By default, only this machine is
   * trusted.
   */
  readonly hsmsOn: string | undefined;
  /** Returns the unlock code. It is called only if an HSM is locked. */
  code(): Promise<string>;
  readonly asAdmin: AsAdmin;
}

type HsmUnlocking = Omit<HsmActivation, 'asAdmin'>;

/** The server reconnects to a machine that has restarted within this time. */
const RECONNECT_MS = 15_000;

/**
 * Unlocks the cluster's locked HSMs, and waits until each HSM has either verified its files or halted. It
 * waits only briefly for an HSM that may never be ready. The cluster's profile MUST be saved on this machine.
 * Returns the ids of the HSMs that stay locked, because their files are older than this client has seen.
 */
export async function unlockHsms(opening: HsmUnlocking): Promise<readonly string[]> {
  const refused: string[] = [];
  const patience = performance.now() + RECONNECT_MS;
  const step = async (): Promise<readonly cloudhsm.Hsm[]> => {
    const { Hsms = [] } = await describeCluster(opening.api, opening.clusterId);
    const hasDead = refused.length > 0 || Hsms.some(({ StateCode }) => isDeadHsm(StateCode));
    const mayBeStuck = ({ State, StateCode }: cloudhsm.Hsm): boolean =>
      State === 'DELETE_IN_PROGRESS' ||
      StateCode === 'MACHINE_UNAVAILABLE' ||
      (StateCode === 'SYNCHRONIZING' && !hasDead);
    const waiting = Hsms.filter(({ HsmId = '' }) => !refused.includes(HsmId)).filter((hsm) =>
      mayBeStuck(hsm)
        ? performance.now() < patience
        : hsm.StateCode === 'LOCKED' || hsm.StateCode === 'STARTING' || hsm.StateCode === 'RESTORING',
    );
    refused.push(...(await unlockLocked(waiting, opening)).refused);
    return waiting;
  };
  await poll(step, describeWaiting);
  return refused;
}

/**
 * Unlocks and approves the cluster's HSMs, and waits until all are active, except those that are dead or
 * unreachable. The cluster's connection details (its profile) MUST be saved on this machine. Rejects with a
 * Failure that names the HSMs which did not become active.
 */
export async function activateHsms(opening: HsmActivation): Promise<void> {
  const approved = new Set<string>();
  const step = async (): Promise<readonly cloudhsm.Hsm[]> => {
    const { Hsms = [] } = await describeCluster(opening.api, opening.clusterId);
    const alive = Hsms.filter(({ StateCode }) => !isDeadHsm(StateCode));
    const waiting = alive.filter(
      ({ State, StateCode }) =>
        State !== 'ACTIVE' && (State !== 'DEGRADED' || StateCode !== 'MACHINE_UNAVAILABLE'),
    );
    const { joining, refused } = await unlockLocked(waiting, opening);
    requireNoneRefused(opening, refused);
    // Approve last. An approval may have to wait for other administrators, and that must not leave an HSM
    // locked.
    for (const hsm of joining) {
      const id = hsm.HsmId ?? '';
      // An approval needs an active HSM.
      if (alive.every(({ State }) => State !== 'ACTIVE') || approved.has(id)) continue;
      await approveHsm(hsm, opening);
      approved.add(id);
    }
    // An HSM that waits for the changes of a dead one becomes active only once that one is replaced.
    const isStuck = ({ StateCode }: cloudhsm.Hsm) =>
      StateCode === 'SYNCHRONIZING' && alive.length < Hsms.length;
    return waiting.filter((hsm) => !isStuck(hsm));
  };
  await poll(step, describeWaiting);
}

const describeWaiting = (hsms: readonly cloudhsm.Hsm[]): string | undefined =>
  hsms.length === 0 ? undefined : hsms.map(hsmText).join('\n');

/** Throws a Failure that names the next step, if the client has refused to unlock any HSM. */
export function requireNoneRefused(
  { api, clusterId }: Pick<HsmActivation, 'api' | 'clusterId'>,
  refused: readonly string[],
): void {
  if (refused.length === 0) return;
  throw new Failure(
    [
      ...refused.map((id) => `${id} stays locked, because its files are older than at your last login.`),
      'To restore reverted HSMs, or to accept their state:',
      `  ${commandLine(api.target, 'key-store', 'restore', clusterId)}`,
    ].join('\n'),
  );
}

/**
 * Unlocks those of the HSMs that are locked. Returns those that are waiting to join, and the ids of those
 * that are refused as reverted. Rejects with a Failure afterwards if this machine cannot reach such an HSM.
 */
async function unlockLocked(hsms: readonly cloudhsm.Hsm[], opening: HsmUnlocking) {
  const joining: cloudhsm.Hsm[] = [];
  const refused: string[] = [];
  const running = hsms.filter(({ StateCode }) => StateCode !== 'MACHINE_UNAVAILABLE');
  const states = await Promise.all(running.map((hsm) => stateAt(reportedAddress(hsm, opening.hsmsOn))));
  const unreached: string[] = [];
  for (const [index, hsm] of running.entries()) {
    const state = states[index];
    if (state === 'locked' && (await unlockHsm(hsm, opening)) === 'refused') refused.push(hsm.HsmId ?? '');
    if (state === 'joining') joining.push(hsm);
    // An HSM that is starting does not listen yet. One that waits for the user does, so waiting cannot help.
    if (state instanceof HsmError && (hsm.StateCode === 'LOCKED' || hsm.StateCode === 'JOINING'))
      unreached.push(`This machine cannot reach ${hsm.HsmId}: ${state.message}`);
  }
  if (unreached.length > 0)
    throw new Failure(
      [
        ...unreached,
        'Run the command on the machine of the HSMs, or allow connections from here to their ports.',
      ].join('\n'),
    );
  return { joining, refused };
}

async function connectUnverified(address: TcpAddress): Promise<HsmConnection> {
  const identity = identityFingerprint(await fetchUnverifiedIdentity(address));
  return HsmConnection.connect({ address, trust: { identity } });
}

/** How long a failed connection is retried. An HSM that joins its cluster changes its certificate. */
const SETTLING_MS = 3000;
const RETRY_MS = 250;

/**
 * Returns the state of the HSM at an address, or the connection's error. The state is unauthenticated,
 * and only selects the next step, which authenticates the HSM.
 */
async function stateAt(address: TcpAddress): Promise<HsmState | HsmError | undefined> {
  for (const end = performance.now() + SETTLING_MS; ; await delay(RETRY_MS)) {
    const state = await askForState(address);
    if (!(state instanceof HsmError) || performance.now() >= end) return state;
  }
}

async function askForState(address: TcpAddress): Promise<HsmState | HsmError | undefined> {
  try {
    const connection = await connectUnverified(address);
    return hsmStates[(await connection.call('info', {}).finally(() => connection.close())).state];
  } catch (error) {
    if (error instanceof HsmError) return error;
    throw error;
  }
}

/**
 * Unlocks an HSM. An HSM that is restoring a backup has no certificate yet, and receives the key of that
 * backup. It must therefore be on this machine, or on a machine that the user has named. Such an
 * unauthenticated connection never receives the key of an existing HSM's files.
 */
async function unlockHsm(
  hsm: cloudhsm.Hsm,
  { clusterId, data, hsmsOn, code }: HsmUnlocking,
): Promise<'tried' | 'refused'> {
  const unlockCode = await code();
  const address = reportedAddress(hsm, hsmsOn);
  const selection = { clusterId, data, trustAnchor: anchorPath(clusterId), allowExpired: true } as const;
  const connection = await connectToHsm({ address }, selection, true).then(
    (connected) => connected.connection,
    (error: unknown) => {
      if (hsm.State !== 'CREATE_IN_PROGRESS') throw error;
      return connectUnverified(trustedAddress(hsm, hsmsOn));
    },
  );
  showStep(`Unlocking ${hsm.HsmId}`);
  try {
    await unlock(connection, unlockCode, { seen: await lastSeenGeneration(connection.peer.hsmId) });
  } catch (error) {
    if (error instanceof HsmError && error.detail?.kind === 'reverted') return 'refused';
    if (error instanceof HsmError && error.code === 'wrong-credential')
      throw new Failure(`The unlock code is not the one that opens ${hsm.HsmId} of ${clusterId}.`);
    // The HSM has found its files altered or outdated. The caller sees that in its state.
    const state = await stateAt(address);
    if (state !== 'halted' && state !== 'zeroized') throw adviseOnError(error, addressText(address));
  } finally {
    connection.close();
  }
  return 'tried';
}

async function approveHsm(hsm: cloudhsm.Hsm, { hsmsOn, asAdmin }: HsmActivation): Promise<void> {
  const [hsmId = '', address] = [hsm.HsmId, trustedAddress(hsm, hsmsOn)];
  showStep(`Approving ${hsmId} at ${addressText(address)}`);
  await asAdmin(async ({ connection }) => {
    const { members } = await connection.call('listMembers', {});
    // An approved HSM may be changing its certificate right now, so it is not contacted.
    if (members.some((member) => member.hsmId === hsmId)) return;
    const identity = requireJoining(await findCandidate({ address }, hsmId));
    await connection.call('approveMember', { hsmId, identity });
  });
}
