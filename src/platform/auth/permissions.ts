/**
 * Collects and compiles the policies that apply to a caller. Once the database rows of the caller and its
 * policies are cached, a decision reads nothing from the database. Compiled policies are keyed by row object,
 * so an updated row is recompiled automatically.
 */

import type { Caller, SessionClaims } from '@lockholm/base/aws/call';
import { cacheKeyOf, LruCache, MIB } from '@lockholm/base/lru-cache';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { type CompiledPolicy, compilePolicy } from '@lockholm/policy/compile';
import { compiledSize } from '@lockholm/policy/compiled-size';
import type { Policies } from '@lockholm/policy/decide';
import { type Attachment, PolicyError, parsePolicy } from '@lockholm/policy/document';
import { retryConflicts } from '../database/conflict.ts';
import { StoreError } from '../database/contract.ts';
import type { Rows } from '../database/rows-contract.ts';
import type { Table } from '../database/table.ts';
import {
  type EntityKind,
  entityArn,
  type Group,
  groupTable,
  type ManagedPolicy,
  managedPolicyTable,
  type Role,
  type User,
  userOrRoleTable,
} from './directory/entity.ts';
import { awsPolicies } from './directory/managed-policies.ts';
import { defaultDocument } from './directory/policy-reference.ts';

export interface Permissions extends Pick<Policies, 'identity' | 'boundary' | 'session'> {
  /** The tags of the user or role, overridden by session tags, by lower-case key. */
  readonly tags: ReadonlyMap<string, string>;
}

type Entity = User | Group | Role;
const NO_TAGS: ReadonlyMap<string, string> = new Map();
const sizeOf = (policies: readonly CompiledPolicy[]): number =>
  policies.reduce((sum, policy) => sum + compiledSize(policy), 0);
/** The root of an account needs no policy for its own resources. */
const ROOT_PERMISSIONS: Permissions = { tags: NO_TAGS };

/** Returns a row's value, null if it is known to be deleted, or undefined if it must be loaded first. */
type Lookup = <Row extends Entity | ManagedPolicy>(table: Table<Row>, id: string) => Row | null | undefined;

/**
 * Looks up a caller's permissions, synchronously if all its rows are cached. A deleted user or role has no
 * permissions.
 */
export class CallerPermissions {
  readonly #rows: Rows;
  readonly #compiled = new LruCache({ bytes: 128 * MIB, sizeOf });
  /**
   * Keeps evicted policies reachable until they are garbage collected, so that a caller whose policies exceed
   * the cache does not recompile them for every call.
   */
  readonly #uncollected = new WeakMap<Entity | ManagedPolicy, WeakRef<readonly CompiledPolicy[]>>();
  readonly #tags = new WeakMap<Entity, ReadonlyMap<string, string>>();
  /** The compiled AWS managed policies, by ARN. */
  readonly #aws = new Map<string, CompiledPolicy>();
  /** The compiled session policies, keyed by access key id, which no two sessions share. */
  readonly #sessions = new LruCache({ bytes: 32 * MIB, sizeOf });

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  get(caller: Caller): Permissions | Promise<Permissions> {
    if (caller.type === 'Root' && caller.session === undefined) return ROOT_PERMISSIONS;
    if (['WebIdentityUser', 'AWSService', 'XksProxy', 'Anonymous'].includes(caller.type))
      return { tags: NO_TAGS };
    return this.#collect(caller, this.#peekCompiled) ?? retryConflicts(() => this.#load(caller));
  }

