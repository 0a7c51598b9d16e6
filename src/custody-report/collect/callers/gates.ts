/**
 * Builds the "gates" for the custody report's search of who can access a resource (reach.ts). A gate is a
 * key, bucket, disk (a volume or snapshot), user or role as the authorizer sees it: its ARN, policy and
 * grants. It also lists the "attempts": the API calls that would read the data, assume the identity, or
 * change the permissions. A caller passes a gate if one of those calls is allowed.
 */

import { defaultKeyPolicy } from '@lockholm/base/aws/default-key-policy';
import { grantableOperations } from '@lockholm/base/aws/grant-operations';
import type { KeyUsageType } from '@lockholm/base/aws/shapes/kms';
import { type AccountId, HOME_REGION, rootArn } from '@lockholm/base/ids';
import { type Disk, holdersOf, type KeyHolder, type WaitingHolder, waitingHoldersOf } from '@lockholm/ebs';
import { arnOf, fixedKeyValues, type GrantRecord, Grants, type KeyRecord } from '@lockholm/kms';
import { userOrRoleArn } from '@lockholm/platform/auth/caller-sets';
import type { Role, User } from '@lockholm/platform/auth/directory/entity';
import { compileStored } from '@lockholm/platform/auth/permissions';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { type Effect, effectsByAction } from '@lockholm/platform/service/effects';
import type { FixedKeys } from '@lockholm/policy/bounds';
import { bucketArn, isBlocked, objectArn, policyReach, type StoredBucket } from '@lockholm/s3';
import { services } from '@lockholm/service-registry';
import type { KeyHistory } from '../shared/key-history.ts';
import type { Attempt } from './access-path.ts';
import { indirectAttempts } from './indirect-attempts.ts';

export interface Gate {
  readonly kind: 'key' | 'bucket' | 'disk' | 'role' | 'user' | 'account';
  readonly arn: string;
  readonly account: AccountId;
  /** The calls that read data or assume an identity come first, and those with a `condition` come last. */
  readonly attempts: readonly Attempt[];
  /**
   * Set for a key that does not exist yet, and may be created in any Region. Returns its ARN in a Region.
   * The attempts then name only the prefix of these ARNs.
   */
  readonly arnIn?: (region: string) => string;
  readonly policy?: string | undefined;
  /** The grants, keyed by the grantee's account ID or unique ID. */
  readonly grants?: ReadonlyMap<string, readonly GrantRecord[]>;
  /**
   * The principals whose connection key for a volume works. A key outlives its holder's access until the
   * server has checked it and has reached the volume host.
   */
  readonly holders?: readonly KeyHolder[];
  /** The principals whose connection key is suspended. They have no access through it. */
  readonly waiting?: readonly WaitingHolder[];
  /** The condition keys whose values the resource itself determines. */
  readonly keys?: FixedKeys;
  /** Whether only callers in the resource's own account can pass, regardless of the policy. */
  readonly isPrivate?: boolean;
  /** Whether the resource's own account can always pass, regardless of the policy. */
  readonly admitsOwner?: boolean;
  /** Further conditions under which the resource has the data in question, each in the form `if ...`. */
  readonly conditions?: readonly string[];
  /** Set if the search is to check that a reader of the resource may also use its keys. */
  readonly keyPermissions?: KeyPermissions | undefined;
}

/** The KMS permissions that a reader of a bucket or a disk needs: see key-permissions.ts. */
export interface KeyPermissions {
  /** For each key, its own gate, and its gate for the calls that S3 or EC2 makes for the reader. */
  readonly gates: readonly { readonly direct: Gate; readonly viaService: Gate }[];
  /** The ARNs of the keys whose policies the viewer cannot see. */
  readonly hidden: readonly string[];
  readonly hasCustomerKey: boolean;
  /** The number of keys of any kind. If there are several, a reader may be able to read only some objects. */
  readonly count: number;
}

const ASSUME_ROLE = 'sts:AssumeRole';
export const ASSUME_WITH_TOKEN = 'sts:AssumeRoleWithWebIdentity';
export const FEDERATE = 'sts:GetFederationToken';
const CREATE_ACCESS_KEY = 'iam:CreateAccessKey';

const byEffect = Map.groupBy(effectsByAction(services), ([, effect]) => effect);
const actionsWith = (effect: Effect, prefix = ''): readonly string[] =>
  (byEffect.get(effect) ?? []).map(([action]) => action).filter((action) => action.startsWith(prefix));

/** Whether the action reads data, or uses a key's secret. */
export const isReading = (action: string): boolean => actionsWith('reads').includes(action);

/**
 * Returns the actions that a gate checks for a question about `asked`. `reads` are the actions that read the
 * resource. They stand in for each other, so a question about one of them checks them all, and that one
 * first. For example, `kms:ReEncryptFrom` moves a ciphertext to a key with which the caller may decrypt.
 */
function checkedActions(reads: readonly string[], asked: string | undefined): readonly string[] {
  if (asked !== undefined && !isReading(asked)) return [asked];
  return reads.toSorted((a, b) => Number(b === asked) - Number(a === asked));
}

