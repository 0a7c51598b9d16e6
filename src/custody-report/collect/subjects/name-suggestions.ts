/**
 * Suggests existing aliases, buckets and clusters if a question to the custody report uses a name that does
 * not exist.
 */

import { nearest } from '@lockholm/base/text/did-you-mean';
import { clusterTable } from '@lockholm/cloudhsm';
import { joinWords } from '@lockholm/custody-rules/party-names';
import { aliasTable } from '@lockholm/kms';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { bucketTable } from '@lockholm/s3';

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
