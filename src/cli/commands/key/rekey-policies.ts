/**
 * Offers the policy changes that the preview of `lockholm key rekey` proposes, and makes those that the user
 * accepts. The changes use the public APIs, with the user's own permissions.
 */

import { diff, isDeepStrictEqual } from 'node:util';
import * as kms from '@lockholm/base/aws/shapes/kms';
import type { PolicyChange } from '@lockholm/base/aws/shapes/lockholm';
import { printable } from '@lockholm/base/text/printable';
import { ApiClient, ApiFailure } from '../../client/api-client.ts';
import type { ProfileOptions } from '../../client/api-profile.ts';
import { Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { askYesOrNo } from '../../terminal/prompt.ts';

const NEEDS_TERMINAL = 'Policies are changed only on a terminal.';

/**
 * Shows each change, and makes it if the user agrees. Resolves with whether any policy was changed. Rejects
 * with a Failure if a policy is no longer the one that was shown.
 */
export async function offerChanges(
  changes: readonly PolicyChange[],
  options: ProfileOptions,
): Promise<boolean> {
  let hasChanged = false;
  for (const change of changes) {
    printNotice(changeLines(change).map(printable).join('\n'));
    if (!(await askYesOrNo('To apply this change, type yes: ', NEEDS_TERMINAL))) continue;
    await applyChange(change, options);
    recordChange(nameOf(change), 'has the change that you accepted.');
    hasChanged = true;
  }
  return hasChanged;
}

function nameOf({ Kind, Target, PolicyName }: PolicyChange): string {
  if (Kind === 'managed') return `The managed policy ${Target}`;
  return `The ${PolicyName === undefined ? 'policy' : `inline policy ${PolicyName}`} of the ${Kind} ${Target}`;
}

function changeLines(change: PolicyChange): readonly string[] {
  const { Kind, Before, After, Gains } = change;
  const gain =
    Kind === 'bucket' ? 'These can then upload under the new key:' : 'These gain access to the new key:';
  return [
    '',
    `${nameOf(change)}${Before === undefined ? ' (new)' : ''}:`,
    ...differenceLines(Before, After),
    ...(Gains.length === 0 ? ['No principal gains access.'] : [gain, ...Gains.map((each) => `  ${each}`)]),
  ];
}

/** The marks for the results of `diff`: 1 is a removed line, and -1 an added one. */
const MARKS = { 1: '-', 0: ' ', [-1]: '+' } as const;

/**
 * Returns the statements that differ, with a mark on each changed line. Statements are compared by their
 * position, because a change usually edits them in place or appends new ones.
 */
function differenceLines(before: string | undefined, after: string): readonly string[] {
  const statementsOf = (policy: string) =>
    [JSON.parse(policy).Statement].flat().map((each) => JSON.stringify(each, undefined, 2).split('\n'));
  const [old, changed] = [before === undefined ? [] : statementsOf(before), statementsOf(after)];
  return Array.from({ length: Math.max(old.length, changed.length) }, (_, index) =>
    diff(old[index] ?? [], changed[index] ?? []),
  )
    .filter((lines) => lines.some(([kind]) => kind !== 0))
    .flatMap((lines) => lines.map(([kind, line]) => `${MARKS[kind]} ${line}`));
}

/**
 * Stores the changed policy, which replaces the whole of the present one. AWS's APIs have no conditional
 * write, so the policy is read again just before. That protects an edit made while the question was open.
 */
async function applyChange(change: PolicyChange, options: ProfileOptions): Promise<void> {
  const { read, write } = await callsFor(change, options);
  const present = await read().catch(ignoreMissing);
  const parse = (policy: string | undefined): unknown => policy && JSON.parse(policy);
  if (!isDeepStrictEqual(parse(present), parse(change.Before)))
    throw new Failure(
      `${nameOf(change)} has changed meanwhile, and was left as it is. Run the command again.`,
    );
  await write();
}

function ignoreMissing(error: unknown): undefined {
  if (!(error instanceof ApiFailure && ['NoSuchEntity', 'NoSuchBucketPolicy'].includes(error.code)))
    throw error;
}

interface PolicyCalls {
  read(): Promise<string | undefined>;
  write(): Promise<unknown>;
}

async function callsFor(change: PolicyChange, options: ProfileOptions): Promise<PolicyCalls> {
  const { Kind, Target, After } = change;
  if (Kind === 'key') {
    // The key is in the bucket's Region, which need not be that of the profile.
    const api = await ApiClient.open({ ...options, region: Target.split(':')[3] }, 'kms');
    return {
      read: async () => (await api.call(kms, 'GetKeyPolicy', { KeyId: Target })).Policy,
      write: () => api.call(kms, 'PutKeyPolicy', { KeyId: Target, Policy: After }),
    };
  }
  if (Kind === 'bucket') {
    const api = await ApiClient.open(options, 's3');
    const request = { bucket: Target, query: { policy: '' } };
    const headers = { 'content-type': 'application/json' };
    return {
      read: async () => (await api.s3({ method: 'GET', ...request })).body.toString(),
      write: () => api.s3({ method: 'PUT', ...request, headers, body: After }),
    };
  }
  const api = await ApiClient.open(options, 'iam');
  return Kind === 'managed' ? managedPolicyCalls(api, change) : inlinePolicyCalls(api, Kind, change);
}

const managedPolicyCalls = (api: ApiClient, { Target: PolicyArn, After }: PolicyChange): PolicyCalls => ({
  async read() {
    const policy = (await api.iam('GetPolicy', { PolicyArn }))?.one('Policy');
    const VersionId = policy?.one('DefaultVersionId')?.text ?? '';
    const version = (await api.iam('GetPolicyVersion', { PolicyArn, VersionId }))?.one('PolicyVersion');
    return decodeURIComponent(version?.one('Document')?.text ?? '');
  },
  write: () => api.iam('CreatePolicyVersion', { PolicyArn, PolicyDocument: After, SetAsDefault: 'true' }),
});

const IAM_NOUNS = { user: 'User', group: 'Group', role: 'Role' } as const;

function inlinePolicyCalls(
  api: ApiClient,
  kind: keyof typeof IAM_NOUNS,
  { Target, PolicyName = '', After }: PolicyChange,
): PolicyCalls {
  const noun = IAM_NOUNS[kind];
  const names = { [`${noun}Name`]: Target, PolicyName };
  return {
    read: async () =>
      decodeURIComponent((await api.iam(`Get${noun}Policy`, names))?.one('PolicyDocument')?.text ?? ''),
    write: () => api.iam(`Put${noun}Policy`, { ...names, PolicyDocument: After }),
  };
}
