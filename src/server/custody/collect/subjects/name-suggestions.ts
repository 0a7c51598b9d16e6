/**
 * Suggests existing aliases, buckets and clusters if a question to the custody report uses a name that does
 * not exist.
 */

import { nearest } from '../../../../base/text/did-you-mean.ts';
import { joinWords } from '../../../../custody/party-names.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import { scanAll } from '../../../platform/database/scan-all.ts';
import { clusterTable } from '../../../services/cloudhsm/index.ts';
import { aliasTable } from '../../../services/kms/index.ts';
import { bucketTable } from '../../../services/s3/index.ts';

/** The most names that a suggestion lists. */
const SHOWN = 5;

/** Returns text to append to an error: ` Did you mean alias/payroll?`, or a few of the existing names. */
export async function suggestNames(rows: Rows, text: string): Promise<string> {
  const names: string[] = [];
  for await (const { value } of scanAll(rows, aliasTable, '')) names.push(value.name);
  for await (const { id } of scanAll(rows, bucketTable, '')) names.push(id);
  for await (const { value } of scanAll(rows, clusterTable, '')) names.push(value.id);
  // Also match without the prefix, so that `payrol` suggests `alias/payroll`.
  const near = [...nearest(text, names, SHOWN), ...nearest(`alias/${text}`, names, SHOWN)];
  const [best] = near;
  if (best !== undefined) return ` Did you mean ${joinWords([...new Set(near)], 'or')}?`;
  if (names.length === 0) return '';
  const more = names.length > SHOWN ? `, and ${names.length - SHOWN} more` : '';
  return ` There ${names.length === 1 ? 'is' : 'are'} ${names.slice(0, SHOWN).join(', ')}${more}.`;
}
