/**
 * `lockholm hsm member approve`: lets a new HSM join a cluster and receive its keys, after an administrator
 * has confirmed the HSM's identity.
 */

import { addressText } from '@lockholm/base/net/address';
import { HsmConnection } from '@lockholm/keys/hsm/client';
import { identityFingerprint } from '@lockholm/keys/hsm/protocol/chain';
import { type HsmState, hsmStates } from '@lockholm/keys/hsm/protocol/values';
import type { Command } from 'commander';
import { adviseOnError } from '../../../hsm-client/advice.ts';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { askForIdentity } from '../../../hsm-client/ask-identity.ts';
import { rememberHsm } from '../../../hsm-client/cluster-profile.ts';
import { fingerprint } from '../../../hsm-client/fingerprint.ts';
import { addLoginOptions, credentials, withSession } from '../../../hsm-client/login.ts';
import { parseAddress, readAnchor, type Target, targetsOf } from '../../../hsm-client/selection.ts';
import { fetchUnverifiedIdentity } from '../../../hsm-client/unverified-identity.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import type { OptionsOf } from '../../../terminal/options.ts';
import { printNotice } from '../../../terminal/output.ts';

const defineCommand = (member: Command) =>
  addLoginOptions(
    member
      .command('approve')
      .argument('<hsm-id>', 'the ID of the HSM that is waiting for approval (hsm-...)')
      .summary('Approve a new HSM as a member of the cluster')
      .description('Approve a new HSM as a member of the cluster. The HSM then receives the cluster’s keys.')
      .option(
        '--joining <host:port>',
        'the new HSM’s address, if --cluster-id does not find it',
        parseAddress,
      )
      .option(
        '--identity <fingerprint>',
        'the new HSM’s identity, as shown by hsm info on its machine (default: prompt)',
        fingerprint,
      ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerApprove(member: Command): void {
  setAnswerAction(defineCommand(member), async (options, hsmId = '') => {
    const target =
      options.joining === undefined ? await findMember(options, hsmId) : { address: options.joining };
    const identity = requireJoining(await findCandidate(target, hsmId));
    const shown = identityFingerprint(identity);
    const who = await credentials(options);
    await confirmIdentity(options, hsmId, shown);
    // `--identity` identifies the joining HSM, so it must not be used to authenticate the existing HSM that
    // receives the approval.
    const { identity: _, ...members } = options;
    const clusterId = await withSession(members, who, async ({ connection }) => {
      await connection.call('approveMember', { hsmId, identity });
      return connection.peer.clusterId;
    });
    await rememberHsm(clusterId, await readAnchor(options.trustAnchor), addressText(target.address));
    return {
      data: { 'hsm-id': hsmId, identity: shown },
      text: `${hsmId} is approved, and gets the cluster’s keys. To see its progress: lockholm hsm member list --cluster-id ${clusterId}`,
    };
  });
}

export interface Candidate {
  readonly hsmId: string;
  readonly state: HsmState | undefined;
  /** The HSM's public key (SPKI, DER). */
  readonly identity: Buffer;
}

/**
 * Returns the public key to approve. Throws a Failure unless the HSM is new and waiting to join. An HSM that
 * already has files stores its private key in them, and a hostile server may have the unlock code of those
 * files.
 */
export function requireJoining({ hsmId, state, identity }: Candidate): Buffer {
  if (state === 'joining') return identity;
  throw new Failure(
    `${hsmId} is ${state ?? 'in an unknown state'}, and not waiting to join: nothing was approved.`,
  );
}

/** Describes the HSM at the address. Rejects with a Failure unless it has the expected id. */
export async function findCandidate({ address, identity: told }: Target, hsmId: string): Promise<Candidate> {
  const where = addressText(address);
  try {
    const identity = await fetchUnverifiedIdentity(address);
    const shown = identityFingerprint(identity);
    if (told !== undefined && told !== shown)
      throw new Failure(`The HSM at ${where} is not the server’s ${hsmId}: nothing was approved.`);
    const connection = await HsmConnection.connect({ address, trust: { identity: shown } });
    const info = await connection.call('info', {}).finally(() => connection.close());
    if (info.hsmId === hsmId) return { hsmId, state: hsmStates[info.state], identity };
    throw new Failure(`The HSM at ${where} is ${info.hsmId}, not ${hsmId}: nothing was approved.`);
  } catch (error) {
    throw adviseOnError(error, where);
  }
}

async function findMember({ hsm: _, ...options }: Options, hsmId: string): Promise<Target> {
  if (options.clusterId === undefined)
    throw new Failure(`Specify the address of ${hsmId}: --joining HOST:PORT, or --cluster-id.`, EXIT_USAGE);
  const found = (await targetsOf(options)).find((target) => target.hsmId === hsmId);
  if (found === undefined) throw new Failure(`The cluster ${options.clusterId} has no HSM ${hsmId}.`);
  return found;
}

/**
 * Compares the HSM's identity (the fingerprint of its public key) with the fingerprint that the user
 * supplies. An approved HSM receives all keys, and a hostile server could substitute its own HSM. So the
 * command never displays the fingerprint for the user to copy.
 */
async function confirmIdentity({ identity }: Options, hsmId: string, shown: string): Promise<void> {
  if (identity === undefined) printNotice(`If you approve ${hsmId}, it gets every key of the cluster.`);
  if ((identity ?? (await askForIdentity())) !== shown)
    throw new Failure(`The HSM that answers as ${hsmId} has another identity: nothing was approved.`);
}
