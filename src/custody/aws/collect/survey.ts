/** Examines the accounts of a recording. The same code runs against AWS and over a saved file. */
import { unescape as decodePercents } from 'node:querystring';
import { examineBuckets } from './buckets.ts';
import { examineBackups, type HsmBackup, lookUpEvents, type TrailEvent } from './hsms.ts';
import { type Access, type AwsKey, examineKeys } from './keys.ts';
import type { FoundResource } from './kind.ts';
import { regionalKinds } from './kinds.ts';
import { policyOpenings } from './outsiders.ts';
import type { AwsAccount, Recording } from './recording.ts';
import { type Gap, Scope } from './scope.ts';

export interface AwsRole {
  readonly name: string;
  readonly arn: string;
  readonly account: string;
  readonly access: Access;
}

export interface AccountSurvey {
  readonly id: string;
  readonly otherHost: string | undefined;
  readonly regions: readonly string[];
  /** The enabled Regions that the user left out. */
  readonly skipped: readonly string[];
  readonly keys: readonly AwsKey[];
  readonly resources: readonly FoundResource[];
  readonly roles: readonly AwsRole[];
  readonly backups: readonly HsmBackup[];
  readonly events: readonly TrailEvent[];
  readonly gaps: readonly Gap[];
}

/** The user chose a Region that the account does not have. */
export class RegionError extends Error {
  override readonly name = 'RegionError';
}

/** Examines all Regions of an account at once. Rejects with RegionError, and never because a call failed. */
export async function surveyAccount(recording: Recording, account: AwsAccount): Promise<AccountSurvey> {
  const gaps: Gap[] = [];
  const home = new Scope(recording, gaps, account, account.home);
  const { regions, skipped } = await chooseRegions(home);
  const everywhere = async <T>(examine: (scope: Scope) => Promise<readonly T[]>): Promise<T[]> =>
    (await Promise.all(regions.map((region) => examine(home.about(undefined, region))))).flat();
  const [keys, backups, events, roles, ...resources] = await Promise.all([
    everywhere(examineKeys),
    everywhere(examineBackups),
    everywhere(lookUpEvents),
    examineRoles(home),
    examineBuckets(home),
    ...regionalKinds.map(everywhere),
  ]);
  return {
    id: account.id,
    otherHost: account.otherHost,
    regions,
    skipped,
    keys,
    backups,
    events,
    roles,
    resources: resources.flat(),
    gaps,
  };
}

/** Rejects with RegionError. Its call is recorded, so `surveyAccount` does not repeat it. */
export async function checkRegions(recording: Recording, account: AwsAccount): Promise<void> {
  await chooseRegions(new Scope(recording, [], account, account.home));
}

async function chooseRegions(home: Scope): Promise<Pick<AccountSurvey, 'regions' | 'skipped'>> {
  const { only, id } = home.account;
  const { Regions = [] } = (await home.call('ec2:DescribeRegions', {})) ?? {};
  const enabled = [...new Set(Regions.flatMap(({ RegionName }) => RegionName ?? []))].sort();
  if (enabled.length === 0) {
    if (only.length > 0) return { regions: only, skipped: [] };
    home.addGap('data', `The Regions are not known, so only ${home.region} was examined`);
    return { regions: [home.region], skipped: [] };
  }
  const wrong = only.find((region) => !enabled.includes(region));
  if (wrong) throw new RegionError(`Account ${id} has no Region ${wrong}, but only ${enabled.join(', ')}.`);
  const regions = only.length > 0 ? only : enabled;
  return { regions, skipped: enabled.filter((region) => !regions.includes(region)) };
}

const ASSUME = ['sts:AssumeRole', 'sts:AssumeRoleWithWebIdentity'];

async function examineRoles(home: Scope): Promise<readonly AwsRole[]> {
  const { Roles = [] } = (await home.call('iam:ListRoles', { MaxItems: 1000 })) ?? {};
  return Roles.map(({ Arn: arn = '', RoleName: name = arn, AssumeRolePolicyDocument: encoded }) => {
    const scope = home.about(arn);
    scope.require(encoded, "A role's trust policy");
    // IAM encodes the policy as in a URL.
    const openings = policyOpenings(scope, encoded && decodePercents(encoded), { arn, actions: ASSUME });
    return { name, arn, account: home.account.id, access: { openings, isComplete: scope.isComplete } };
  });
}
