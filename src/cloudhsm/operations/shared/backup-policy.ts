/**
 * Validates and evaluates the resource policy that shares a backup with other accounts ("Working with shared
 * backups", CloudHSM user guide).
 */
import { ServiceError } from '@lockholm/base/errors';
import { accountInArn, parseAccountId } from '@lockholm/base/ids';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import { toPrincipalArns, toPrincipalIds } from '@lockholm/platform/auth/directory/principal-ids';
import { existing } from '@lockholm/platform/service/resolvers';
import { checkNewPolicy, PolicyError, parsePolicy, type Statement } from '@lockholm/policy/document';
import type { CloudHsm, CloudHsmCall } from '../../dependencies.ts';
import { invalidRequest } from '../../errors.ts';
import type { BackupPolicy, BackupRecord } from '../../model/backup.ts';
import { backupArn } from '../../model/ids.ts';
import { backupResource } from '../../resources.ts';

const DESCRIBE = 'cloudhsm:DescribeBackups';
/**
 * The only operations that AWS allows across accounts. So no policy can lock the owner out, or hand over
 * control.
 */
const ACTIONS = ['cloudhsm:CreateCluster', DESCRIBE];
const ANY_ACCOUNT = '*';

/** Validates a policy, and returns its stored form. Rejects with CloudHsmInvalidRequestException. */
export async function newBackupPolicy(
  text: string,
  owner: string,
  { rows }: CloudHsm,
): Promise<BackupPolicy> {
  try {
    checkNewPolicy(text);
    const { statements } = parsePolicy(text, 'resource');
    if (!statements.every(hasSharingActions))
      throw new PolicyError(`Its statements can only have the actions ${ACTIONS.join(' and ')}.`);
    const accounts = new Set(statements.flatMap(allowedAccounts)).difference(new Set([owner]));
    return { document: await toPrincipalIds(new Directory(rows), text), accounts: [...accounts].sort() };
  } catch (error) {
    const isMalformed = error instanceof ServiceError && error.code === 'MalformedPolicyDocument';
    throw isMalformed || error instanceof PolicyError
      ? invalidRequest(`The policy is invalid. ${error.message}`)
      : error;
  }
}

const hasSharingActions = ({ action }: Statement): boolean =>
  !action.not &&
  action.values.every((given) => ACTIONS.some((each) => each.toLowerCase() === given.toLowerCase()));

/**
 * Returns the accounts that a statement allows. A principal whose account is not evident counts as any
 * account.
 */
function allowedAccounts({ effect, principal }: Statement): readonly string[] {
  if (effect === 'Deny') return [];
  if (principal === undefined || principal.not) return [ANY_ACCOUNT];
  return principal.values.map(
    ({ name }) => parseAccountId(name) ?? parseAccountId(accountInArn(name)) ?? ANY_ACCOUNT,
  );
}

/** Returns the member `Policy` of a response. It is absent if the backup has no policy. */
export const shownPolicy = async ({ policy }: BackupRecord, { rows }: CloudHsm) =>
  policy === undefined ? {} : { Policy: await toPrincipalArns(new Directory(rows), policy.document) };

/** Yields the backups of other accounts in the call's Region that the caller may describe. */
export async function* sharedBackups(call: CloudHsmCall, parts: CloudHsm) {
  for await (const stored of parts.backups.intact()) {
    const { value } = stored;
    const isNamed = value.policy?.accounts.some((each) => each === call.account || each === ANY_ACCOUNT);
    const isForeign = value.account !== call.account && value.region === call.region;
    if (isNamed && isForeign && (await mayDescribe(value, call, parts))) yield stored;
  }
}

async function mayDescribe(backup: BackupRecord, call: CloudHsmCall, parts: CloudHsm): Promise<boolean> {
  // Copy the audit record, so that these authorization decisions stay out of the call's audit event.
  const probe = { ...call, record: { ...call.record, allowedBy: [] } };
  const arn = backupArn(backup, backup.id);
  const { targets } = await existing(backupResource, 'arn')({ arn }, probe, parts, DESCRIBE);
  try {
    for (const target of targets) await parts.authorizer.authorize(probe, target);
    return true;
  } catch (error) {
    if (error instanceof ServiceError) return false;
    throw error;
  }
}
