/**
 * Builds the authorization targets of EC2 calls. A target is an action, a resource ARN and the values of its
 * condition keys, as listed in AWS's service authorization reference for EC2.
 */
import type { Target } from '@lockholm/base/aws/call';
import type { AccountRegion } from '@lockholm/base/ids';
import { type AnyTags, type TagFacts, tagCondition } from '@lockholm/platform/auth/tag-conditions';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import type { Resolver } from '@lockholm/platform/service/operation';
import type { Ec2 } from '../dependencies.ts';
import { invalidValue } from '../errors.ts';
import type { SnapshotRecord, VolumeRecord } from '../model/rows.ts';
import { zoneIdOf } from '../model/zones.ts';
import {
  findOwnSnapshot,
  findVolume,
  sharingPolicy,
  snapshotResource,
  volumeResource,
} from '../resources.ts';

type Value = string | number | boolean | readonly string[] | undefined;
/**
 * Values by the lower-case name of their condition key. A function is called only if a policy tests its key.
 */
export type Keys = Readonly<Record<string, Value | (() => Promise<Value>)>>;

/** The condition values that come from the request. They override the values that come from the resource. */
export interface RequestFacts extends Partial<Omit<TagFacts, 'resource'>> {
  readonly keys?: Keys;
}

/** The API model does not limit the length of ids, but a call's ARNs must fit in its audit event. */
const MAX_ARN_LENGTH = 256;

function toValues(value: Value) {
  const values = [value ?? []].flat().map(String);
  return values.length === 0 ? undefined : values;
}

function target(
  action: string,
  { account, region }: AccountRegion,
  resource: string,
  own: Keys = {},
  tags?: AnyTags,
  { keys, added, removed }: RequestFacts = {},
): Target {
  if (resource.length > MAX_ARN_LENGTH) throw invalidValue('An id is too long.');
  const all: Keys = { 'ec2:region': region, ...own, ...keys };
  return {
    action,
    resource,
    account,
    conditions(key) {
      if (!Object.hasOwn(all, key))
        return tagCondition(key.replace(/^ec2:resourcetag\//, 'aws:resourcetag/'), {
          resource: tags,
          added,
          removed,
        });
      const value = all[key];
      return typeof value === 'function' ? value().then(toValues) : toValues(value);
    },
  };
}

const zoneKeys = (zone: string | undefined): Keys => ({
  'ec2:availabilityzone': zone,
  'ec2:availabilityzoneid': zone && zoneIdOf(zone),
});

export const sizeKeys = ({ size, performance }: Partial<VolumeRecord>): Keys => ({
  'ec2:volumeiops': performance?.iops,
  'ec2:volumesize': size,
  'ec2:volumethroughput': performance?.throughput,
  'ec2:volumetype': performance?.type,
});

export function volumeTarget(
  action: string,
  scope: AccountRegion,
  id: string,
  volume?: Partial<VolumeRecord>,
  request?: RequestFacts,
): Target {
  const keys = volume && {
    ...zoneKeys(volume.zone),
    ...sizeKeys(volume),
    'ec2:encrypted': volume.dataKey !== undefined,
    'ec2:parentsnapshot': volume.snapshotId && snapshotResource.arn(scope, volume.snapshotId),
  };
  return target(
    action,
    scope,
    volumeResource.arn(scope, id),
    { 'ec2:volumeid': id, ...keys },
    volume?.tags,
    request,
  );
}

/**
 * Returns the target for an action on a snapshot. As on AWS, the owner's tags do not exist for an account
 * that the snapshot is shared with.
 */
export function snapshotTarget(
  action: string,
  scope: AccountRegion,
  id: string,
  snapshot?: SnapshotRecord,
  request?: RequestFacts,
): Target {
  const owner = snapshot ?? scope;
  const keys = {
    'ec2:snapshotid': id,
    'ec2:owner': owner.account,
    ...(snapshot && {
      'ec2:encrypted': snapshot.dataKey !== undefined,
      'ec2:parentvolume': volumeResource.arn(snapshot, snapshot.volumeId),
      'ec2:snapshottime': new Date(snapshot.created).toISOString(),
      'ec2:volumesize': snapshot.size,
    }),
  };
  const isOwn = owner.account === scope.account;
  const policy = snapshot && !isOwn ? sharingPolicy(snapshot) : undefined;
  return {
    ...target(
      action,
      owner,
      snapshotResource.arn(owner, id),
      keys,
      isOwn ? snapshot?.tags : undefined,
      request,
    ),
    ...(policy !== undefined && { policy }),
  };
}

