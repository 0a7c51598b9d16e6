/**
 * Lists everything in an account that gives access to external principals, or that encrypts its data under
 * another account's keys. An attacker with a stolen access key may have added any of it, and would keep that
 * access after all access keys are replaced.
 *
 * The list comes from the current database rows and not from the audit log, because the time of a theft is
 * rarely known and log entries expire. Permissions among the account's own users and roles are omitted,
 * because using them requires an access key.
 */

import { hash } from 'node:crypto';
import { isUniqueId } from '@lockholm/base/aws/deleted-principals';
import type { TheftItem } from '@lockholm/base/aws/shapes/lockholm';
import { type AccountId, accountInArn, keyArn, parseAccountId } from '@lockholm/base/ids';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { shellCommand as sh } from '@lockholm/base/text/printable';
import { tenantMachineTable } from '@lockholm/cloudhsm';
import { defaultsTable, snapshotTable } from '@lockholm/ebs';
import { providerArn } from '@lockholm/iam';
import {
  arnOf,
  externalStoreTable,
  grantTable,
  type KeyRecord,
  keyStoreTable,
  keyTable,
} from '@lockholm/kms';
import { ownsEntity } from '@lockholm/platform/auth/damaged-owners';
import {
  entityArn,
  entityTable,
  idPrefixes,
  type Role,
  userOrRoleTable,
} from '@lockholm/platform/auth/directory/entity';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll, scanConcerning } from '@lockholm/platform/database/scan-all';
import type { Table } from '@lockholm/platform/database/table';
import type { TrustedTime } from '@lockholm/platform/jobs/clock-guard';
import { findConfirmedRecipient, recipientTable } from '@lockholm/platform/service/custodians/recipients';
import { bucketArn, bucketsByAccount, getBucket } from '@lockholm/s3';

export interface ExternalPermission extends Pick<TheftItem, 'Name' | 'Why' | 'Steps'> {
  /**
   * Everything that determines what the permission allows, so that a confirmation does not cover a later
   * change.
   */
  readonly content: unknown;
  /** The principals of other accounts to which it gives access. */
  readonly admits?: readonly string[];
}

/**
 * How the company's own SSO depends on a trust policy statement:
 * - `group`: it allows only a group of colleagues, so it is not listed.
 * - `review`: it allows colleagues and perhaps others, so it is listed without a command that removes it.
 * - `none`: no colleague signs in through it.
 */
export type SignInUse = 'group' | 'review' | 'none';

/** The provider and the client at which the company's people sign in. */
export interface OwnSignIn {
  readonly arn: string;
  readonly clientId: string;
  /** Returns the use of each statement of a trust policy. */
  usesOf(trust: string): readonly SignInUse[];
}

interface Scope {
  readonly rows: Rows;
  readonly account: AccountId;
  readonly signIn?: OwnSignIn | undefined;
}

interface Statement {
  readonly Sid?: string;
  readonly Effect: string;
  readonly Condition?: unknown;
  readonly Principal?: '*' | Readonly<Record<string, string | readonly string[]>>;
}

/** Each function yields the external permissions of one kind of resource. */
const finders = [ofRoles, ofProviders, ofKeys, ofBuckets, ofVolumes, ofKeyStores];

/**
 * Returns the account's external permissions, each with the commands that remove it. If `signIn` is given,
 * none of those commands locks colleagues out.
 */
export async function findExternalPermissions(
  rows: Rows,
  account: AccountId,
  signIn?: OwnSignIn,
): Promise<readonly ExternalPermission[]> {
  const found: ExternalPermission[] = [];
  for (const find of finders)
    for await (const permission of find({ rows, account, signIn })) found.push(permission);
  return found;
}

/**
 * Returns a digest with which the owner confirms exactly these permissions. It has 128 bits, because an
 * attacker chooses part of the input.
 */