/** The key usage that each of these actions requires. */
const usages: Readonly<Record<string, KeyUsageType>> = {
  'kms:Decrypt': 'ENCRYPT_DECRYPT',
  'kms:ReEncryptFrom': 'ENCRYPT_DECRYPT',
  'kms:Sign': 'SIGN_VERIFY',
  'kms:GenerateMac': 'GENERATE_VERIFY_MAC',
  'kms:DeriveSharedSecret': 'KEY_AGREEMENT',
  'kms:Decapsulate': 'ENCAPSULATE_DECAPSULATE',
};

/** Returns the gate of a KMS key. `action` is the action in question: see `checkedActions`. */
export async function keyGate(rows: Rows, key: KeyRecord, action?: string): Promise<Gate> {
  const resource = arnOf(key);
  const grants = key.grants
    ? await new Grants(rows).list(key, undefined, Number.MAX_SAFE_INTEGER, () => true)
    : [];
  const isGrantable =
    action === undefined ||
    isReading(action) ||
    grantableOperations(key).some((name) => `kms:${name}` === action);
  return {
    kind: 'key',
    arn: resource,
    account: key.account,
    attempts: keyAttempts(resource, key, action, isGrantable),
    policy: key.policy,
    grants: Map.groupBy(grants, ({ grantee }) => grantee.split(':', 1)[0] ?? ''),
    keys: fixedKeyValues(key),
  };
}

function keyAttempts(
  resource: string,
  { usage, multiRegion }: Pick<KeyRecord, 'usage' | 'multiRegion'>,
  action?: string,
  isGrantable = true,
): readonly Attempt[] {
  const reads = actionsWith('reads', 'kms:').filter((each) => (usages[each] ?? usage) === usage);
  const applies: Readonly<Record<string, boolean>> = {
    'kms:CreateGrant': isGrantable,
    'kms:ReplicateKey': multiRegion,
    'kms:UpdatePrimaryRegion': multiRegion,
  };
  const changes = actionsWith('resource', 'kms:').filter((each) => applies[each] ?? true);
  return [
    ...checkedActions(reads, action).map((action) => ({ action, effect: 'reads', resource }) as const),
    ...indirectAttempts(changes.map((action) => ({ action, effect: 'resource', resource }))),
  ];
}

/** The ID of a simulated key, and the name of a simulated bucket. No real resource can have it. */
const NEW_RESOURCE = 'NEW';

/**
 * Returns the gate that a simulated key would have once it is created: the default key policy, and no tags
 * or grants. With default encryption, the gate is a new bucket without a policy.
 */
export function newKeyGate({ account, materials, isDefault }: KeyHistory): Gate {
  if (isDefault)
    return {
      kind: 'bucket',
      arn: bucketArn(NEW_RESOURCE),
      account,
      attempts: bucketAttempts(NEW_RESOURCE, { hasDeny: false, isPrivate: false }),
      admitsOwner: true,
    };
  const isImported = materials.some(({ wasOutside, sourceHsms }) => wasOutside || sourceHsms.length > 0);
  const isInHsms = materials.some(({ inHsm }) => inHsm !== undefined);
  const key = {
    account,
    region: HOME_REGION,
    origin: isInHsms ? 'AWS_CLOUDHSM' : isImported ? 'EXTERNAL' : 'AWS_KMS',
    keySpec: 'SYMMETRIC_DEFAULT',
    usage: 'ENCRYPT_DECRYPT',
    multiRegion: false,
    tags: [],
  } as const;
  const arnIn = (region: string) => `arn:aws:kms:${region}:${account}:key/${NEW_RESOURCE}`;
  return {
    kind: 'key',
    arn: arnIn('*'),
    account,
    attempts: keyAttempts('arn:aws:kms:', key).map((attempt) => ({ ...attempt, isPrefix: true })),
    arnIn,
    policy: defaultKeyPolicy(account),
    keys: fixedKeyValues(key),
  };
}

/**
 * Returns the gate of a bucket, or of one `object` in it. `action` is the action in question: see
 * `checkedActions`.
 */
export async function bucketGate(
  rows: Rows,
  { id, value }: StoredBucket,
  object?: string,
  action?: string,
): Promise<Gate> {
  const isPrivate = policyReach(value).isPublic && (await isBlocked('RestrictPublicBuckets', value, rows));
  const hasDeny = value.policy !== undefined && compileStored(value.policy, 'resource').deny.length > 0;
  return {
    kind: 'bucket',
    arn: bucketArn(id),
    account: value.account,
    attempts: bucketAttempts(id, { hasDeny, isPrivate }, object, action),
    policy: value.policy,
    isPrivate,
    // The root user can always replace the policy.
    admitsOwner: true,
  };
}

