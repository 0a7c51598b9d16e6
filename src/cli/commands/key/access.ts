/**
 * The options `--admin` and `--user` of `lockholm key create` and `key import`. They add key administrators
 * and key users to the default key policy (KMS developer guide, "Default key policy").
 */

import { isDeepStrictEqual } from 'node:util';
import { defaultKeyPolicy } from '@lockholm/base/aws/default-key-policy';
import { administratorActions, userActions } from '@lockholm/base/aws/key-roles';
import * as kms from '@lockholm/base/aws/shapes/kms';
import { assertDefined } from '@lockholm/base/ids';
import { InvalidArgumentError } from 'commander';
import { type ApiClient, ApiFailure } from '../../client/api-client.ts';
import { withTarget } from '../../client/command-line.ts';
import { aliasTaken, type Key } from '../../client/named-key.ts';
import { showStep } from '../../client/task.ts';
import { Failure } from '../../terminal/failure.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';

const roles = [
  { option: 'admin', Sid: 'KeyAdministrators', actionsFor: () => administratorActions },
  { option: 'user', Sid: 'KeyUsers', actionsFor: userActions },
] as const;

const WHO = 'a user name, role/NAME or an ARN; may be repeated';

export const addAccessOptions = optionGroup((command) =>
  command
    .option(
      '--admin <who>',
      `a key administrator, who can manage the key, its policy and its grants: ${WHO}`,
      addPrincipal,
    )
    .option(
      '--user <who>',
      `a key user, who can use the key, such as to decrypt or sign: ${WHO}`,
      addPrincipal,
    ),
);

export type AccessOptions = OptionsOf<typeof addAccessOptions>;

function addPrincipal(who: string, before: readonly string[] = []): readonly string[] {
  // A path may have any printable ASCII character.
  if (/^[!-~]+$/.test(who) && /^[\w+=,.@:-]+$/.test(who.slice(who.lastIndexOf('/') + 1)))
    return [...before, who];
  throw new InvalidArgumentError('It takes a user’s name, role/NAME or an ARN.');
}

const arnOf = (who: string, account: string): string =>
  who.startsWith('arn:') ? who : `arn:aws:iam::${account}:${who.includes('/') ? who : `user/${who}`}`;

const statementsFor = (options: AccessOptions, account: string, key: Pick<Key, 'KeySpec' | 'KeyUsage'>) =>
  roles.flatMap(({ option, Sid, actionsFor }) => {
    const AWS = options[option]?.map((who) => arnOf(who, account));
    const Action = actionsFor(key).map((action) => `kms:${action}`);
    return AWS === undefined ? [] : [{ Sid, Effect: 'Allow', Principal: { AWS }, Action, Resource: '*' }];
  });

const principalsIn = ({ admin = [], user = [] }: AccessOptions) => [...new Set([...admin, ...user])];

/**
 * Creates a key whose policy already names its administrators and users, so that KMS creates no key if one
 * of them does not exist.
 */
export async function createWithAccess(
  api: ApiClient,
  request: kms.CreateKeyRequest,
  options: AccessOptions,
): Promise<kms.CreateKeyResponse> {
  if (principalsIn(options).length === 0) return api.call(kms, 'CreateKey', request);
  const account = await api.fetchAccountId();
  const policy = JSON.parse(defaultKeyPolicy(account)) as { Statement: Statement[] };
  policy.Statement.push(...statementsFor(options, account, request));
  return api
    .call(kms, 'CreateKey', { ...request, Policy: JSON.stringify(policy) })
    .catch((error: unknown) => explainRefusal(api, error, options, account));
}

/**
 * Converts a refused key policy to a Failure that names the invalid principals. KMS does not name them, as on
 * AWS, so they are looked up in IAM. If the caller lacks that permission, the Failure lists all principals.
 */
async function explainRefusal(
  api: ApiClient,
  error: unknown,
  options: AccessOptions,
  account: string,
): Promise<never> {
  if (!(error instanceof ApiFailure && error.code === 'MalformedPolicyDocumentException')) throw error;
  const arns = principalsIn(options).map((who) => arnOf(who, account));
  const problems = (await Promise.all(arns.map((arn) => findProblem(api, arn, account)))).filter(
    (each) => each !== undefined,
  );
  if (problems.length === 0) problems.push(error.message, `The key policy names: ${arns.join(', ')}`);
  throw new Failure(problems.join('\n'), undefined, error);
}

/** Returns what is wrong with the ARN of a user or role of this account, if IAM reveals it. */
async function findProblem(api: ApiClient, arn: string, account: string): Promise<string | undefined> {
  const kind = ['user', 'role'].find((each) => arn.startsWith(arnOf(`${each}/`, account)));
  if (kind === undefined) return undefined;
  const element = kind === 'user' ? 'User' : 'Role';
  const name = arn.slice(arn.lastIndexOf('/') + 1);
  try {
    const found = await api.iam(`Get${element}`, { [`${element}Name`]: name });
    const actual = found?.one(element)?.one('Arn')?.text;
    return actual === arn ? undefined : `Name the ${kind} ${name} by its exact ARN: ${actual}`;
  } catch (error) {
    if (!(error instanceof ApiFailure && error.code === 'NoSuchEntity')) return undefined;
    return `Account ${account} has no ${kind} ${name}. To list its ${kind}s: ${withTarget(`aws iam list-${kind}s`, api.target)}`;
  }
}

interface Statement {
  readonly Sid?: string;
  readonly Principal?: { readonly AWS?: string | readonly string[] };
}

/** Normalizes a statement for comparison, because KMS returns a list of one principal as a string. */
const normalized = (statement: Statement) => ({
  ...statement,
  Principal: new Set([statement.Principal?.AWS].flat()),
});

/**
 * Sets the administrators and users of a new key. For a key that existed before, it changes nothing, and
 * rejects with a Failure if the key has other administrators or users.
 */
export async function applyAccess(
  api: ApiClient,
  alias: string,
  key: Key,
  isNew: boolean,
  options: AccessOptions,
): Promise<void> {
  const account = assertDefined(key.AWSAccountId, 'account');
  const wanted = statementsFor(options, account, key);
  // Check a new key even if no option is given, because an interrupted run may have created it with `--admin`
  // or `--user`.
  if (wanted.length === 0 && !isNew) return;
  const name = { KeyId: key.KeyId, PolicyName: 'default' };
  const policy = JSON.parse((await api.call(kms, 'GetKeyPolicy', name)).Policy ?? '{}') as {
    Statement: Statement[];
  };
  const { ours = [], others = [] } = Object.groupBy([policy.Statement].flat(), ({ Sid }) =>
    roles.some((role) => role.Sid === Sid) ? 'ours' : 'others',
  );
  if (isDeepStrictEqual(ours.map(normalized), wanted.map(normalized))) return;
  if (!isNew) throw aliasTaken(alias, 'it has other administrators or users');
  showStep('Setting the key policy');
  await api
    .call(kms, 'PutKeyPolicy', {
      ...name,
      Policy: JSON.stringify({ ...policy, Statement: [...others, ...wanted] }),
    })
    .catch((error: unknown) => explainRefusal(api, error, options, account));
}