export const digestOfPermissions = (permissions: readonly ExternalPermission[]): string =>
  hash('sha256', JSON.stringify(permissions), 'hex').slice(0, 32);

/**
 * Returns the account's recipient (the `age` public key to which new root access keys are encrypted) as an
 * item to review, unless the custodians, who approve sensitive operator actions, have confirmed it.
 */
export async function findUnconfirmedRecipient(
  rows: Rows,
  account: AccountId,
  now: TrustedTime,
): Promise<readonly ExternalPermission[]> {
  const { recipient } = (await rows.get(recipientTable, account))?.value ?? {};
  if (recipient === undefined || (await findConfirmedRecipient(rows, account, now)) !== undefined) return [];
  const Why = 'New root access keys are encrypted to this age recipient.';
  return [{ Name: recipient, Why, Steps: ['lockholm account recipient YOUR_RECIPIENT'], content: null }];
}

/** Yields the values of the account's rows, in a table whose ids begin with the account. */
async function* rowsOf<T>({ rows, account }: Scope, table: Table<T>): AsyncGenerator<T> {
  for await (const { value } of scanAll(rows, table, `${account}/`)) {
    await yieldIfDue();
    yield value;
  }
}

/**
 * Returns the account of a principal. `principal` is an account, an ARN, or the unique id of a user or role,
 * with or without a session name.
 */
export async function accountOfPrincipal(rows: Rows, principal: string): Promise<string | undefined> {
  if (principal.startsWith('arn:')) return accountInArn(principal);
  const [id = ''] = principal.split(':');
  if (!/^A(?:IDA|ROA)[A-Z0-9]+$/.test(id)) return parseAccountId(id);
  return (await rows.get(userOrRoleTable, id))?.value.account;
}

/** Whether a principal belongs to another account. A deleted user or role belongs to none. */
async function isExternal({ rows, account }: Scope, principal: string): Promise<boolean> {
  const owner = await accountOfPrincipal(rows, principal);
  return owner === undefined ? !isUniqueId(principal) : owner !== account;
}

/**
 * Returns the external principals that a statement allows. A statement with `NotPrincipal` counts as allowing
 * `*`.
 */
async function externalPrincipalsIn(
  scope: Scope,
  { Effect, Principal = '*' }: Statement,
): Promise<readonly string[]> {
  if (Effect === 'Deny') return [];
  if (Principal === '*') return ['*'];
  const { AWS = [], Service: _, ...others } = Principal;
  const outsiders = Object.values(others).flat();
  for (const name of [AWS].flat()) if (await isExternal(scope, name)) outsiders.push(name);
  return outsiders;
}

/**
 * Returns the accounts and unique ids in a statement's conditions, which may select the principals of a `*`
 * statement.
 */
const namedInConditions = ({ Condition = {} }: Statement): readonly string[] =>
  JSON.stringify(Condition).match(/\b(?:\d{12}|A(?:IDA|ROA)[A-Z0-9]+)\b/g) ?? [];

/** Returns the principals of other accounts that these statements allow. */
async function admittedBy(scope: Scope, statements: readonly Statement[]): Promise<readonly string[]> {
  const admits: string[] = [];
  for (const statement of statements) {
    const outsiders = await externalPrincipalsIn(scope, statement);
    admits.push(...outsiders);
    if (outsiders.includes('*'))
      for (const name of namedInConditions(statement)) if (await isExternal(scope, name)) admits.push(name);
  }
  return admits;
}

const statementsOf = (document: string): readonly Statement[] => [JSON.parse(document).Statement].flat();

/** Returns whether an Allow of the key's policy names `account`, or one of its users or roles. */
export async function keyPolicyNames(rows: Rows, key: KeyRecord, account: AccountId): Promise<boolean> {
  for (const principal of await admittedBy({ rows, account: key.account }, statementsOf(key.policy)))
    if ((await accountOfPrincipal(rows, principal)) === account) return true;
  return false;
}

