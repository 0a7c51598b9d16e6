import type { GrantListEntry } from '@lockholm/base/aws/shapes/kms';
import { keyArn } from '@lockholm/base/ids';
import type { Kms } from '../../dependencies.ts';
import type { GrantRecord } from '../../model/grants.ts';

/** Whether a stored principal is a service name, such as `ec2.amazonaws.com`. */
const isService = (principal: string): boolean => principal.includes('.') && !principal.includes(':');

/** Formats a grant for a listing, with the unique ids of principals converted to ARNs. */
export async function grantListEntry(grant: GrantRecord, { principals }: Kms): Promise<GrantListEntry> {
  const { grantee, retirer, constraints } = grant;
  return {
    KeyId: keyArn(grant, grant.keyId),
    GrantId: grant.id,
    Name: grant.name,
    CreationDate: grant.created,
    ...(isService(grantee) && !grant.granteeAsPrincipal
      ? { GranteeServicePrincipal: grantee }
      : { GranteePrincipal: await principals.arnOf(grantee) }),
    ...(retirer !== undefined &&
      (isService(retirer) && !grant.retirerAsPrincipal
        ? { RetiringServicePrincipal: retirer }
        : { RetiringPrincipal: await principals.arnOf(retirer) })),
    IssuingAccount: `arn:aws:iam::${grant.issuer}:root`,
    Operations: grant.operations,
    ...(constraints !== undefined && { Constraints: constraints }),
  };
}
