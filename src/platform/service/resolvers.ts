/**
 * The common resolvers, which an operation names in its `on` member. A resolver finds the resource that a
 * request names, and returns the targets (actions and resources) to authorize, with their tag conditions and
 * resource policy.
 */
// Without `NoInfer` in the return types, TypeScript would infer the parameters of `run` too early.

import type { Target } from '@lockholm/base/aws/call';
import { accountRegionPrefix } from '@lockholm/base/ids';
import type { Fields } from '../api/services.ts';
import type { AnyTags, TagFacts } from '../auth/tag-conditions.ts';
import { tagCondition, tagKeys } from '../auth/tag-conditions.ts';
import type { Rows, Stored } from '../database/rows-contract.ts';
import type { Resolver } from './operation.ts';
import type { ResourceName, ResourceType } from './resource.ts';
import { parseResourceArn } from './resource.ts';

const ADDED = ['Tags', 'TagList'];
const REMOVED = ['TagKeys', 'TagKeyList'];
/** The input members that supply `aws:RequestTag` and `aws:TagKeys`. */
export const TAG_MEMBERS: readonly string[] = [...ADDED, ...REMOVED, 'TagSpecifications'];

const firstOf = (input: unknown, members: readonly string[]): unknown =>
  members.map((member) => (input as Fields)[member]).find((value) => value !== undefined);

function addedTags(input: unknown): AnyTags | undefined {
  const { TagSpecifications } = input as { readonly TagSpecifications?: readonly Fields[] };
  return (TagSpecifications?.flatMap(({ Tags = [] }) => Tags) ?? firstOf(input, ADDED)) as
    | AnyTags
    | undefined;
}

function tagConditions(input: unknown, resource?: AnyTags) {
  const tags = { resource, added: addedTags(input), removed: firstOf(input, REMOVED) } as TagFacts;
  return (key: string) => tagCondition(key, tags);
}

/**
 * Builds the authorization target for a resource. `newTags` count as the tags of a resource that does not
 * exist yet.
 */
function targetOf<Row>(
  { arn, tags, policy }: ResourceType<Row>,
  at: ResourceName,
  found: Stored<Row> | undefined,
  input: unknown,
  newTags?: AnyTags,
): Omit<Target, 'action'> {
  const document = found && policy !== 'none' ? policy.of(found.value) : undefined;
  return {
    resource: arn(at, at.name),
    account: at.account,
    conditions: tagConditions(input, found && tags !== 'none' ? tags.of(found.value) : newTags),
    ...(document !== undefined && { policy: document }),
  };
}

/** The resolver for an operation on the account and Region, which is authorized against `*`. */
export const noResource: Resolver<unknown, null, unknown> = (input, { account }, _deps, action) => ({
  resolved: () => null,
  targets: [{ action, resource: '*', account, conditions: tagConditions(input) }],
});

/** The resolver for an operation that any authenticated caller may use, regardless of policies. */
export const anyCaller: Resolver<unknown, null, unknown> = (_input, { account }, _deps, action) => ({
  resolved: () => null,
  targets: [{ action, resource: '*', account, needsNoPermission: true }],
});

/**
 * Returns the resolver for an operation on the resource whose name or ARN is in `member`. `run` receives the
 * resource's database row. A resource of another account is found only by its ARN, and only if its type has
 * policies.
 */
export const existing =
  <Row, Member extends string>(
    type: ResourceType<Row>,
    member: Member,
  ): NoInfer<Resolver<Readonly<Record<Member, string>>, Stored<Row>, { readonly rows: Rows }>> =>
  async (input, call, { rows }, action) => {
    const given = input[member];
    const at = parseResourceArn(type, given, call) ?? {
      account: call.account,
      region: call.region,
      name: given,
    };
    const isVisible = at.region === call.region && (at.account === call.account || type.policy !== 'none');
    const found = isVisible ? await type.find(rows, at) : undefined;
    return {
      resolved: () => type.require(found, given),
      targets: [{ ...targetOf(type, at, found, input), action }],
    };
  };

interface NewResource<Row> extends Readonly<Record<'id' | 'name' | 'arn', string>> {
  /**
   * The existing row with this name, if any. The call was then authorized with that row's tags and policy, so
   * it may replace the row.
   */
  readonly found: Stored<Row> | undefined;
}

/**
 * Returns the resolver for an operation that creates a resource, named by an input member or by a function
 * that generates an id. With tags, the caller also needs permission to tag.
 */
export const created =
  <Row, Member extends string = never>(
    type: ResourceType<Row>,
    naming: Member | (() => string),
  ): NoInfer<Resolver<Readonly<Record<Member, string>>, NewResource<Row>, { readonly rows: Rows }>> =>
  async (input, { account, region }, { rows }, action) => {
    const name = typeof naming === 'function' ? naming() : input[naming];
    const at = { account, region, name };
    const found = await type.find(rows, at);
    const added = addedTags(input);
    const actions = type.tags !== 'none' && tagKeys(added) ? [action, type.tags.action] : [action];
    const target = targetOf(type, at, found, input, added);
    return {
      resolved: () => ({ id: accountRegionPrefix(at) + name, name, arn: target.resource, found }),
      targets: actions.map((each) => ({ ...target, action: each })),
    };
  };
