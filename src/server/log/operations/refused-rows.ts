/** Lists and accepts the rows that contradict the journal: docs/operate/refused-rows.md. */
import { hash } from 'node:crypto';
import { count, flag, isoTime, listOf, oneOf, structure, text } from '../../../base/aws/operator-shapes.ts';
import { ServiceError } from '../../../base/errors.ts';
import type { PipelineCall } from '../../platform/api/call.ts';
import {
  type FreshRows,
  type RefusedRow,
  RefusedRowError,
} from '../../platform/audit/fresh-rows/fresh-rows.ts';
import { keyOf } from '../../platform/audit/fresh-rows/state-map.ts';
import { accessKeyTable } from '../../platform/auth/access-keys.ts';
import { accountTable } from '../../platform/auth/accounts.ts';
import { nameTable } from '../../platform/auth/directory/directory.ts';
import { iamTable } from '../../platform/auth/directory/entity.ts';
import { retryConflicts } from '../../platform/database/conflict.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { scanAll } from '../../platform/database/scan-all.ts';
import { joinChanges, settingTable } from '../../platform/database/table.ts';
import { schedule } from '../../platform/jobs/job-record.ts';
import { copyEventTo } from '../../platform/service/custodians/copy-event.ts';
import { recipientTable } from '../../platform/service/custodians/recipients.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import { services } from '../../services/index.ts';
import { bucketsByAccount, bucketTable } from '../../services/s3/index.ts';
import { INDEX_JOB } from '../rebuild-indexes.ts';

const acceptedTable = settingTable.as<{ readonly time: number }>();
const ACCEPTED_ROW = 'rows-accepted';
const ACCEPT_ROWS = 'AcceptRows';
/** An acceptance may need cosignatures, and so a new log first. */
const ALLOWED_WHILE_HELD = [ACCEPT_ROWS, 'BeginNewLog'];
const MAX_LISTED = 1000;

const checked = structure({
  Count: count,
  /** The first 1,000. */
  Rows: listOf(structure({ Table: text, Id: text, Kind: oneOf('old', 'missing', 'revived') })),
  /** Whether the states of some rows are lost, so that not all such rows can be listed. */
  Incomplete: flag,
  /** Whether the server serves only its operator until it is restarted. */
  Held: flag,
  /** Identifies exactly these rows, in the states in which they were found. */
  Digest: text,
});

async function findRefused(freshRows: FreshRows) {
  await freshRows.holdIfIncomplete();
  const refused = await freshRows.compare();
  const { isIncomplete } = freshRows.log;
  const digest = hash('sha256', JSON.stringify([isIncomplete, refused]), 'hex').slice(0, 32);
  return { refused, isIncomplete, digest };
}

async function requireSame(freshRows: FreshRows, digest: string) {
  const found = await findRefused(freshRows);
  if (found.digest === digest && (found.isIncomplete || found.refused.length > 0)) return found;
  throw new ServiceError(
    'RowsChangedException',
    'These are not the rows that are refused now. List them again with: lockholm admin rows check',
  );
}