async function* ofPolicy(
  scope: Scope,
  arn: string,
  document: string,
  uses: readonly SignInUse[] = [],
): AsyncGenerator<ExternalPermission> {
  const statements = statementsOf(document);
  const outsiders: (readonly string[])[] = await Array.fromAsync(statements, async (each, index) =>
    (uses[index] ?? 'none') === 'none' ? externalPrincipalsIn(scope, each) : [],
  );
  const ids = statements.flatMap(({ Sid }, index) => (outsiders[index]?.length ? Sid || String(index) : []));
  if (ids.length === 0) return;
  // `--` keeps the command from reading a statement id as an option.
  const names = ids.some((id) => id.startsWith('-')) ? ['--', ...ids] : ids;
  const admits = await admittedBy(
    scope,
    statements.filter((_, index) => outsiders[index]?.length),
  );
  yield {
    Name: arn,
    Why: `Its policy admits ${[...new Set(outsiders.flat())].join(', ')}. Read its actions and conditions too.`,
    Steps: [sh`lockholm policy remove-statement ${arn} ${names}`],
    content: hash('sha256', document),
    admits,
  };
}

/** A role's row can have 384 KiB. */
const ROLES_PER_PAGE = 20;

/** Yields the roles of an account. Rejects if a damaged row may be one of them. */
export async function* rolesOf(rows: Rows, account: AccountId): AsyncGenerator<Role> {
  const isOwn = (id: string) => ownsEntity(rows, account, id);
  for await (const { value } of scanConcerning(
    rows,
    userOrRoleTable.as<Role>(),
    idPrefixes.role,
    isOwn,
    ROLES_PER_PAGE,
  ))
    if (value.account === account) yield value;
}

async function* ofRoles(scope: Scope): AsyncGenerator<ExternalPermission> {
  for await (const role of rolesOf(scope.rows, scope.account)) yield* ofRole(scope, role);
}

async function* ofRole(scope: Scope, role: Role): AsyncGenerator<ExternalPermission> {
  const arn = entityArn('role', role);
  const uses = scope.signIn?.usesOf(role.trust);
  yield* ofPolicy(scope, arn, role.trust, uses);
  if (!uses?.includes('review')) return;
  const shared = statementsOf(role.trust).filter((_, index) => uses[index] === 'review');
  yield {
    Name: arn,
    Why: 'Colleagues may sign in through its trust policy, so removing that could lock them out. Read whom it names, and take out only those who must not, with aws iam update-assume-role-policy.',
    Steps: [sh`aws iam get-role --role-name ${role.name}`],
    content: hash('sha256', role.trust),
    admits: await admittedBy(scope, shared),
  };
}

/**
 * Yields the audiences of OIDC providers. An added audience allows more tokens without any change to a trust
 * policy.
 */
async function* ofProviders({ rows, account, signIn }: Scope): AsyncGenerator<ExternalPermission> {
  const isOwn = (id: string) => ownsEntity(rows, account, id);
  const providers = scanConcerning(rows, entityTable('oidc-provider'), idPrefixes['oidc-provider'], isOwn);
  for await (const { value } of providers) {
    if (value.account !== account) continue;
    const arn = providerArn(account, value.name);
    const audiences = value.clientIds.filter((id) => arn !== signIn?.arn || id !== signIn.clientId);
    for (const audience of audiences)
      yield {
        Name: arn,
        Why: `It accepts tokens for the audience ${audience}.`,
        Steps: [
          sh`aws iam remove-client-id-from-open-id-connect-provider --open-id-connect-provider-arn ${arn} ${`--client-id=${audience}`}`,
        ],
        content: null,
      };
  }
}

