/** Finds the KMS key that an operator command names. */

import { ServiceError } from '@lockholm/base/errors';
import { accountRegionPrefix, aliasArn } from '@lockholm/base/ids';
import { scanConcerning } from '@lockholm/platform/database/scan-all';
import type { Kms } from '../dependencies.ts';
import { aliasTable } from '../model/aliases.ts';
import { arnOf, type KeyRecord, keyRowId, keyTable } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';

/**
 * Finds a key by id, ARN, alias or alias ARN. All accounts are searched, because the operator belongs to
 * none. Rejects with NotFoundException, or with ValidationException if the name is ambiguous.
 */
export async function findNamedKey(name: string, { rows }: Pick<Kms, 'rows'>): Promise<StoredKey> {
  // The database row ids of the keys that matching aliases point to.
  const targets = new Set<string>();
  // The scans fail on a damaged row only if its id could belong to this name.
  const mayBeNamed = (row: string) => targets.has(row) || row.endsWith(name.slice(name.lastIndexOf('/') + 1));
  if (name.includes('alias/'))
    for await (const { id, value } of scanConcerning(rows, aliasTable, '', mayBeNamed)) {
      const place = id.slice(0, -value.name.length);
      const [account, region] = place.split('/') as [KeyRecord['account'], KeyRecord['region']];
      if ([value.name, aliasArn({ account, region }, value.name)].includes(name))
        targets.add(place + value.target);
    }
  const found: KeyRecord[] = [];
  for await (const { value } of scanConcerning(rows, keyTable, '', mayBeNamed))
    if (value.id === name || arnOf(value) === name || targets.has(accountRegionPrefix(value) + value.id))
      found.push(value);
  const [key, ...more] = found;
  const stored = key && (await rows.get(keyTable, keyRowId(key, key.id)));
  if (stored === undefined) throw new ServiceError('NotFoundException', `There is no key ${name}.`);
  if (more.length > 0)
    throw new ServiceError(
      'ValidationException',
      `${name} names ${found.length} keys. Use the ARN of one: ${found.map(arnOf).join(', ')}`,
    );
  return stored;
}
