/**
 * Collects and compiles the policies that apply to a caller. Once the caller's rows are cached, a decision reads
 * nothing from the store. Compiled policies are keyed by row object, so an updated row is recompiled automatically.
 */

import type { Caller, SessionClaims } from '../../core/call.ts';
import { cacheKeyOf, LruCache, MIB } from '../../core/lru-cache.ts';
import type { Rows } from '../database/rows-contract.ts';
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
import { type CompiledPolicy, compilePolicy } from './policy/compile.ts';
import { compiledSize } from './policy/compiled-size.ts';
import type { Policies } from './policy/decide.ts';
import { type Attachment, parsePolicy } from './policy/document.ts';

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

/** Thrown if a required row is still not in the cache after it was loaded. */
class NotCached extends Error {}

/** Looks up a caller's permissions, synchronously if all its rows are cached. A deleted user or role has none. */
export class CallerPermissions {
  readonly #rows: Rows;
  readonly #compiled = new LruCache({ bytes: 128 * MIB, sizeOf });
  /** Finds evicted policies until they are collected, so that a caller with too many does not compile each time. */
  readonly #uncollected = new WeakMap<Entity | ManagedPolicy, WeakRef<readonly CompiledPolicy[]>>();
  readonly #tags = new WeakMap<Entity, ReadonlyMap<string, string>>();
  readonly #aws = new Map<string, CompiledPolicy>();
  /** Keyed by access key id, which no two sessions share. */
  readonly #sessions = new LruCache({ bytes: 32 * MIB, sizeOf });

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  get(caller: Caller): Permissions | Promise<Permissions> {
    if (caller.type === 'Root') return this.#rootPermissions(caller);
    if (['WebIdentityUser', 'AWSService', 'Anonymous'].includes(caller.type)) return { tags: NO_TAGS };
    if (caller.session?.source === '') return this.#rootFederatedPermissions(caller.session);
    const source = caller.session?.source ?? caller.principalId;
    const cached = this.#collect(source, caller.session);
    return cached ?? this.#load(source, caller.session);
  }

  /** A federated session that a root user created has only the permissions in its session policies. */
  async #rootFederatedPermissions(session: SessionClaims): Promise<Permissions> {
    const stored = (session.managed ?? []).filter((reference) => !reference.startsWith('arn:'));
    await Promise.all(stored.map((id) => this.#rows.get(managedPolicyTable, id)));
    const allowed = this.#sessionPolicies(session) ?? [];
    return { identity: allowed, session: allowed, tags: tagMap(session.tags ?? []) };
  }

  #rootPermissions({ session }: Caller): Permissions {
    const limits = session && this.#sessionPolicies(session);
    return limits === undefined ? ROOT_PERMISSIONS : { ...ROOT_PERMISSIONS, session: limits };
  }

