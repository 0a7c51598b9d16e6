/**
 * Collects everything that the custody report needs about one AWS account: keys, resources, roles, HSM
 * backups and CloudTrail events, plus the "gaps" that could not be examined. All calls go through a
 * `Recording`, so the same code runs against AWS and against a saved file.
 */

import { unescape as decodePercents } from 'node:querystring';
import { actionsOn } from './actions.ts';
import { examineBuckets } from './buckets.ts';
import { findDeleted } from './deletions.ts';
import { policyOpenings } from './external-principals.ts';
import { EVERYTHING, type Gap } from './gaps.ts';
import { examineBackups, type HsmBackup, lookUpEvents, type TrailEvent } from './hsms.ts';
import { type Access, type AwsKey, deletedKey, examineKeys, namesOfKey } from './keys.ts';
import type { FoundResource } from './kind.ts';
import { listClusterIssuers, regionalKinds } from './kinds.ts';
import { examineNamedKeys, keysNamedBy } from './named-keys.ts';
import type { AwsAccount, Recording } from './recording.ts';
import { Scope } from './scope.ts';
import { type RegionTags, readTags } from './tags.ts';

export interface AwsRole {
  readonly name: string;
  readonly arn: string;
  readonly account: string;
  readonly access: Access;
}

export interface AccountSurvey {
  readonly id: string;
  /** The host that answered, if it does not belong to AWS. */
  readonly otherHost: string | undefined;
  readonly regions: readonly string[];
  /** The enabled Regions that the user left out. */
  readonly skipped: readonly string[];
  readonly keys: readonly AwsKey[];
  /**
   * The keys that the account's resources refer to, but that ListKeys did not return. They may belong to
   * another account of the report.
   */
  readonly namedKeys: readonly AwsKey[];
  readonly resources: readonly FoundResource[];
  readonly roles: readonly AwsRole[];
  /** The OIDC issuers of the account's EKS clusters, without `https://`. */
  readonly clusterIssuers: readonly string[];
  readonly backups: readonly HsmBackup[];
  readonly events: readonly TrailEvent[];
  /** Empty unless tags were requested. */
  readonly tags: readonly RegionTags[];
  readonly gaps: readonly Gap[];
}

/** The user chose a Region that no account has. */
export class RegionError extends Error {
  override readonly name = 'RegionError';
}

const NOTHING = {
  regions: [],
  skipped: [],
  keys: [],
  namedKeys: [],
  resources: [],
  roles: [],
  clusterIssuers: [],
  backups: [],
  events: [],
  tags: [],
};

/** Examines all Regions of an account at once. It never rejects because a call failed. */
export async function surveyAccount(
  recording: Recording,
  account: AwsAccount,
  { withTags = false } = {},
): Promise<AccountSurvey> {
  const gaps: Gap[] = [];
  const home = new Scope(recording, gaps, account, account.home);
  if (account.refusal) {
    home.addGap(EVERYTHING, `The account was not examined: ${account.refusal}`);
    return { ...NOTHING, id: account.id, otherHost: account.otherHost, gaps };
  }
  const { regions, skipped } = await chooseRegions(home);
  const everywhere = async <T>(examine: (scope: Scope) => Promise<readonly T[]>): Promise<T[]> =>
    (await Promise.all(regions.map((region) => examine(home.about(undefined, region))))).flat();
  const [keys, backups, events, roles, clusterIssuers, tags, ...resources] = await Promise.all([
    everywhere(examineKeys),
    everywhere(examineBackups),
    everywhere(lookUpEvents),
    examineRoles(home),
    everywhere(listClusterIssuers),
    withTags ? everywhere(readTags) : [],
    examineBuckets(home),
    ...regionalKinds.map(everywhere),
  ]);
  const namedKeys = await examineNamedKeys(home, resources.flat(), keys);
  return withoutDeleted({
    id: account.id,
    otherHost: account.otherHost,
    regions,
    skipped,
    keys,
    namedKeys,
    backups,
    events,
    roles,
    clusterIssuers,
    tags,
    resources: resources.flat(),
    gaps,
  });
}

/**
 * Removes resources and keys that were deleted during the run. A deleted key stays if a resource still uses
 * it.
 */
function withoutDeleted(survey: AccountSurvey): AccountSurvey {
  const deleted = findDeleted(survey.gaps);
  const exists = ({ arn }: { readonly arn?: string }) => !deleted.has(arn);
  const resources = survey.resources.filter(exists);
  const named = keysNamedBy(resources);
  const remaining = (keys: readonly AwsKey[]) =>
    keys
      .map((key) => (exists(key) ? key : deletedKey(key)))
      .filter((key) => !key.isDeleted || namesOfKey(key).some((name) => named.has(name)));
  return {
    ...survey,
    resources,
    keys: remaining(survey.keys),
    namedKeys: remaining(survey.namedKeys),
    gaps: survey.gaps.filter(exists),
  };
}

/**
 * Rejects with RegionError if a chosen Region is enabled in none of the accounts. It may be missing in some
 * accounts, because each account enables its own Regions. The calls are recorded, so `surveyAccount` does not
 * repeat them.
 */
export async function checkRegions(recording: Recording): Promise<void> {
  const accounts = recording.head.accounts.filter(({ refusal }) => !refusal);
  const choices = await Promise.all(
    accounts.map((account) => chooseRegions(new Scope(recording, [], account, account.home))),
  );
  const known = new Set(choices.flatMap(({ regions, skipped }) => [...regions, ...skipped]));
  const wrong = accounts.flatMap(({ only }) => only).find((region) => !known.has(region));
  if (wrong === undefined) return;
  const who = accounts.length === 1 ? `Account ${accounts[0]?.id} has` : 'The accounts have';
  throw new RegionError(`${who} no Region ${wrong}, but only ${[...known].sort().join(', ')}.`);
}

async function chooseRegions(home: Scope): Promise<Pick<AccountSurvey, 'regions' | 'skipped'>> {
  const { only } = home.account;
  const { output, error = 'EmptyAnswer' } = await home.tryCall('ec2:DescribeRegions', {});
  const enabled = [...new Set(output?.Regions?.flatMap(({ RegionName }) => RegionName ?? []))].sort();
  if (enabled.length > 0)
    return {
      regions: enabled.filter(home.examines),
      skipped: enabled.filter((region) => !home.examines(region)),
    };
  const reason = `ec2:DescribeRegions failed with ${error}`;
  if (only.length > 0) home.addGap('names', reason);
  else home.addGap(EVERYTHING, `${reason}, so only one Region was examined: name the others with --region`);
  return { regions: only.length > 0 ? only : [home.region], skipped: [] };
}

async function examineRoles(home: Scope): Promise<readonly AwsRole[]> {
  const { Roles = [] } = (await home.call('iam:ListRoles', { MaxItems: 1000 })) ?? {};
  return Roles.map(({ Arn: arn = '', RoleName: name = arn, AssumeRolePolicyDocument: encoded }) => {
    const scope = home.about(arn);
    scope.require(encoded, "A role's trust policy");
    // IAM returns the policy URL-encoded.
    const openings = policyOpenings(scope, encoded && decodePercents(encoded), { arn, ...actionsOn.role });
    return { name, arn, account: home.account.id, access: { openings, isComplete: scope.isComplete } };
  });
}
