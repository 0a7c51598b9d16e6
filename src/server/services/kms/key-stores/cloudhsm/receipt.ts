/**
 * Verifies receipts, the statements with which a key store's HSMs confirm that they have deleted a key or
 * discarded a password. A receipt must chain to the key in its own cluster's certificate, because the
 * customer's CA may have signed other clusters too.
 */
import type { HsmPeer } from '../../../../../keys/hsm/client/index.ts';
import { untrusted } from '../../../../../keys/hsm/protocol/chain.ts';
import { readFamilyReceipt, type Statement } from '../../../../../keys/hsm/protocol/receipts.ts';

/** Verifies a receipt from an HSM that `connectToHsm` has authenticated. Throws HsmError `untrusted`. */
export function readStoreReceipt(receipt: Uint8Array, { clusterId, clusterKeys }: HsmPeer): Statement {
  const statement = readFamilyReceipt(receipt, clusterKeys.at(-1) ?? '');
  if (statement.clusterId !== clusterId)
    throw untrusted(`the receipt is from cluster ${statement.clusterId}`);
  return statement;
}