  /** Returns undefined if a required row is not cached. With `isLoaded`, a missing session policy counts as deleted. */
  #collect(source: string, session: SessionClaims | undefined, isLoaded = false): Permissions | undefined {
    const entity = this.#rows.peek(userOrRoleTable, source)?.value;
    if (entity === undefined) return undefined;
    const identity = this.#policiesOf(entity);
    const boundary = entity.boundary === null ? undefined : this.#policy(entity.boundary);
    if (identity === undefined || (entity.boundary !== null && boundary === undefined)) return undefined;
    const isMissing = (reference: string): boolean => this.#policy(reference) === undefined;
    if (!isLoaded && session?.managed?.some(isMissing)) return undefined;
    const limits = session && this.#sessionPolicies(session);
    return {
      identity,
      ...(boundary !== undefined && { boundary: [boundary] }),
      ...(limits !== undefined && { session: limits }),
      tags: this.#tagsOf(entity, session),
    };
  }

  /** Loads all rows that the caller's permissions depend on. */
  async #load(source: string, session: SessionClaims | undefined): Promise<Permissions> {
    const entity = (await this.#rows.get(userOrRoleTable, source))?.value;
    if (entity === undefined) return { identity: [], tags: NO_TAGS };
    const groups = await Promise.all(
      ('groups' in entity ? entity.groups : []).map((id) => this.#rows.get(groupTable, id)),
    );
    const holders = [entity, ...groups.flatMap((group) => (group === undefined ? [] : [group.value]))];
    const references = [
      ...holders.flatMap(({ attached }) => attached),
      ...(session?.managed ?? []),
      entity.boundary ?? '',
    ];
    const stored = references.filter((reference) => reference !== '' && !reference.startsWith('arn:'));
    await Promise.all(stored.map((id) => this.#rows.get(managedPolicyTable, id)));
    const found = this.#collect(source, session, true);
    if (found === undefined) throw new NotCached(`the permissions of ${source} could not be loaded`);
    return found;
  }

  #policiesOf(entity: Entity): readonly CompiledPolicy[] | undefined {
    const policies = [...this.#inlineOf(entity)];
    for (const reference of entity.attached) {
      const policy = this.#policy(reference);
      if (policy === undefined) return undefined;
      policies.push(policy);
    }
    for (const id of 'groups' in entity ? entity.groups : []) {
      const group = this.#rows.peek(groupTable, id)?.value;
      const inherited = group && this.#policiesOf(group);
      if (inherited === undefined) return undefined;
      policies.push(...inherited);
    }
    return policies;
  }

  #inlineOf(entity: Entity): readonly CompiledPolicy[] {
    return this.#compileOnce(entity, () =>
      Object.entries(entity.inline).map(([name, document]) =>
        compile(document, `${name} of ${kindOf(entity)}/${entity.name}`),
      ),
    );
  }

  #compileOnce(
    row: Entity | ManagedPolicy,
    create: () => readonly CompiledPolicy[],
  ): readonly CompiledPolicy[] {
    const key = cacheKeyOf(row);
    const known = this.#compiled.get(key) ?? this.#uncollected.get(row)?.deref();
    if (known !== undefined) return known;
    const policies = create();
    this.#compiled.set(key, policies);
    this.#uncollected.set(row, new WeakRef(policies));
    return policies;
  }

  #policy(reference: string): CompiledPolicy | undefined {
    const aws = awsPolicies.get(reference);
    if (aws !== undefined) {
      const known = this.#aws.get(reference) ?? compile(aws.document, aws.arn);
      this.#aws.set(reference, known);
      return known;
    }
    const row = this.#rows.peek(managedPolicyTable, reference)?.value;
    if (row === undefined) return undefined;
    return this.#compileOnce(row, () => [compile(defaultDocument(row), entityArn('policy', row))])[0];
  }

  /** Returns the session policies, or undefined if the session is unrestricted. A deleted policy allows nothing. */
  #sessionPolicies({ accessKeyId, policies, managed }: SessionClaims): readonly CompiledPolicy[] | undefined {
    if (policies === undefined && managed === undefined) return undefined;
    let inline = this.#sessions.get(accessKeyId);
    if (inline === undefined) {
      inline = (policies ?? []).map((document, index) => compile(document, `session policy ${index + 1}`));
      this.#sessions.set(accessKeyId, inline);
    }
    const attached = (managed ?? []).map((reference) => this.#policy(reference));
    return [...inline, ...attached.filter((policy) => policy !== undefined)];
  }

  #tagsOf(entity: User | Role, session: SessionClaims | undefined): ReadonlyMap<string, string> {
    const known = this.#tags.get(entity) ?? tagMap(entity.tags);
    this.#tags.set(entity, known);
    return session?.tags === undefined ? known : new Map([...known, ...tagMap(session.tags)]);
  }
}

const kindOf = (entity: Entity): EntityKind =>
  'trust' in entity ? 'role' : 'members' in entity ? 'group' : 'user';

const tagMap = (
  tags: readonly { readonly Key: string; readonly Value: string }[],
): ReadonlyMap<string, string> => new Map(tags.map(({ Key, Value }) => [Key.toLowerCase(), Value]));

/** Parses and compiles a policy, and keeps its text to explain decisions. Throws PolicyError. */
export const compile = (
  document: string,
  name: string,
  attachment: Attachment = 'identity',
): CompiledPolicy => ({ ...compilePolicy(parsePolicy(document, attachment), name), text: document });
