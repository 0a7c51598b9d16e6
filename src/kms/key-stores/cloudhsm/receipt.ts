/**
 * Verifies receipts, the statements with which a key store's HSMs confirm that they have deleted a key or
 * discarded a password. A receipt must chain to the key in its own cluster's certificate, because the
 * customer's CA may have signed other clusters too.
 */
import type { HsmPeer } from '@lockholm/keys/hsm/client';
import { untrusted } from '@lockholm/keys/hsm/protocol/chain';
import { readFamilyReceipt, type Statement } from '@lockholm/keys/hsm/protocol/receipts';

/** Verifies a receipt from an HSM that `connectToHsm` has authenticated. Throws HsmError `untrusted`. */
export function readStoreReceipt(receipt: Uint8Array, { clusterId, clusterKeys }: HsmPeer): Statement {
  const statement = readFamilyReceipt(receipt, clusterKeys.at(-1) ?? '');
  if (statement.clusterId !== clusterId)
    throw untrusted(`the receipt is from cluster ${statement.clusterId}`);
  return statement;
}
