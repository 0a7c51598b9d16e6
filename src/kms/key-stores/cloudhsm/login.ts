/**
 * Logs in to one HSM as `kmsuser`, the user of a CloudHSM key store, after the HSM has proved that it is
 * unlocked and belongs to the store's cluster.
 */
import { RENEW_COMMAND } from '@lockholm/base/text/hsm-commands';
import { HsmConnection } from '@lockholm/keys/hsm/client';
import { certificateFingerprint, NOT_VALID_NOW, parseCertificate } from '@lockholm/keys/hsm/protocol/chain';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { userRoles } from '@lockholm/keys/hsm/protocol/values';
import { type KeyStoreRecord, KMS_USER } from '../../model/cloudhsm-key-store.ts';
import type { HsmMember } from '../../model/hsm-clusters.ts';

/** The fields of a key store against which an HSM's identity is checked. */
export type Trusted = Pick<KeyStoreRecord, 'clusterId' | 'clusterCertificate' | 'trustAnchor'>;

export interface Login {
  readonly hsmId: string;
  readonly connection: HsmConnection;
  /**
   * Identifies the HSM session. The HSM numbers the uses of a key for the audit log, starting at 1 in each
   * session.
   */
  readonly session: string;
}

/** The deadline for a handshake and for each call. After it, another HSM is tried. */
const DEADLINE_MS = 4_000;

/**
 * Connects to an HSM and verifies its identity. Rejects with HsmError `unavailable` or `untrusted`, or
 * `state` if the HSM is locked or its certificate has expired.
 */
export async function connectToHsm(
  { address, clusterKey, certification, refusal }: HsmMember,
  { clusterId, clusterCertificate, trustAnchor }: Trusted,
  closed?: () => void,
): Promise<HsmConnection> {
  if (refusal !== undefined) throw new HsmError('unavailable', refusal);
  const trust = {
    anchor: certification?.trustAnchor ?? trustAnchor,
    clusterCertificate: certification
      ? certificateFingerprint(parseCertificate(certification.certificate))
      : clusterCertificate,
    clusterKey,
    clusterId,
    // Accept a locked or expired HSM here, to distinguish it from an HSM of another cluster. Nothing is sent
    // to it.
    allowLocked: true,
    allowExpired: true,
  };
  const connection = await HsmConnection.connect({
    address,
    trust,
    deadlineMs: DEADLINE_MS,
    ...(closed !== undefined && { closed }),
  });
  const { locked, isExpired } = connection.peer;
  if (!locked && !isExpired) return connection;
  connection.close();
  throw new HsmError(
    'state',
    locked ? 'the HSM is locked' : `${NOT_VALID_NOW}. To renew it: ${RENEW_COMMAND}`,
  );
}

/**
 * Logs in as `kmsuser`. With `alone`, fails if another client is logged in as that user. Rejects with
 * HsmError.
 */
export async function logIn(connection: HsmConnection, password: string, alone: boolean): Promise<Login> {
  const { role, session } = await connection.call('login', { user: KMS_USER, password, alone });
  if (userRoles[role] !== 'crypto-user')
    throw new HsmError(
      'user-not-found',
      `KMS logs in as ${KMS_USER}, which is not a crypto user of the cluster`,
    );
  const { hsmId } = connection.peer;
  return { hsmId, connection, session: `${hsmId}/${session}` };
}