async function* ofKeys(scope: Scope): AsyncGenerator<ExternalPermission> {
  for await (const key of rowsOf(scope, keyTable))
    if (key.manager === 'CUSTOMER') yield* ofPolicy(scope, arnOf(key), key.policy);
  for await (const grant of rowsOf(scope, grantTable)) {
    const { id, region, keyId, grantee } = grant;
    if (grant.revoked) continue;
    if (grantee.endsWith('.amazonaws.com') && grant.issuer === scope.account) continue;
    if (!(await isExternal(scope, grantee))) continue;
    const arn = keyArn(grant, keyId);
    yield {
      Name: arn,
      Why: `It has a grant for ${grantee}, from account ${grant.issuer}.`,
      Steps: [sh`aws kms revoke-grant --region ${region} --key-id ${arn} --grant-id ${id}`],
      content: null,
      admits: grant.issuer === scope.account ? [grantee] : [grantee, grant.issuer],
    };
  }
}

const isForeign = ({ account }: Scope, key: string | undefined): key is string =>
  key?.startsWith('arn:') === true && accountInArn(key) !== account;

async function* ofBuckets(scope: Scope): AsyncGenerator<ExternalPermission> {
  const { rows, account } = scope;
  for await (const { id } of scanAll(rows, bucketsByAccount, `${account}/`)) {
    const name = id.slice(account.length + 1);
    const { policy, encryption } = (await getBucket(rows, name))?.value ?? {};
    if (policy !== undefined) yield* ofPolicy(scope, bucketArn(name), policy);
    const key = encryption?.algorithm === 'AES256' ? undefined : encryption?.key;
    if (isForeign(scope, key))
      yield {
        Name: bucketArn(name),
        Why: `Its default key is another account’s: ${key}.`,
        Steps: [sh`lockholm key rekey ${`s3://${name}`} --key NEW_KEY`],
        content: null,
      };
  }
}

async function* ofVolumes(scope: Scope): AsyncGenerator<ExternalPermission> {
  for await (const { id, region, sharedWith } of rowsOf(scope, snapshotTable))
    if (sharedWith.length > 0)
      yield {
        Name: id,
        Why: `It is shared with account ${sharedWith.join(', ')}.`,
        Steps: [
          sh`aws ec2 reset-snapshot-attribute --region ${region} --snapshot-id ${id} --attribute createVolumePermission`,
        ],
        content: null,
        admits: sharedWith,
      };
  for await (const { id, value } of scanAll(scope.rows, defaultsTable, `${scope.account}/`)) {
    const [, region = ''] = id.split('/');
    if (isForeign(scope, value.keyArn))
      yield {
        Name: value.keyArn,
        Why: `This key of another account is the default for volumes in ${region}.`,
        Steps: [sh`aws ec2 reset-ebs-default-kms-key-id --region ${region}`],
        content: null,
      };
  }
}

async function* ofKeyStores(scope: Scope): AsyncGenerator<ExternalPermission> {
  for await (const { id, name, region, clusterId, state } of rowsOf(scope, keyStoreTable))
    if (!state.startsWith('DISCONNECT'))
      yield {
        Name: id,
        Why: `The key store ${name} keeps its keys in ${clusterId}.`,
        Steps: [sh`aws kms disconnect-custom-key-store --region ${region} --custom-key-store-id ${id}`],
        content: null,
      };
  for await (const { id, name, region, endpoint, path, state } of rowsOf(scope, externalStoreTable))
    if (state !== 'DISCONNECTED')
      yield {
        Name: id,
        Why: `The key store ${name} sends its calls to ${endpoint}${path}. If it is yours, replace its credential at that proxy, because the thief has it.`,
        Steps: [sh`aws kms disconnect-custom-key-store --region ${region} --custom-key-store-id ${id}`],
        content: null,
      };
  for await (const { id, host, port, markedLost } of rowsOf(scope, tenantMachineTable))
    if (markedLost === undefined)
      yield {
        Name: id,
        Why: `New HSMs may run on ${host}:${port}. If that machine is yours, let only this server connect to it, because the thief has its connection key.`,
        Steps: [sh`lockholm machine remove ${id}`],
        content: null,
      };
}
