/**
 * The IAM operations on the tags of users, roles, policies, instance profiles and OpenID Connect providers
 * (IAM API reference).
 */

import type { Tag } from '@lockholm/base/aws/shapes/iam';
import type { Entities, StoredEntity } from '@lockholm/platform/auth/directory/entity';
import type { Iam, IamCall } from '../dependencies.ts';
import { requireValidTags } from '../model/validation.ts';
import { operation } from '../operation.ts';
import { type EntityResolver, namedEntity } from '../requests/resolvers.ts';
import { anyPolicy, customerPolicyTo } from './managed-policies.ts';
import { namedProvider } from './oidc-providers.ts';
import { pageOfList } from './shared/paging.ts';

type Tagged = 'user' | 'role' | 'policy' | 'instance-profile' | 'oidc-provider';
type TaggedName = 'User' | 'Role' | 'Policy' | 'InstanceProfile' | 'OpenIDConnectProvider';
type AnyResolver<Found> = EntityResolver<never, Found>;

/**
 * Returns the Tag, Untag and List...Tags operations for one kind. The resolver `listed` returns undefined for
 * an entity that cannot have tags.
 */
function tagOperationsOf(
  name: TaggedName,
  kind: Tagged,
  changed: AnyResolver<StoredEntity<Tagged>>,
  listed: AnyResolver<StoredEntity<Tagged> | undefined> = changed,
) {
  // The input of each operation has the member that names an entity of its own kind.
  const on = changed as EntityResolver<unknown, StoredEntity<Tagged>>;
  const putTags = async (tags: readonly Tag[], entity: StoredEntity<Tagged>, call: IamCall, iam: Iam) =>
    call.commit(await iam.directory.change(kind, entity, { tags } as Partial<Entities[Tagged]>));
  return [
    operation(`Tag${name}`, {
      on,
      readOnly: false,
      run({ Tags }, call, entity, iam) {
        const added = requireValidTags(Tags);
        // Tag keys are case-insensitive (IAM user guide, "Tags for IAM resources").
        const merged = new Map([...entity.value.tags, ...added].map((tag) => [tag.Key.toLowerCase(), tag]));
        return putTags(requireValidTags([...merged.values()]), entity, call, iam);
      },
    }),
    operation(`Untag${name}`, {
      on,
      readOnly: false,
      run({ TagKeys }, call, entity, iam) {
        const removed = new Set(TagKeys.map((key) => key.toLowerCase()));
        const kept = entity.value.tags.filter(({ Key }) => !removed.has(Key.toLowerCase()));
        return putTags(kept, entity, call, iam);
      },
    }),
    operation(`List${name}Tags`, {
      on: listed as EntityResolver<unknown, StoredEntity<Tagged> | undefined>,
      readOnly: true,
      async run(input, _call, entity) {
        const tags = entity?.value.tags ?? [];
        // The marker is a position, because a tag key can be longer than a Marker.
        const ordered = tags
          .toSorted((a, b) => (a.Key < b.Key ? -1 : 1))
          .map((tag, index) => ({ tag, position: String(index).padStart(2, '0') }));
        const { items, ...page } = await pageOfList(input, ordered, ({ position }) => position);
        return { Tags: items.map(({ tag }) => tag), ...page };
      },
    }),
  ];
}

export const tagOperations = [
  ...tagOperationsOf('User', 'user', namedEntity('user', 'UserName')),
  ...tagOperationsOf('Role', 'role', namedEntity('role', 'RoleName')),
  ...tagOperationsOf(
    'InstanceProfile',
    'instance-profile',
    namedEntity('instance-profile', 'InstanceProfileName'),
  ),
  ...tagOperationsOf('OpenIDConnectProvider', 'oidc-provider', namedProvider),
  ...tagOperationsOf('Policy', 'policy', customerPolicyTo('tagged'), {
    resource: anyPolicy.resource,
    find: async (input, call, iam) => (await anyPolicy.find(input, call, iam)).stored,
  }),
];
