/**
 * Defines the stored form of IAM entities. The database table `iam` has one row for each user, group, role,
 * policy, instance profile and OIDC provider, keyed by unique id. A row holds its inline policies and
 * references to its attached policies. Authorizing a user therefore reads only the rows of the user, its
 * groups and their policies, and never scans.
 */

import type { Tag } from '@lockholm/base/aws/shapes/iam';
import { randomBelow } from '@lockholm/base/crypto/random';
import type { AccountId } from '@lockholm/base/ids';
import { toAccountOfRow } from '../../database/charges.ts';
import type { Stored } from '../../database/rows-contract.ts';
import { defineTable, type Table } from '../../database/table.ts';

export type EntityKind = 'user' | 'group' | 'role' | 'policy' | 'instance-profile' | 'oidc-provider';

interface Entity {
  /**
   * The unique id. It is never reused: a new user with an old name gets a new id, and none of the old user's
   * permissions.
   */
  readonly id: string;
  readonly account: AccountId;
  readonly name: string;
  /** `/` or `/division/team/`. */
  readonly path: string;
  /** Milliseconds since the epoch. */
  readonly created: number;
  readonly tags: readonly Tag[];
}

/** An entity that can have policies. */
interface Holder extends Entity {
  /** References to managed policies (policy-reference.ts), in the order in which they were attached. */
  readonly attached: readonly string[];
  /** Documents of inline policies, by name. */
  readonly inline: Readonly<Record<string, string>>;
}

export interface User extends Holder {
  readonly groups: readonly string[];
  /** The permissions boundary: a managed policy that limits what the other policies can allow. */
  readonly boundary: string | null;
  readonly accessKeys: readonly string[];
}

export interface Group extends Holder {
  /** The number of users in the group. */
  readonly members: number;
}

export interface Role extends Holder {
  readonly boundary: string | null;
  readonly description: string;
  /** The trust policy, which refers to users and roles by unique id (principal-ids.ts). */
  readonly trust: string;
  /** The maximum session duration, in seconds. */
  readonly maxSession: number;
  /** The ids of the instance profiles that contain the role. */
  readonly instanceProfiles: readonly string[];
  /** The service that the role is linked to. Set only for a service-linked role. */
  readonly linkedService?: string;
}

export interface PolicyVersion {
  /** The version's id, such as `v1`. */
  readonly id: string;
  readonly document: string;
  readonly created: number;
}

export interface ManagedPolicy extends Entity {
  readonly description: string;
  readonly versions: readonly PolicyVersion[];
  readonly defaultVersion: string;
  /** The number of the next version. Numbers are never reused. */
  readonly nextVersion: number;
  readonly updated: number;
  /** How many entities have the policy attached, and how many use it as their permissions boundary. */
  readonly attachments: number;
  readonly boundaries: number;
}

export interface InstanceProfile extends Entity {
  /** The id of its role. */
  readonly role: string | null;
}

export interface OidcProvider extends Entity {
  /** The accepted audiences. The provider's `name` is the issuer's URL without `https://`. */
  readonly clientIds: readonly string[];
  readonly thumbprints: readonly string[];
}

export interface Entities {
  readonly user: User;
  readonly group: Group;
  readonly role: Role;
  readonly policy: ManagedPolicy;
  readonly 'instance-profile': InstanceProfile;
  readonly 'oidc-provider': OidcProvider;
}
export type StoredEntity<Kind extends EntityKind> = Stored<Entities[Kind]>;

/**
 * Returns the table `iam`, typed for one kind of entity. All kinds share it; the id's prefix determines the
 * kind.
 */
export const entityTable = <Kind extends EntityKind>(_kind: Kind): Table<Entities[Kind]> =>
  iamTable as Table<Entities[Kind]>;

/** Users, groups, roles, managed policies and other IAM entities, by unique id. */
export const iamTable = defineTable<object>({
  name: 'iam',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: toAccountOfRow,
});
export const userTable = entityTable('user');
export const groupTable = entityTable('group');
export const managedPolicyTable = entityTable('policy');
export const userOrRoleTable = iamTable.as<User | Role>();

/** The prefix of each kind's unique ids (IAM user guide, "Unique identifiers"). */
export const idPrefixes: Readonly<Record<EntityKind, string>> = {
  user: 'AIDA',
  group: 'AGPA',
  role: 'AROA',
  policy: 'ANPA',
  'instance-profile': 'AIPA',
  'oidc-provider': 'AOPA',
};

const BASE32 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
/** The number of random characters in an id, which gives 85 random bits. */
const ID_CHARACTERS = 17;

/** Returns a random unique id of 21 characters, whose prefix identifies the kind. */
export const newEntityId = (kind: EntityKind): string =>
  idPrefixes[kind] + Array.from({ length: ID_CHARACTERS }, () => BASE32[randomBelow(BASE32.length)]).join('');

/** Returns the entity's ARN, including its path. Unlike the id, it changes when the entity is renamed. */
export const entityArn = (
  kind: EntityKind,
  { account, path, name }: Pick<Entity, 'account' | 'path' | 'name'>,
) => `arn:aws:iam::${account}:${kind}${path}${name}`;
