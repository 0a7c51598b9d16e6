/**
 * `lockholm key list`: lists the account's KMS keys, with their aliases and where their material is stored.
 */

import type { Command } from 'commander';
import * as kms from '../../../base/aws/shapes/kms.ts';
import { ApiClient } from '../../client/api-client.ts';
import type { Key } from '../../client/named-key.ts';
import { addTaskOptions, allPages, ignoreError } from '../../client/task.ts';
import { print, printJson, printTable } from '../../terminal/output.ts';
import { progressLine } from '../../terminal/progress.ts';
import { listStores } from '../key-store/store.ts';

type ListedKey = Key & { readonly Aliases: readonly string[] };

const ignoreDenial = ignoreError('AccessDeniedException');

export function registerList(key: Command): void {
  const command = key
    .command('list')
    .description('List the KMS keys in your account and Region, and where their material is stored');
  addTaskOptions(command).action(async (options) => {
    const api = await ApiClient.open(options);
    const keys = await listKeys(api);
    if (options.json) return printJson({ Keys: keys });
    if (keys.length === 0) return print(`There is no key in ${api.region}.`);
    const stores = (await listStores(api).catch(ignoreDenial)) ?? [];
    printTable(
      ['ALIAS', 'ID', 'STATE', 'SPEC', 'MATERIAL'],
      keys.map((each) => [
        each.Aliases.join(', ') || '-',
        each.KeyId,
        each.KeyState ?? 'not shown to you',
        each.KeySpec ?? '-',
        placeOf(each, stores),
      ]),
    );
  });
}

function placeOf(
  { Origin, CustomKeyStoreId: id }: Key,
  stores: readonly kms.CustomKeyStoresListEntry[],
): string {
  if (Origin === undefined) return '-';
  if (id === undefined) return Origin === 'EXTERNAL' ? 'KMS, imported' : 'KMS';
  return `key store ${stores.find((store) => store.CustomKeyStoreId === id)?.CustomKeyStoreName ?? id}`;
}

/**
 * Returns all keys with their aliases. For a key that the caller may not describe, it returns only the ID and
 * the aliases.
 */
async function listKeys(api: ApiClient): Promise<readonly ListedKey[]> {
  const entries = await allPages(async (Marker) => {
    const page = await api.call(kms, 'ListKeys', Marker ? { Marker } : {});
    return [page.Keys, page.NextMarker];
  });
  const aliases = await allPages(async (Marker) => {
    const page = await api.call(kms, 'ListAliases', Marker ? { Marker } : {});
    return [page.Aliases, page.NextMarker];
  });
  const byKey = Map.groupBy(aliases, ({ TargetKeyId }) => TargetKeyId);
  const keys: ListedKey[] = [];
  const line = progressLine();
  try {
    for (const { KeyId = '' } of entries) {
      line.show(`${keys.length} of ${entries.length} keys`);
      const found = await api
        .call(kms, 'DescribeKey', { KeyId })
        .catch(ignoreDenial)
        .catch(ignoreError('NotFoundException'));
      keys.push({
        KeyId,
        ...found?.KeyMetadata,
        Aliases: (byKey.get(KeyId) ?? []).flatMap(({ AliasName }) => AliasName ?? []),
      });
    }
  } finally {
    line.end();
  }
  return keys;
}
