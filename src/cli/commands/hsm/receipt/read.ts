/** Verifies and parses the receipts that an HSM signs when it exports or deletes a key. */

import type { HsmPeer } from '@lockholm/keys/hsm/client';
import { keyFingerprintOf, parseCertificate } from '@lockholm/keys/hsm/protocol/chain';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import {
  type ExportStatement,
  readFamilyReceipt,
  readReceipt,
  type Statement,
} from '@lockholm/keys/hsm/protocol/receipts';
import { Failure } from '../../../terminal/failure.ts';

/**
 * Verifies a receipt against the CA certificate `anchor`, and returns its content. If `cluster` (PEM) is
 * given, only that cluster certificate and its renewals are accepted. Throws a Failure.
 */
export function readVerifiedReceipt(
  receipt: Buffer,
  anchor: string,
  cluster?: string,
  clusterKey?: string,
): Statement {
  try {
    const pinned = cluster === undefined ? undefined : keyFingerprintOf(parseCertificate(cluster));
    return readReceipt(receipt, parseCertificate(anchor), pinned, clusterKey);
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
    throw new Failure(
      `The receipt is invalid: ${error.message}. Check --trust-anchor, and that the file is unmodified.`,
      undefined,
      error,
    );
  }
}

/**
 * Verifies an export receipt, and returns its content. It trusts the oldest cluster key (the key that
 * certifies the HSMs) of the authenticated HSM rather than the CA, so that receipts from before a change of
 * CA remain valid. Throws HsmError or a Failure.
 */
export function readExport(receipt: Buffer, { clusterKeys }: HsmPeer): ExportStatement {
  const statement = readFamilyReceipt(receipt, clusterKeys.at(-1) ?? '');
  if (statement.type === 'export') return statement;
  throw new Failure(`This is a receipt of another kind: ${statement.type}.`);
}
