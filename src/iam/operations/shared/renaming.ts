/** The shared implementation of UpdateUser and UpdateGroup, which give an entity a new name or path. */
import { entityArn, type StoredEntity } from '@lockholm/platform/auth/directory/entity';
import type { Iam, IamCall } from '../../dependencies.ts';
import { entityNamedBy } from '../../requests/resolvers.ts';

interface Renaming {
  readonly name: string;
  readonly newName: string | undefined;
  readonly newPath: string | undefined;
}

const changesOf = ({ newName, newPath }: Renaming) => ({
  ...(newPath !== undefined && { path: newPath }),
  ...(newName !== undefined && { name: newName }),
});

/**
 * Returns the definition of a rename operation. The caller also needs permission for the new ARN (IAM API
 * reference, "UpdateUser"). Otherwise a user who may update itself could move into a path that policies
 * trust.
 */
export const renaming = <Input>(
  kind: 'user' | 'group',
  action: 'iam:UpdateGroup' | 'iam:UpdateUser',
  read: (input: Input) => Renaming,
) => ({
  on: {
    ...entityNamedBy(kind, (input: Input) => read(input).name),
    async alsoNeeds(input: Input, { account }: IamCall, { directory }: Iam) {
      const asked = read(input);
      const found = await directory.find(account, kind, asked.name);
      if (found === undefined) return [];
      const entity = entityArn(kind, found.value);
      const resource = entityArn(kind, { ...found.value, ...changesOf(asked) });
      return resource === entity ? [] : [{ action, resource, entity }];
    },
  },
  readOnly: false,
  async run(input: Input, call: IamCall, entity: StoredEntity<'user' | 'group'>, { directory }: Iam) {
    await call.commit(await directory.change(kind, entity, changesOf(read(input))));
  },
});
