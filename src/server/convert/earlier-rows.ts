/**
 * Finds rows in the forms that preceded commit 3af76ff0: docs/internals/decisions/compatibility.md.
 *
 * That commit raised the schema number of any store, but did not rewrite its rows, and did not record that it had
 * upgraded. So the number does not show whether such rows remain, and they must be searched for. The search reads whole
 * tables, so a store that has passed it, or that this version has begun, gets a mark and is not searched again.
 *
 * The rows are read without their MACs, because the seal is not open yet. They decide only whether to refuse. A writer of
 * the database can therefore cause a refusal, so the refusal names the row, and commands that only read the log ignore it.
 */
import { EarlierFormError } from '../../base/earlier-form.ts';
import { FIRST_ACCOUNT } from '../../base/ids.ts';
import type { JsonObject } from '../../base/text/json.ts';
import { printable } from '../../base/text/printable.ts';
import type { Row, Store } from '../platform/database/contract.ts';
import type { Rows, RowsChange } from '../platform/database/rows-contract.ts';
import { scanPages } from '../platform/database/scan-all.ts';
import { settingTable } from '../platform/database/table.ts';

/**
 * Commit 3af76ff0 applies policies to root users only if this row exists, and writes it with the first account. It is
 * still written, so that going back to that commit exempts no root user.
 */
const MARK_ROW = 'policy-enforcement';
const markTable = settingTable.as<{ readonly since: number; readonly hasCurrentForms?: true }>();

const PAGE = 1000;

const lacks = (value: unknown, ...members: readonly string[]): boolean =>
  typeof value === 'object' && value !== null && members.some((member) => !(member in value));

/** A delete marker has no `generation`. */
const isEarlierObject = (row: JsonObject): boolean => 'generation' in row && lacks(row, 'gmac', 'earlier');

/** Each table's test returns true for a row in a form that commit 3af76ff0 never writes. */
const isEarlier: Readonly<Record<string, (row: JsonObject) => boolean>> = {
  bucket: (row) => lacks(row, 'hasDefaultEncryption'),
  object: isEarlierObject,
  'object-version': isEarlierObject,
  'upload-part': (row) => lacks(row, 'gmac'),
  volume: ({ attachment }) => lacks(attachment, 'slot'),
  key: ({ inStore, manager, policy }) =>
    lacks(inStore, 'heldSince') || (manager === 'AWS' && String(policy).includes('"auto-ebs-1"')),
  // The table also has the keys that left HSMs, which name their cluster.
  lineage: (row) => lacks('clusterId' in row ? row : (row.arrival as JsonObject | undefined)?.from, 'handle'),
  'export-receipt': ({ from }) => lacks(from, 'handle'),
  'hsm-backup': ({ content }) => lacks(content, 'hostOpens', 'changes'),
  backup: ({ holds }) => (holds as JsonObject | undefined)?.hsmBackups !== undefined,
  'journal-segment': ({ version }) => version === 1,
  declaration: (row) => lacks(row, 'event'),
};

type RowReader = Pick<Store, 'get' | 'scan'>;

/** Rejects with EarlierFormError if the store has a row in an earlier form. It writes nothing. */
export async function refuseEarlierRows(store: RowReader, what: string): Promise<void> {
  const row = await findEarlierRow(store);
  if (row !== undefined) throw new EarlierFormError(what, row);
}

/** Returns the table and the printable id of the first row that has an earlier form or is missing. */
export async function findEarlierRow(store: RowReader): Promise<string | undefined> {
  // Another node may be committing these two rows together, so the one whose absence counts is read last.
  const account = await store.get('account', FIRST_ACCOUNT);
  const mark = await store.get(markTable.name, MARK_ROW);
  // Policies never applied to the root users of such a store, and might now lock them out.
  if (mark === undefined) return account && `${markTable.name} ${MARK_ROW}`;
  if (contentOf(mark)?.hasCurrentForms === true) return undefined;
  if (lacks(contentOf(await store.get('row-states', 'root')), 'digest')) return 'row-states root';
  for (const [table, test] of Object.entries(isEarlier))
    for await (const row of scanPages((page) => store.scan(table, '', page), PAGE)) {
      const content = contentOf(row);
      if (content !== undefined && test(content)) return `${table} ${printable(row.id)}`;
    }
  return undefined;
}

/** Returns undefined for a damaged row, which its MAC refuses when it is used. */
function contentOf(row: Row | undefined): JsonObject | undefined {
  try {
    const content = row && JSON.parse(Buffer.from(row.content).toString());
    return content instanceof Object ? content : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the mark of a new store. It MUST be committed with the first account. */
export const newStoreMark = (now: number): RowsChange =>
  markTable.insert(MARK_ROW, { since: now, hasCurrentForms: true });

/** Marks a store that has passed `refuseEarlierRows`. Never rejects: without the mark, the next start searches again. */
export async function markSearched(rows: Rows): Promise<void> {
  const write = async () => {
    const mark = await rows.get(markTable, MARK_ROW);
    if (mark !== undefined && mark.value.hasCurrentForms !== true)
      await rows.commit(markTable.update(mark, { ...mark.value, hasCurrentForms: true }));
  };
  await write().catch(() => undefined);
}