function bucketAttempts(
  bucket: string,
  { hasDeny, isPrivate }: { readonly hasDeny: boolean; readonly isPrivate: boolean },
  object?: string,
  action?: string,
): readonly Attempt[] {
  const resourceOf = (name: string) => {
    if (name.includes('Account')) return { resource: '*' };
    if (/Bucket|Configuration|Resource/.test(name)) return { resource: bucketArn(bucket) };
    return { resource: objectArn(bucket, object ?? ''), isPrefix: object === undefined };
  };
  const attempts = (effect: Attempt['effect'], actions: readonly string[]) =>
    actions.map((action) => ({ action, effect, ...resourceOf(action) }));
  const applies: Readonly<Record<string, boolean>> = {
    's3:DeleteBucketPolicy': hasDeny,
    's3:PutAccountPublicAccessBlock': isPrivate,
    's3:PutBucketPublicAccessBlock': isPrivate,
  };
  const changes = actionsWith('resource', 's3:').filter((each) => applies[each] ?? true);
  return [
    ...attempts('reads', checkedActions(actionsWith('reads', 's3:'), action)),
    ...indirectAttempts(attempts('resource', changes)),
  ];
}

/** Actions that are authorized against a volume or snapshot, but give no access to that disk's content. */
const harmlessOn: Readonly<Record<Disk['kind'], readonly string[]>> = {
  volume: [
    'ec2:CreateVolume',
    'ec2:CopySnapshot',
    'ec2:ModifySnapshotAttribute',
    'ebs:GetSnapshotBlock',
    'ebs:StartSnapshot',
  ],
  snapshot: ['ec2:CreateSnapshot', 'ec2:AttachVolume', 'ec2:ModifyVolume'],
};

/**
 * Returns the gate of a volume or snapshot. Sharing is modelled as a policy with one statement for each
 * account. `action` is the action in question: see `checkedActions`.
 */
export function diskGate({ kind, arn, account, sharedWith, attachment }: Disk, action?: string): Gate {
  const actions = (effect: Effect) =>
    ['ebs:', 'ec2:']
      .flatMap((prefix) => actionsWith(effect, prefix))
      .filter((each) => !harmlessOn[kind].includes(each));
  const attempts = (effect: Attempt['effect'], all: readonly string[] = actions(effect)) =>
    all.map((each) => ({ action: each, effect, resource: arn }));
  const Statement = sharedWith.map((id) => ({
    Sid: id,
    Effect: 'Allow',
    Principal: { AWS: rootArn(id as AccountId) },
    Action: actions('reads'),
    Resource: arn,
  }));
  return {
    kind: 'disk',
    arn,
    account,
    attempts: [
      ...attempts('reads', checkedActions(actions('reads'), action)),
      ...indirectAttempts(attempts('resource')),
    ],
    policy: Statement.length > 0 ? JSON.stringify({ Version: '2012-10-17', Statement }) : undefined,
    ...((action === undefined || isReading(action)) && {
      holders: holdersOf(attachment),
      waiting: waitingHoldersOf(attachment),
    }),
    admitsOwner: true,
  };
}

export const KEPT_CONNECTION_KEY =
  'if it kept the connection key, until the volume host has stopped that key';

/** Whether the user or role with this unique id and ARN is one of the gate's `holders`. */
export const isHolder = ({ holders = [] }: Gate, { id, name }: { id: string; name: string }): boolean =>
  holders.some((holder) => (holder.id === undefined ? holder.arn === name : holder.id === id));

/** Returns the gates of the disks that may have content of `subject`. */
export const relativeGates = (subject: Disk, relatives: readonly Disk[]): readonly Gate[] =>
  relatives.map((each) => ({
    ...diskGate(each),
    ...(each.id !== subject.id && { conditions: [`if it has content of ${subject.id}`] }),
  }));

/** Returns the gate of a user or role, whose attempts are the calls that obtain its credentials. */
export function entityGate(entity: User | Role): Gate {
  const arn = userOrRoleArn(entity);
  const by = (...actions: readonly string[]) =>
    actions.map((action) => ({ action, effect: 'becomes', resource: arn }) as const);
  const common = { arn, account: entity.account, admitsOwner: true };
  return 'trust' in entity
    ? { ...common, kind: 'role', attempts: by(ASSUME_ROLE, ASSUME_WITH_TOKEN), policy: entity.trust }
    : { ...common, kind: 'user', attempts: by(CREATE_ACCESS_KEY), isPrivate: true };
}

/**
 * The actions that take over an account. Any action that yields a principal's credentials counts as a
 * takeover, unless `entityGate` or steps.ts models it precisely.
 */
export const takeovers: readonly Attempt[] = indirectAttempts(
  [...actionsWith('account'), ...actionsWith('becomes')]
    .filter((action) => ![ASSUME_ROLE, ASSUME_WITH_TOKEN, CREATE_ACCESS_KEY, FEDERATE].includes(action))
    .flatMap((action): readonly Attempt[] => [
      { action, effect: 'account', resource: `arn:aws:${action.split(':', 1)[0]}:`, isPrefix: true },
      { action, effect: 'account', resource: '*' },
    ]),
);
