/** IAM API reference: tags of users, roles, policies, instance profiles and OpenID Connect providers. */
import type { Tag } from '../../../core/shapes/iam.ts';
import type { Entities, StoredEntity } from '../../../platform/auth/directory/entity.ts';
import type { IamRow } from '../handler.ts';
import type { Iam, IamCall } from '../iam.ts';
import { type PageRequest, pageOfList } from '../paging.ts';
import { requireValidTags } from '../rules.ts';

type Tagged = 'user' | 'role' | 'policy' | 'instance-profile' | 'oidc-provider';
type Input = Readonly<Record<string, unknown>>;

interface Subject {
  readonly name: 'User' | 'Role' | 'Policy' | 'InstanceProfile' | 'OpenIDConnectProvider';
  readonly kind: Tagged;
  resource(input: Input, call: IamCall, iam: Iam): Promise<string> | string;
  find(input: Input, call: IamCall, iam: Iam): Promise<StoredEntity<Tagged>>;
  /** Replaces `find` for listings. Returns undefined for an entity that cannot have tags. */
  read?(input: Input, call: IamCall, iam: Iam): Promise<StoredEntity<Tagged> | undefined>;
}

/** Returns the Tag, Untag and List...Tags operations for one kind, by operation name. */
export function tagOperations({
  name,
  kind,
  resource,
  find,
  read = find,
}: Subject): Readonly<Record<string, IamRow>> {
  const change = (changed: (tags: readonly Tag[], input: Input) => readonly Tag[]): IamRow => ({
    readOnly: false,
    resource,
    async run(input: Input, call: IamCall, iam: Iam) {
      const entity = await find(input, call, iam);
      const tags = changed(entity.value.tags, input);
      await call.commit(await iam.directory.change(kind, entity, { tags } as Partial<Entities[Tagged]>));
    },
  });
  return {
    [`Tag${name}`]: change((present, { Tags }) => {
      const added = requireValidTags(Tags as readonly Tag[]);
      // Tag keys are case-insensitive (IAM user guide, "Tags for IAM resources").
      const merged = new Map([...present, ...added].map((tag) => [tag.Key.toLowerCase(), tag]));
      return requireValidTags([...merged.values()]);
    }),
    [`Untag${name}`]: change((present, { TagKeys }) => {
      const removed = new Set((TagKeys as readonly string[]).map((key) => key.toLowerCase()));
      return present.filter(({ Key }) => !removed.has(Key.toLowerCase()));
    }),
    [`List${name}Tags`]: {
      readOnly: true,
      resource,
      async run(input: Input & PageRequest, call: IamCall, iam: Iam) {
        const tags = (await read(input, call, iam))?.value.tags ?? [];
        // The marker is a position, because a key can be longer than a Marker.
        const ordered = tags
          .toSorted((a, b) => (a.Key < b.Key ? -1 : 1))
          .map((tag, index) => ({ tag, position: String(index).padStart(2, '0') }));
        const { items, ...page } = await pageOfList(input, ordered, ({ position }) => position);
        return { Tags: items.map(({ tag }) => tag), ...page };
      },
    },
  };
}