export const refusedRowOperations = (freshRows: FreshRows, rows: Rows) => [
  operatorOperation({
    name: 'CheckRows',
    input: structure({}),
    output: checked,
    readOnly: true,
    audit: [],
    async run() {
      const { refused, isIncomplete, digest } = await findRefused(freshRows);
      return {
        Count: refused.length,
        Rows: refused
          .slice(0, MAX_LISTED)
          .map(({ table, id, kind }) => ({ Table: table, Id: id, Kind: kind })),
        Incomplete: isIncomplete,
        Held: freshRows.mode === 'held',
        Digest: digest,
      };
    },
  }),
  operatorOperation({
    name: ACCEPT_ROWS,
    input: structure({ Digest: { type: 'string', max: 64 } }),
    output: structure({ Count: count }),
    readOnly: false,
    approval: {
      // Every tenant gets these sentences, so they name no row.
      async describe({ Digest }) {
        const { refused, isIncomplete } = await requireSame(freshRows, Digest);
        const effects = [
          `Accept the rows that contradict the journal: ${refused.length}, which "lockholm admin rows check" lists under the digest ${Digest}.`,
          ...(isIncomplete
            ? ['Accept that an unknown number of other rows may have been removed or put back.']
            : []),
          'Access that was revoked may work again.',
        ];
        return { effects, accounts: 'all', boundTo: [] };
      },
    },
    audit: ['Digest'],
    async run({ Digest }, call) {
      const { refused, isIncomplete } = await requireSame(freshRows, Digest);
      await copyEventTo('all', call, rows);
      // The record of an earlier acceptance cannot be read or replaced while it is refused itself.
      const isRecordRefused = refused.some(
        ({ table, id }) => table === acceptedTable.name && id === ACCEPTED_ROW,
      );
      const record = async () =>
        acceptedTable.upsert(ACCEPTED_ROW, await rows.get(acceptedTable, ACCEPTED_ROW), { time: call.time });
      const rebuild = schedule({ id: 'all', kind: INDEX_JOB, due: call.time, payload: {} });
      await call.commit(joinChanges(rebuild, isRecordRefused ? {} : await record()));
      await freshRows.accept(refused);
      if (isRecordRefused) await retryConflicts(async () => rows.commit(await record()));
      if (isIncomplete) freshRows.log.isIncomplete = false;
      await retryConflicts(freshRows.log.save);
      return { Count: refused.length };
    },
  }),
];

interface HeldCall {
  readonly caller: Pick<PipelineCall['caller'], 'type'>;
  readonly bound: { readonly operation: Pick<PipelineCall['bound']['operation'], 'name' | 'readOnly'> };
}

/**
 * A server that started on refused rows may have them in memory, so it only lets the operator read and
 * accept.
 */
export function requireAllowedWhileHeld({ caller, bound: { operation } }: HeldCall): void {
  if (caller.type === 'Operator' && (operation.readOnly || ALLOWED_WHILE_HELD.includes(operation.name)))
    return;
  throw new RefusedRowError('the server is held by refused rows: run lockholm admin rows check');
}

/** Orders name accounts too, but their notice may be delayed. So tenants learn of these tables only. */
const TENANT_TABLES = new Set(
  [
    accountTable,
    accessKeyTable,
    iamTable,
    nameTable,
    recipientTable,
    ...services.flatMap(({ tables }) => tables),
  ].map(({ name }) => name),
);

/** Whether this node has found rows of an account that contradict the journal. */
export async function hasRefusedRows(
  freshRows: Pick<FreshRows, 'refused'>,
  rows: Rows,
  account: string,
): Promise<boolean> {
  const refused = [...freshRows.refused.values()].filter(({ table }) => TENANT_TABLES.has(table));
  const isOwn = ({ table, id, owner }: RefusedRow) =>
    (owner ?? (table === bucketTable.name ? '' : id.split('/', 1)[0])) === account;
  if (refused.length === 0 || refused.some(isOwn)) return refused.length > 0;
  // Only an index shows whose a removed bucket or IAM entity was.
  const isRefused = (table: string, id: string) => freshRows.refused.has(keyOf({ table, id }));
  for await (const { id } of scanAll(rows, bucketsByAccount, `${account}/`))
    if (isRefused(bucketTable.name, id.slice(account.length + 1))) return true;
  for await (const { value } of scanAll(rows, nameTable, `${account}/`))
    if (isRefused(iamTable.name, value.id ?? '')) return true;
  return false;
}

/** Returns warnings for custody reports. Tenants read them too, so they name no row. */
export async function rowWarnings(freshRows: FreshRows, rows: Rows): Promise<readonly string[]> {
  const accepted = await rows.get(acceptedTable, ACCEPTED_ROW);
  const warnings = [];
  if (freshRows.refused.size > 0 || freshRows.mode === 'held')
    warnings.push(
      'Rows of the database contradict the audit log: they were put back or removed from outside the server.',
    );
  if (accepted !== undefined)
    warnings.push(
      `Rows that contradicted the audit log were accepted, last at ${isoTime(accepted.value.time)}. This report may omit what they recorded.`,
    );
  return warnings;
}
