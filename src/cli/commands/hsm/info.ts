/**
 * `lockholm hsm info`: shows the state, unlock mode and identity of each selected HSM, including HSMs that
 * cannot be authenticated.
 */

import { addressText } from '@lockholm/base/net/address';
import { HsmConnection } from '@lockholm/keys/hsm/client';
import { expiryOf, identityFingerprint } from '@lockholm/keys/hsm/protocol/chain';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { hsmStates, modes } from '@lockholm/keys/hsm/protocol/values';
import type { Command } from 'commander';
import { type Answer, setAnswerAction } from '../../hsm-client/answer.ts';
import { expiryText, expiryWarning } from '../../hsm-client/certificate-expiry.ts';
import { connectToHsm } from '../../hsm-client/connect.ts';
import {
  addHsmOptions,
  readAnchor,
  type Selection,
  type Target,
  targetsOf,
} from '../../hsm-client/selection.ts';
import { fetchUnverifiedIdentity } from '../../hsm-client/unverified-identity.ts';
import { Failure } from '../../terminal/failure.ts';
import { print, printFacts } from '../../terminal/output.ts';

export function registerInfo(hsm: Command): void {
  const command = hsm
    .command('info')
    .summary('Show the state, mode and identity of each HSM')
    .description(
      'Show the state, mode and identity of each HSM. The output also shows whether each HSM proved that it belongs to the cluster.',
    );
  setAnswerAction(addHsmOptions(command), (selection) => info(selection));
}

/** The information that the command has collected about one HSM. */
interface Found {
  readonly hsmId: string;
  readonly clusterId: string;
  readonly address: string;
  readonly state: string;
  readonly mode: string;
  /** The SHA-256 of the HSM's public key, in hexadecimal. */
  readonly identity: string;
  /** The fingerprint of the key that issued the HSM's certificate. Absent unless that was verified. */
  readonly clusterKey?: string | undefined;
  /**
   * When the certificate of the cluster or of its CA expires, in ms since the epoch. It is absent if the HSM
   * presented no certificate.
   */
  readonly expires?: number | undefined;
  /** Whether the HSM was authenticated with the certificate of the cluster's CA (the trust anchor). */
  readonly proven: boolean;
  readonly reason: string;
}

async function info(selection: Selection): Promise<Answer> {
  const hsms: Found[] = [];
  for (const target of await targetsOf(selection)) hsms.push(await readHsmInfo(target, selection));
  if (hsms.every(({ state }) => state === UNREACHABLE))
    throw new Failure(hsms.map(({ address, reason }) => `${address}: ${reason}`).join('\n'));
  return { data: { hsms: hsms.map(dataOf) }, text: () => showAll(hsms) };
}

const UNREACHABLE = 'unreachable';

const dataOf = ({ hsmId, clusterId, clusterKey, expires, ...rest }: Found) => ({
  'hsm-id': hsmId,
  'cluster-id': clusterId,
  'cluster-key': clusterKey,
  'certificate-expires': expires === undefined ? undefined : new Date(expires).toISOString(),
  ...rest,
});

function showAll(hsms: readonly Found[]): void {
  for (const [i, hsm] of hsms.entries()) {
    if (i > 0) print('');
    printFacts(
      [
        ['HSM', hsm.hsmId],
        ['cluster', hsm.clusterId],
        ['address', hsm.address],
        ['state', hsm.state],
        ['mode', hsm.mode],
        ['identity', hsm.identity],
        ['cluster key', hsm.clusterKey ?? ''],
        ['expires', hsm.expires === undefined ? '' : expiryText(hsm.expires)],
        ['proven', hsm.proven ? 'yes, by the trust anchor' : 'NO: these details could be forged'],
        ['reason', hsm.reason],
        ['WARNING', expiryWarning(hsm.expires ?? Infinity, hsm.clusterId) ?? ''],
      ].filter(([, value]) => value !== '') as [string, string][],
    );
  }
}

async function readHsmInfo(target: Target, selection: Selection): Promise<Found> {
  const address = addressText(target.address);
  try {
    const { connection } = await connectToHsm(target, selection, true);
    return await describeHsm(connection, address, selection, true);
  } catch (error) {
    const why = error instanceof Failure ? error.cause : error;
    if (!(why instanceof HsmError)) throw error;
    return why.code === 'untrusted' ? unproven(target, selection, why) : unreachable(address, why);
  }
}

const unreachable = (address: string, { message: reason }: HsmError): Found => ({
  hsmId: '',
  clusterId: '',
  address,
  state: UNREACHABLE,
  mode: '',
  identity: '',
  proven: false,
  reason,
});

/**
 * Describes a peer that failed authentication: an HSM that is waiting to join or has expired, or an impostor.
 */
async function unproven({ address }: Target, selection: Selection, why: HsmError): Promise<Found> {
  const where = addressText(address);
  try {
    // Verify an expired HSM's certificate chain anyway, because a renewal needs the cluster key from that
    // chain. Only the harmless call `info` is sent on this connection.
    const trust =
      why.detail?.kind === 'expired'
        ? { anchor: await readAnchor(selection.trustAnchor), allowLocked: true, allowExpired: true }
        : { identity: identityFingerprint(await fetchUnverifiedIdentity(address)) };
    const found = await describeHsm(await HsmConnection.connect({ address, trust }), where, selection, false);
    return { ...found, reason: found.reason || why.message };
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
    // The address does not belong to an HSM.
    return unreachable(where, why);
  }
}

async function describeHsm(
  connection: HsmConnection,
  address: string,
  { trustAnchor }: Selection,
  proven: boolean,
): Promise<Found> {
  try {
    const { hsmId, clusterId, state, mode, identity, reason } = await connection.call('info', {});
    const { clusterCertificate: certificate } = connection.peer;
    return {
      hsmId,
      clusterId,
      address,
      state: hsmStates[state] ?? 'not known',
      mode: modes[mode] ?? 'not known',
      identity: identityFingerprint(identity),
      clusterKey: connection.peer.clusterKeys[0],
      expires:
        certificate === ''
          ? undefined
          : expiryOf({ certificate, trustAnchor: await readAnchor(trustAnchor) }),
      proven,
      reason,
    };
  } finally {
    connection.close();
  }
}
