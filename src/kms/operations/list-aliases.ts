import type { AliasListEntry } from '@lockholm/base/aws/shapes/kms';
import { type AliasName, aliasArn, assertDefined, parseAliasName } from '@lockholm/base/ids';
import type { Kms, KmsCall } from '../dependencies.ts';
import type { AliasRecord } from '../model/aliases.ts';
import { predefinedAliases } from '../model/managed-services.ts';
import { custom } from '../operation.ts';
import { findKey, requireFound } from '../requests/find-key.ts';
import { listingIn, page } from './shared/paging.ts';

type Listed = Pick<AliasRecord, 'name'> & Partial<AliasRecord>;

const PREDEFINED: readonly AliasName[] = predefinedAliases.map((alias) =>
  assertDefined(parseAliasName(alias), 'alias name'),
);

/**
 * Lists aliases, sorted by name. Predefined aliases of AWS managed keys are listed without a target until
 * their keys exist. Source: KMS API reference, "ListAliases".
 */
export const listAliases = custom('ListAliases', {
  readOnly: true,
  audit: ['KeyId', 'Limit', 'Marker'],
  find: (input, call, kms) =>
    input.KeyId === undefined ? undefined : findKey(input.KeyId, 'id-or-arn', call, kms),
  targets: (found, call) => [
    { action: 'kms:ListAliases', resource: '*', account: found?.name.accountRegion.account ?? call.account },
  ],
  async run(input, call, found, kms) {
    const key = found && requireFound(found).value;
    const { items, ...rest } = await page<Listed>(
      key === undefined ? listingIn(call, 'aliases') : `aliases of ${key.id}`,
      input,
      { default: 50, max: 100 },
      async (after, limit) =>
        key === undefined
          ? listAll(call, after, limit, kms)
          : (await kms.aliases.listOfKey(call, key.id, after, limit)).map(({ value }) => value),
      ({ name }) => name,
    );
    return { Aliases: items.map((alias) => entry(call, alias)), AliasCount: items.length, ...rest };
  },
});

async function listAll(
  call: KmsCall,
  after: string | undefined,
  limit: number,
  kms: Kms,
): Promise<readonly Listed[]> {
  const made = (await kms.aliases.list(call, after, limit)).map(({ value }) => value);
  const names = new Set<string>(made.map(({ name }) => name));
  const rest = PREDEFINED.filter((name) => !names.has(name) && (after === undefined || name > after));
  const all: Listed[] = [...made, ...rest.map((name) => ({ name }))];
  return all.sort((a, b) => (a.name < b.name ? -1 : 1)).slice(0, limit);
}

const entry = (call: KmsCall, alias: Listed): AliasListEntry => ({
  AliasName: alias.name,
  AliasArn: aliasArn(call, alias.name),
  ...(alias.target !== undefined && {
    TargetKeyId: alias.target,
    CreationDate: alias.created,
    LastUpdatedDate: alias.updated,
  }),
});
