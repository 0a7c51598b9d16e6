import { accountInArn, parseAccountId } from '@lockholm/base/ids';
import { callerByArn } from '@lockholm/policy/caller';
import { invalidArn, validationError } from '../errors.ts';
import { retirableOrder } from '../model/grants.ts';
import { custom } from '../operation.ts';
import { grantListEntry } from './shared/grant-list-entry.ts';
import { isServiceName, requirePrincipal } from './shared/grant-validation.ts';
import { page } from './shared/paging.ts';

/**
 * Lists the grants that a principal can retire. The principal belongs to the caller's account; the keys can
 * be in any account. Source: KMS API reference, "ListRetirableGrants".
 */
export const listRetirableGrants = custom('ListRetirableGrants', {
  readOnly: true,
  audit: ['RetiringPrincipal', 'RetiringServicePrincipal', 'Limit', 'Marker'],
  find({ RetiringPrincipal: principal, RetiringServicePrincipal: service }) {
    if ((principal === undefined) === (service === undefined))
      throw validationError('Specify either RetiringPrincipal or RetiringServicePrincipal.');
    if (principal !== undefined && !isServiceName(principal) && callerByArn(principal) === undefined)
      throw invalidArn(`ARN is not valid: ${principal}`);
    return parseAccountId(accountInArn(principal ?? ''));
  },
  targets: (account, call) => [
    { action: 'kms:ListRetirableGrants', resource: '*', account: account ?? call.account },
  ],
  async run(input, { account, region }, _found, kms) {
    const { RetiringPrincipal: arn, RetiringServicePrincipal: service = '' } = input;
    const retirer = arn === undefined ? service : await requirePrincipal(arn, kms);
    // A service can retire grants in every account, but the caller may see only those on its own account's
    // keys.
    const owner = arn === undefined || isServiceName(arn) ? account : undefined;
    const { items, ...rest } = await page(
      `grants that ${arn ?? service} can retire`,
      input,
      { default: 50, max: 100 },
      (after, limit) => kms.grants.listRetirable(region, retirer, owner, after, limit),
      retirableOrder,
    );
    const Grants = await Promise.all(items.map((grant) => grantListEntry(grant, kms)));
    return { Grants, GrantCount: items.length, ...rest };
  },
});
