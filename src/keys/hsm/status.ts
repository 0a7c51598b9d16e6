/** The status that an HSM reports to its host. */

import type { KeyObject } from 'node:crypto';
import { digestFallback } from '../algorithms/digests.ts';
import { spkiOfKey } from './certificates.ts';
import { quorumStatusOf } from './files/administrators.ts';
import type { Superblock } from './files/superblock.ts';
import type { ExportReceipts } from './keys/export-receipts.ts';
import { mayBeKnownOutside } from './keys/keys.ts';
import type { HsmParts } from './lifecycle.ts';
import type { Hsm } from './operations/operation.ts';
import type { HostReply } from './protocol/host-messages.ts';
import { type HsmState, hsmStates } from './protocol/values.ts';

const NO_TAG = Buffer.alloc(16);

interface MachineStatus {
  readonly state: HsmState;
  readonly reason: string;
  readonly mode: number;
  readonly identity: KeyObject;
  readonly exports: ExportReceipts;
}
interface StatusSources {
  readonly open: Hsm | undefined;
  readonly deviceProblem: string;
  /** The unencrypted header of the HSM's files. */
  readonly facts: Superblock | undefined;
  readonly parts: HsmParts | undefined;
}

/**
 * Returns the `exports` count of the status. Whenever this count changes, the server reads the signed
 * receipts of key exports again.
 */
const exportsCount = ({ hsm: { vault }, receipts }: Hsm): number =>
  vault.count('export') +
  vault.removed('export').length +
  receipts.removable().size +
  [...vault.entries('key')].filter(([, key]) => mayBeKnownOutside(key)).length;

/**
 * Builds the reply to `describe`. Fields that depend on the HSM's encrypted files are empty or zero while no
 * keys are in memory.
 */
export function describe(
  { state, reason, mode, identity, exports }: MachineStatus,
  { open, deviceProblem, facts, parts }: StatusSources,
): HostReply<'describe'> {
  const hsm = open?.hsm;
  const quorum = hsm === undefined ? facts?.quorum : quorumStatusOf(hsm.vault);
  return {
    state: hsmStates.indexOf(state),
    mode,
    reason,
    csr: hsm?.cluster.csr ?? '',
    clusterCertificate: facts?.clusterCertificate ?? '',
    trustAnchor: facts?.trustAnchor ?? '',
    certificate: hsm?.identity.certificate ?? facts?.lockedCertificate ?? '',
    identity: spkiOfKey(identity),
    mark: { records: facts?.log.records ?? 0, tag: facts?.log.tag ?? NO_TAG },
    changes: hsm?.vault.sequence(hsm.parts.ids.hsmId) ?? 0,
    members: hsm?.members ?? [],
    online: parts?.peers.live ?? [],
    users: hsm?.vault.count('user') ?? 0,
    keys: hsm?.vault.count('key') ?? 0,
    exports: open === undefined ? exports.kept : exportsCount(open),
    activated: (hsm?.cluster.unlockKey.length ?? 0) > 0,
    deviceProblem,
    audit: parts?.audit.head ?? { sequence: 0, hash: '' },
    quorum: quorum?.size === 1 ? undefined : quorum,
    digestFallback: digestFallback(),
  };
}
