/**
 * The resolvers that IAM operations pass as `on`. A resolver returns the ARN to authorize the call against,
 * and afterwards loads the entity. Finding the ARN needs a lookup, because it contains a path that requests
 * omit. Entities belong to no Region.
 */

import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import { type EntityKind, entityArn, type StoredEntity } from '@lockholm/platform/auth/directory/entity';
import type { Iam, IamCall } from '../dependencies.ts';
import type { effects } from '../model/access-by-action.ts';

interface AdditionalPermission {
  readonly action: `iam:${keyof typeof effects}`;
  readonly resource: string;
  /** The ARN of the entity whose tags and permissions boundary supply the condition values. */
  readonly entity: string;
  /** Condition values specific to this permission, by lower-case key. */
  readonly values?: Readonly<Record<string, string>>;
}

export interface EntityResolver<Input, Found> {
  /**
   * Returns the ARN of the entity in the input, whether or not it exists; `*` for account-wide operations.
   */
  readonly resource: (input: Input, call: IamCall, iam: Iam) => MaybePromise<string>;
  /** Returns the permissions that the caller needs in addition to the operation's own. */
  readonly alsoNeeds?: (
    input: Input,
    call: IamCall,
    iam: Iam,
  ) => MaybePromise<readonly AdditionalPermission[]>;
  /** Returns what `run` works on. It is called only after authorization, so it may throw NoSuchEntity. */
  readonly find: (input: Input, call: IamCall, iam: Iam) => MaybePromise<Found>;
}

type Naming<Member extends string> = Readonly<Record<Member, string>>;

/** Returns the resolver for an operation that is authorized against an ARN, and looks up nothing. */
export const byArn = <Input>(
  resource: EntityResolver<Input, null>['resource'],
): EntityResolver<Input, null> => ({
  resource,
  find: () => null,
});

/** The resolver for an account-wide operation, which is authorized against the resource `*`. */
export const wholeAccount = byArn<unknown>(() => '*');

/**
 * Returns the resolver for an operation that creates an entity. The call is authorized against the ARN that
 * the entity will have.
 */
export const newEntity = <Member extends string>(
  kind: EntityKind,
  member: Member,
): NoInfer<EntityResolver<Naming<Member> & { readonly Path?: string | undefined }, null>> =>
  byArn((input, { account }) => entityArn(kind, { account, path: input.Path ?? '/', name: input[member] }));

/** Returns the resolver for an operation on the entity whose name `nameIn` takes from the input. */
export const entityNamedBy = <Kind extends EntityKind, Input>(
  kind: Kind,
  nameIn: (input: Input) => string,
): EntityResolver<Input, StoredEntity<Kind>> => ({
  resource: (input, call, iam) => arnOfNamed(call, iam, kind, nameIn(input)),
  find: (input, { account }, { directory }) => directory.require(account, kind, nameIn(input)),
});

/** Returns the resolver for an operation on the entity named by `input[member]`. */
export const namedEntity = <Kind extends EntityKind, Member extends string>(
  kind: Kind,
  member: Member,
): NoInfer<EntityResolver<Naming<Member>, StoredEntity<Kind>>> =>
  entityNamedBy(kind, (input) => input[member]);

/** Returns the ARN of the entity with this name. If it does not exist, the path is assumed to be `/`. */
export async function arnOfNamed(
  { account }: IamCall,
  { directory }: Iam,
  kind: EntityKind,
  name: string,
): Promise<string> {
  const found = await directory.find(account, kind, name);
  return entityArn(kind, found?.value ?? { account, path: '/', name });
}
