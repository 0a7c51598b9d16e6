/** Diagnoses why an HSM cannot be used, and returns the API's StateCode and a StateMessage with advice. */

import type { HsmStateCode } from '@lockholm/base/aws/shapes/cloudhsmv2';
import { isDeadHsm } from '@lockholm/base/aws/usability';
import { RENEW_COMMAND, UNLOCK_COMMAND } from '@lockholm/base/text/hsm-commands';
import { lostFilesPhrases } from '@lockholm/keys/hsm/host';
import type { HsmState } from '@lockholm/keys/hsm/protocol/values';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import { formatAddress } from '../machines/addresses.ts';
import { machineProblem } from '../machines/placement.ts';
import type { ClusterRecord, HsmRecord } from '../model/cluster.ts';
import { onHostsOf, restoreCommandOf } from '../model/tenant-hosts.ts';
import { expiryOfCluster, hasExpired } from './certificates.ts';

/** The maximum length of a StateMessage, in characters. */
const MAX_LENGTH = 300;
/** The longest cause that leaves room for the advice after it. */
const MAX_CAUSE = 140;

type ProblemInState = (
  hsm: HsmRecord,
  reason: string,
  address: string,
  cluster: ClusterRecord,
) => HsmProblem | undefined;
const nothing: ProblemInState = () => undefined;

const problemsByState: Readonly<Record<HsmState, ProblemInState>> = {
  uninitialized: nothing,
  initialized: nothing,
  active: nothing,
  joining: ({ id }, _reason, address) =>
    problem(
      'JOINING',
      `Waiting for an administrator to approve it: lockholm hsm member approve ${id} --joining ${address}`,
    ),
  restoring: () => problem('RESTORING', 'The backup is being restored.'),
  locked: (_hsm, _reason, address, cluster) =>
    problem(
      'LOCKED',
      `Locked: its keys are encrypted until it gets the unlock code: ${onHostsOf(cluster, `${UNLOCK_COMMAND} --hsm ${address}`)}`,
    ),
  behind: () => problem('SYNCHRONIZING', 'Receiving the latest changes from the other HSMs of the cluster.'),
  halted(_hsm, reason, _address, cluster) {
    const [cause = '', advice] = reason.split(lostFilesPhrases.damaged);
    // An HSM also halts with intact files, for example while its disk is full.
    if (advice === undefined) return problem('PROCESS_FAILED', `Halted: ${reason}`);
    return problem(
      'HALTED',
      `Halted: ${cause.slice(0, MAX_CAUSE)} Put back its files and restart Lockholm on its machine, or run: ${restoreCommandOf(cluster)}`,
    );
  },
  zeroized: (_hsm, _reason, _address, cluster) =>
    problem(
      'ZEROIZED',
      `Zeroized: its keys are erased. If you still need the keys, run: ${restoreCommandOf(cluster)}`,
    ),
};

export interface HsmProblem {
  readonly code: HsmStateCode;
  /** A description of the problem and its fix, on one line. */
  readonly message: string;
}

/** Returns what is wrong with the HSM, or undefined if nothing is. */
export function hsmProblem(cluster: ClusterRecord, hsm: HsmRecord, host: HsmHosts): HsmProblem | undefined {
  const misplaced = machineProblem(cluster, hsm, host);
  if (misplaced !== undefined) return problem('MACHINE_UNAVAILABLE', misplaced);
  const status = host.status(hsm.id);
  if (status?.problem.includes(lostFilesPhrases.missing))
    return problem(
      'FILES_MISSING',
      `Its files are missing. Put them back, or run: ${restoreCommandOf(cluster)}`,
    );
  if (status !== undefined && status.problem !== '') return problem('PROCESS_FAILED', status.problem);
  if (status?.deviceProblem) return problem('DEVICE_UNAVAILABLE', status.deviceProblem);
  const state = host.state(hsm.id);
  if (status === undefined || state === undefined) return problem('STARTING', 'The HSM is being started.');
  if (state === 'active' && hasExpired(cluster))
    return problem(
      'CERTIFICATE_EXPIRED',
      `The certificate of the cluster or of its CA expired at ${new Date(expiryOfCluster(cluster)).toISOString()}, so clients refuse the HSM. No key is lost. An administrator renews it: ${onHostsOf(cluster, RENEW_COMMAND)}`,
    );
  // A peer that is down reports its own problem, so consider only active peers.
  const cutOff = status.unreached.find(
    (id) => cluster.hsms.some((each) => each.id === id) && host.state(id) === 'active',
  );
  if (cutOff !== undefined)
    return problem(
      'MEMBER_UNREACHABLE',
      `Its machine cannot connect to the machine of ${cutOff}, so no keys are replicated or created. Allow connections between them to the port of their HSM hosts.`,
    );
  const address = formatAddress(cluster, hsm, host);
  // An HSM that is restored from a backup has no certificate until it is unlocked, so the user must identify
  // it with `--identity`.
  const proof = state === 'locked' && status.certificate === '' ? `${address} --identity` : address;
  return problemsByState[state](hsm, status.reason, proof, cluster);
}

/** Whether the HSM can never serve its keys again, unless someone puts back its files. */
export const isDead = (cluster: ClusterRecord, hsm: HsmRecord, host: HsmHosts): boolean =>
  isDeadHsm(hsmProblem(cluster, hsm, host)?.code);

/** Fits the text into StateMessage, whose pattern in the service model (`.*`) allows only one line. */
const problem = (code: HsmStateCode, text: string): HsmProblem => ({
  code,
  message: text.replaceAll(/\s+/g, ' ').slice(0, MAX_LENGTH),
});
