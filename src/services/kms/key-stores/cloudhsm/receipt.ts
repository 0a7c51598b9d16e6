/**
 * Verifies receipts of the HSMs of a key store. They must chain to the certificate of its cluster, because the
 * customer's CA may have signed others.
 */
import { parseCertificate, untrusted } from '../../../../hsm/protocol/chain.ts';
import { readReceipt, type Statement } from '../../../../hsm/protocol/receipts.ts';
import type { Trusted } from './login.ts';

/** Verifies a receipt and returns its statement. Throws HsmError `untrusted`. */
export function readStoreReceipt(
  receipt: Uint8Array,
  { clusterId, clusterCertificate, trustAnchor }: Trusted,
): Statement {
  const statement = readReceipt(receipt, parseCertificate(trustAnchor), clusterCertificate);
  if (statement.clusterId !== clusterId)
    throw untrusted(`the receipt is from cluster ${statement.clusterId}`);
  return statement;
}
