/** The operator operation FindUnencryptedVolumes, for `lockholm doctor`. */

import { listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { type AccountRegion, assertDefined, parseAccountId, parseRegion } from '@lockholm/base/ids';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { Table } from '@lockholm/platform/database/table';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { findDefaults } from '../model/defaults.ts';
import { defaultsTable, type ImageRecord, snapshotTable, volumeTable } from '../model/rows.ts';

const scopes = listOf(structure({ AccountId: text, Region: text }));
const output = structure({ DefaultOff: scopes, WithVolumes: scopes, WithSnapshots: scopes });

/** Returns `<account>/<region>/` for a row id. */
const prefixOf = (id: string): string => id.slice(0, id.lastIndexOf('/') + 1);

function scopeOf(prefix: string): AccountRegion {
  const [account = '', region = ''] = prefix.split('/');
  return {
    account: assertDefined(parseAccountId(account), 'account id'),
    region: assertDefined(parseRegion(region), 'Region'),
  };
}

const describe = (prefixes: Iterable<string>) =>
  Array.from(prefixes, scopeOf).map(({ account, region }) => ({ AccountId: account, Region: region }));

async function withUnencrypted(rows: Rows, table: Table<ImageRecord>): Promise<ReadonlySet<string>> {
  const prefixes = new Set<string>();
  for await (const { id, value } of scanAll(rows, table, ''))
    if (value.dataKey === undefined) prefixes.add(prefixOf(id));
  return prefixes;
}

/**
 * Lists the accounts and Regions in which encryption by default is off, and those that have unencrypted
 * volumes or snapshots. It fails at a damaged row, which could be one of them.
 */
export const findUnencryptedVolumes = ({ rows }: { readonly rows: Rows }) =>
  operatorOperation({
    name: 'FindUnencryptedVolumes',
    input: structure({}),
    output,
    readOnly: true,
    audit: [],
    async run() {
      const volumes = await withUnencrypted(rows, volumeTable.as());
      const snapshots = await withUnencrypted(rows, snapshotTable.as());
      const stored = await Array.fromAsync(scanAll(rows, defaultsTable, ''), ({ id }) => id);
      const off: string[] = [];
      for (const prefix of new Set([...stored, ...volumes, ...snapshots]))
        if (!(await findDefaults(rows, scopeOf(prefix))).defaults.isEnabled) off.push(prefix);
      return {
        DefaultOff: describe(off),
        WithVolumes: describe(volumes),
        WithSnapshots: describe(snapshots),
      };
    },
  });