/**
 * Returns the targets for creating a resource. With tags, the call also needs the action CreateTags, for
 * which the condition key `ec2:CreateAction` is set.
 */
export function withTagging(creation: Target, tags: readonly unknown[]): readonly Target[] {
  if (tags.length === 0) return [creation];
  const conditions = (key: string) =>
    key === 'ec2:createaction' ? creation.action.split(':').slice(1) : creation.conditions?.(key);
  return [creation, { ...creation, action: 'ec2:CreateTags', conditions }];
}

/** Returns `ec2:Attribute` and `ec2:Attribute/<name>` for the attributes that a request sets. */
export function attributeKeys(attributes: Readonly<Record<string, Value>>): Keys {
  const given = Object.entries(attributes).filter(([, value]) => value !== undefined);
  return {
    'ec2:attribute': given.map(([name]) => name),
    ...Object.fromEntries(given.map(([name, value]) => [`ec2:attribute/${name.toLowerCase()}`, value])),
  };
}

/**
 * Returns `all`, and for each value of each `singleValued` condition key a copy of `all` in which that key
 * has only that value. Each set is authorized separately, so that one allowed value cannot authorize the
 * others.
 */
export const eachValueOf = (all: Keys, singleValued: readonly string[]): readonly Keys[] => [
  all,
  ...singleValued.flatMap((name) => [all[name] ?? []].flat().map((value) => ({ ...all, [name]: value }))),
];

/** The resolver for operations that name no resource. They are authorized against `*`. */
export const onRegion: Resolver<unknown, null, unknown> = (_input, call, _ec2, action) => ({
  resolved: () => null,
  targets: [target(action, call, '*')],
});

/** Resolves VolumeId. The call is authorized once for each set of keys that `viewsOf` returns. */
export const onVolume =
  <Input extends { readonly VolumeId: string }>(
    viewsOf: (input: Input, volume: VolumeRecord | undefined) => readonly Keys[] = () => [{}],
  ): NoInfer<Resolver<Input, Stored<VolumeRecord>, Ec2>> =>
  async (input, call, { rows }, action) => {
    const found = await findVolume(rows, call, input.VolumeId);
    return {
      resolved: () => volumeResource.require(found, input.VolumeId),
      targets: viewsOf(input, found?.value).map((keys) =>
        volumeTarget(action, call, input.VolumeId, found?.value, { keys }),
      ),
    };
  };

/**
 * Resolves SnapshotId among the account's own snapshots. The call is authorized once for each set of keys
 * that `viewsOf` returns.
 */
export const onOwnSnapshot =
  <Input extends { readonly SnapshotId: string }>(
    viewsOf: (input: Input) => readonly Keys[] = () => [{}],
  ): NoInfer<Resolver<Input, Stored<SnapshotRecord>, Ec2>> =>
  async (input, call, { rows }, action) => {
    const found = await findOwnSnapshot(rows, call, input.SnapshotId);
    return {
      resolved: () => snapshotResource.require(found, input.SnapshotId),
      targets: viewsOf(input).map((keys) =>
        snapshotTarget(action, call, input.SnapshotId, found?.value, { keys }),
      ),
    };
  };

/**
 * Authorizes against the volume and the instance, which defaults to the one that the volume is attached to.
 */
export const onAttachment: Resolver<
  { readonly VolumeId: string; readonly InstanceId?: string | undefined },
  Stored<VolumeRecord>,
  Ec2
> = async ({ VolumeId, InstanceId }, call, { rows }, action) => {
  const found = await findVolume(rows, call, VolumeId);
  return {
    resolved: () => volumeResource.require(found, VolumeId),
    targets: attachmentTargets(action, call, VolumeId, found?.value, InstanceId),
  };
};

function attachmentTargets(
  action: string,
  scope: AccountRegion,
  id: string,
  volume: VolumeRecord | undefined,
  instance = volume?.attachment?.instanceId,
): readonly Target[] {
  const own = volumeTarget(action, scope, id, volume);
  if (instance === undefined) return [own];
  const arn = `arn:aws:ec2:${scope.region}:${scope.account}:instance/${instance}`;
  return [own, target(action, scope, arn, { 'ec2:instanceid': instance, ...zoneKeys(volume?.zone) })];
}

/** Returns the targets for holding a connection key: its own action, and those of attaching the volume. */
export const connectionTargets = (
  scope: AccountRegion,
  id: string,
  volume: VolumeRecord | undefined,
): readonly Target[] => [
  volumeTarget('lockholm:GetVolumeConnection', scope, id, volume),
  ...attachmentTargets('ec2:AttachVolume', scope, id, volume),
];
