/**
 * The operator's AddExportReceipt operation. An HSM signs a receipt when it exports a key. The operation
 * verifies such a receipt and stores it, so that a later import of the key into KMS can be traced to the HSM.
 */

import { accountId, isoTime, structure, text, type ValueOf } from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import { type AccountId, assertDefined, parseAccountId, rootArn } from '@lockholm/base/ids';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { decodeReceipt, type ExportStatement, readFamilyReceipt } from '@lockholm/keys/hsm/protocol/receipts';
import { type ExportReceipt, recordExportReceipt } from '@lockholm/kms';
import { getAccount } from '@lockholm/platform/auth/accounts';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { noSuchAccount } from '@lockholm/platform/service/operator/not-found';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { firstKeyOf } from '../lifecycle/certificates.ts';
import type { ClusterRecord } from '../model/cluster.ts';
import type { Clusters } from '../model/cluster-lookup.ts';

export type AddedReceipt = ValueOf<typeof output>;
export interface ReceiptParts {
  readonly rows: Rows;
  readonly clusters: Pick<Clusters, 'everywhere'>;
}

/** The maximum size in bytes. The largest receipt contains two certificates and a signed statement. */
const MAX_RECEIPT = 64 * 1024;

const output = structure({
  AccountId: accountId,
  ClusterId: text,
  HsmId: text,
  User: text,
  Time: text,
  /** The identifier that all copies of the key's material share. */
  Lineage: text,
  Mechanism: text,
  /** SHA-256 of the wrapped key, hexadecimal. */
  Wrapped: text,
  /** SHA-256 of the public key (SPKI, DER), hexadecimal. */
  WrappingKey: text,
});

/**
 * Records that an HSM of this server exported a key, so that a later import of the same bytes can be traced
 * to that HSM. A receipt proves no more than what the HSM signed.
 */
export const addExportReceipt = ({ rows, clusters }: ReceiptParts) =>
  operatorOperation({
    name: 'AddExportReceipt',
    input: structure(
      {
        /** The receipt exactly as the HSM signed it. */
        Receipt: { type: 'blob', min: 1, max: MAX_RECEIPT },
        /** The account that may import the key. Default: the cluster's account. */
        AccountId: accountId,
      },
      ['AccountId'],
    ),
    output,
    readOnly: false,
    audit: ['AccountId'],
    async run(input, call) {
      const { statement, cluster } = await verifyReceipt(input.Receipt, clusters);
      const wrappingKey = requireImportable(statement);
      const account = await accountOf(input.AccountId, cluster, rows);
      const added: AddedReceipt = {
        AccountId: account,
        ClusterId: statement.clusterId,
        HsmId: statement.hsmId,
        User: statement.user,
        Time: isoTime(statement.time),
        Lineage: statement.lineage,
        Mechanism: statement.mechanism,
        Wrapped: statement.wrapped,
        WrappingKey: wrappingKey,
      };
      call.record.resources.push(rootArn(account));
      call.record.responseElements = {
        accountId: account,
        clusterId: statement.clusterId,
        lineage: statement.lineage,
        wrappedKeyMaterialSha256: statement.wrapped,
        wrappingKeySha256: wrappingKey,
      };
      const receipt = receiptOf(statement, wrappingKey, input.Receipt);
      await call.commit(
        await recordExportReceipt(rows, account, statement.wrapped, receipt, cluster.account),
      );
      return added;
    },
  });

const invalid = (message: string): ServiceError => new ServiceError('InvalidReceiptException', message);

interface VerifiedReceipt {
  readonly statement: ExportStatement;
  readonly cluster: ClusterRecord;
}

/**
 * Checks that an HSM of a cluster of this server signed the receipt. A certificate of the customer's CA is
 * not enough, because the CA can certify keys that are not in the HSMs.
 */
async function verifyReceipt(
  encoded: Uint8Array,
  clusters: ReceiptParts['clusters'],
): Promise<VerifiedReceipt> {
  try {
    const cluster = await clusterOf(encoded, clusters);
    const initialization = certificatesOf(cluster);
    const statement = readFamilyReceipt(encoded, firstKeyOf(initialization), initialization.activationKey);
    if (statement.type !== 'export')
      throw invalid(
        `This receipt is of another kind (${statement.type}): only export receipts can be added.`,
      );
    return { statement, cluster };
  } catch (error) {
    throw error instanceof HsmError ? invalid(`The receipt is invalid: ${error.message}.`) : error;
  }
}

/** Finds the cluster that the still unverified receipt names. Deleted clusters are found too. */
async function clusterOf(encoded: Uint8Array, clusters: ReceiptParts['clusters']): Promise<ClusterRecord> {
  const claimed = claimedCluster(decodeReceipt(encoded).statement);
  for await (const { value } of clusters.everywhere()) if (value.id === claimed) return value;
  throw invalid('The receipt is from a cluster that this server does not have.');
}

function claimedCluster(statement: string): unknown {
  try {
    return (JSON.parse(statement) as { readonly clusterId?: unknown } | null)?.clusterId;
  } catch {
    return undefined;
  }
}

function certificatesOf({ id, initialization }: ClusterRecord) {
  if (initialization !== undefined) return initialization;
  throw invalid(`The cluster ${id} was never initialized: it has signed nothing.`);
}

/**
 * Returns the hash of the wrapping key. Throws unless the key was generated in the HSMs and wrapped under a
 * public key.
 */
function requireImportable({ origin, wrappingKey, mechanism }: ExportStatement): string {
  if (origin !== 'generated')
    throw invalid(
      `The key was ${origin}: it may have been outside the HSMs before, so who has it is not known, ` +
        'and an import of it counts as from outside without a receipt.',
    );
  if (wrappingKey === undefined)
    throw invalid(`The key was wrapped with ${mechanism} under a key of the HSMs, so it cannot be imported.`);
  return wrappingKey;
}

async function accountOf(
  AccountId: string | undefined,
  cluster: ClusterRecord,
  rows: Rows,
): Promise<AccountId> {
  if (AccountId === undefined) return cluster.account;
  const account = assertDefined(parseAccountId(AccountId), 'account id');
  if ((await getAccount(rows, account)) === undefined) throw noSuchAccount(AccountId);
  return account;
}

const receiptOf = (
  { clusterId, hsmId, lineage, time, handle }: ExportStatement,
  publicKeyHash: string,
  signed: Uint8Array,
): ExportReceipt => ({
  publicKeyHash,
  holders: [{ place: `hsm:${clusterId}`, under: 'hsm-key' }],
  signed: Buffer.from(signed).toString('base64'),
  from: { clusterId, hsmId, lineage, time, handle },
});
