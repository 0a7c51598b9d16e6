import { onKey } from '../operation.ts';
import { grantListEntry } from './shared/grant-list-entry.ts';
import { requirePrincipal } from './shared/grant-validation.ts';
import { page } from './shared/paging.ts';

/**
 * Lists the grants on a key, optionally filtered by grant id or grantee. Source: KMS API reference,
 * "ListGrants".
 */
export const listGrants = onKey('ListGrants', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'any',
  readOnly: true,
  audit: ['KeyId', 'GrantId', 'GranteePrincipal', 'GranteeServicePrincipal', 'Limit', 'Marker'],
  async run(input, _call, { value: key }, kms) {
    const { GrantId: id, GranteePrincipal: arn, GranteeServicePrincipal: service } = input;
    const grantee = arn === undefined ? service : await requirePrincipal(arn, kms);
    const { items, ...rest } = await page(
      `grants of ${key.id}`,
      input,
      { default: 50, max: 100 },
      (after, limit) =>
        kms.grants.list(
          key,
          after,
          limit,
          (grant) =>
            (id === undefined || grant.id === id) && (grantee === undefined || grant.grantee === grantee),
        ),
      (grant) => grant.id,
    );
    const Grants = await Promise.all(items.map((grant) => grantListEntry(grant, kms)));
    return { Grants, GrantCount: items.length, ...rest };
  },
});