  /**
   * Looks up a row only if it is cached and already compiled. Compilation is left to `#load`, because a
   * caller can have over a hundred policies.
   */
  readonly #peekCompiled: Lookup = (table, id) => {
    const row = this.#rows.peek(table, id)?.value;
    return row && this.#compiledOf(row) && row;
  };

  /**
   * Assembles the caller's permissions, or returns undefined if a required row is missing. It is synchronous,
   * so it sees a consistent state of the cache.
   */
  #collect(caller: Caller, lookup: Lookup): Permissions | undefined {
    const { session } = caller;
    const limits = session === undefined ? {} : this.#sessionPolicies(session, lookup);
    if (limits === undefined) return undefined;
    if (caller.type === 'Root') return { ...ROOT_PERMISSIONS, ...limits };
    if (session?.source === '') {
      // A federated session that a root user created has only the permissions in its session policies.
      const allowed = limits.session ?? [];
      return { identity: allowed, session: allowed, tags: tagMap(session.tags ?? []) };
    }
    const entity = lookup(userOrRoleTable, sourceOf(caller));
    if (entity === undefined) return undefined;
    if (entity === null) return { identity: [], tags: NO_TAGS };
    const identity = this.#policiesOf(entity, lookup);
    const boundary = entity.boundary === null ? undefined : this.#policy(entity.boundary, lookup);
    if (identity === undefined || (entity.boundary !== null && !boundary)) return undefined;
    return {
      identity,
      ...(boundary && { boundary: [boundary] }),
      ...limits,
      tags: this.#tagsOf(entity, session),
    };
  }

  /**
   * Loads and compiles all rows that the caller's permissions depend on. It keeps its own copies, because a
   * row that is being changed may not be cached. Rejects with StoreError `conflict` if the set of required
   * rows changed meanwhile.
   */
  async #load(caller: Caller): Promise<Permissions> {
    const loaded = new Map<string, Entity | ManagedPolicy | null>();
    const load = async <Row extends Entity | ManagedPolicy>(table: Table<Row>, id: string) => {
      const row = (await this.#rows.get(table, id))?.value;
      loaded.set(`${table.name}/${id}`, row ?? null);
      return row;
    };
    const source = sourceOf(caller);
    const entity = source === '' ? undefined : await load(userOrRoleTable, source);
    const groups = await Promise.all(
      (entity && 'groups' in entity ? entity.groups : []).map((id) => load(groupTable, id)),
    );
    const references = [
      ...[entity, ...groups].flatMap((holder) => holder?.attached ?? []),
      ...(caller.session?.managed ?? []),
      entity?.boundary ?? '',
    ];
    const stored = references.filter((reference) => reference !== '' && !awsPolicies.has(reference));
    await Promise.all(stored.map((id) => load(managedPolicyTable, id)));
    for (const row of loaded.values()) {
      if (row !== null) this.#compileOnce(row);
      await yieldIfDue();
    }
    const found = this.#collect(
      caller,
      <Row>(table: Table<Row>, id: string) =>
        this.#rows.peek(table, id)?.value ?? (loaded.get(`${table.name}/${id}`) as Row | null | undefined),
    );
    if (found === undefined)
      throw new StoreError('conflict', `the permissions of ${source} could not be loaded`);
    return found;
  }

  #policiesOf(entity: Entity, lookup: Lookup): readonly CompiledPolicy[] | undefined {
    const policies = [...this.#compileOnce(entity)];
    for (const reference of entity.attached) {
      const policy = this.#policy(reference, lookup);
      if (!policy) return undefined;
      policies.push(policy);
    }
    for (const id of 'groups' in entity ? entity.groups : []) {
      const group = lookup(groupTable, id);
      const inherited = group && this.#policiesOf(group, lookup);
      if (!inherited) return undefined;
      policies.push(...inherited);
    }
    return policies;
  }

  #compiledOf(row: Entity | ManagedPolicy): readonly CompiledPolicy[] | undefined {
    return this.#compiled.get(cacheKeyOf(row)) ?? this.#uncollected.get(row)?.deref();
  }

  /** Returns the inline policies of an entity, or the default version of a managed policy. */
  #compileOnce(row: Entity | ManagedPolicy): readonly CompiledPolicy[] {
    const known = this.#compiledOf(row);
    if (known !== undefined) return known;
    const policies =
      'inline' in row
        ? Object.entries(row.inline).map(([name, text]) => compile(text, inlinePolicyName(row, name)))
        : [compile(defaultDocument(row), entityArn('policy', row))];
    this.#compiled.set(cacheKeyOf(row), policies);
    this.#uncollected.set(row, new WeakRef(policies));
    return policies;
  }

  #policy(reference: string, lookup: Lookup): CompiledPolicy | null | undefined {
    const aws = awsPolicies.get(reference);
    if (aws !== undefined) {
      const known = this.#aws.get(reference) ?? compile(aws.document, aws.arn);
      this.#aws.set(reference, known);
      return known;
    }
    const row = lookup(managedPolicyTable, reference);
    return row && this.#compileOnce(row)[0];
  }

  /** Returns undefined if a policy must be loaded first. A deleted policy allows nothing. */
  #sessionPolicies(
    { accessKeyId, policies, managed }: SessionClaims,
    lookup: Lookup,
  ): Pick<Permissions, 'session'> | undefined {
    if (policies === undefined && managed === undefined) return {};
    const inline = this.#sessions.getOrCreate(accessKeyId, () =>
      (policies ?? []).map((document, index) => compile(document, `session policy ${index + 1}`)),
    );
    const attached = (managed ?? []).map((reference) => this.#policy(reference, lookup));
    if (attached.includes(undefined)) return undefined;
    return { session: [...inline, ...attached.flatMap((policy) => policy ?? [])] };
  }

  #tagsOf(entity: User | Role, session: SessionClaims | undefined): ReadonlyMap<string, string> {
    const known = this.#tags.get(entity) ?? tagMap(entity.tags);
    this.#tags.set(entity, known);
    return session?.tags === undefined ? known : new Map([...known, ...tagMap(session.tags)]);
  }
}

/** Returns the id of the caller's user or role, or the empty string for a session of a root user. */
const sourceOf = ({ session, principalId }: Caller): string => session?.source ?? principalId;

const kindOf = (entity: Entity): EntityKind =>
  'trust' in entity ? 'role' : 'members' in entity ? 'group' : 'user';

/** Returns the name by which explanations refer to an inline policy, such as `read of user/ana`. */
export const inlinePolicyName = (holder: Entity, name: string): string =>
  `${name} of ${kindOf(holder)}/${holder.name}`;

const tagMap = (
  tags: readonly { readonly Key: string; readonly Value: string }[],
): ReadonlyMap<string, string> => new Map(tags.map(({ Key, Value }) => [Key.toLowerCase(), Value]));

/** Parses and compiles a policy, and keeps its text to explain decisions. Throws PolicyError. */
export const compile = (
  document: string,
  name: string,
  attachment: Attachment = 'identity',
): CompiledPolicy => ({ ...compilePolicy(parsePolicy(document, attachment), name), text: document });

/**
 * Compiles the policy of a resource for analysis. A malformed policy, which an early version may have stored,
 * allows nothing.
 */
export function compileStored(document: string, attachment: Attachment): CompiledPolicy {
  try {
    return compile(document, '', attachment);
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    return { name: '', allow: [], deny: [] };
  }
}
