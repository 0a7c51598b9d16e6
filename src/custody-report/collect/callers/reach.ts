/**
 * Finds who can access a key, bucket or volume through the API
 * (docs/internals/custody-model.md#access-through-the-api).
 *
 * Reading the resource's own policy is not enough. An external principal may assume a role, use it to create
 * an access key for a user, and decrypt as that user. It may also hold a session from a permission that has
 * since been removed.
 *
 * So this file searches a graph. Its nodes are the anonymous caller (`anybody`), and each OIDC issuer,
 * account, user and role. The node of an account stands for all its present and future principals. An edge
 * ("step") means that one node can act as another, or access the resource. steps.ts finds the edges by
 * evaluating the target's "gate": its policies, and the calls that would give access (gates.ts). A path is
 * certain if it depends on no condition and on no change of permissions. Otherwise it is only possible.
 *
 * `originsOf` searches forwards from each origin, which is a node that has credentials of its own: an
 * account, an issuer or the anonymous caller. The nodes that an origin can act as are computed once, and
 * reused for all resources. `whoCan` searches backwards from one resource. If an account has too many roles
 * or policies to search, the remaining steps count as possible, or a tenant's question is refused. They never
 * count as impossible.
 */

import { isUniqueId } from '@lockholm/base/aws/deleted-principals';
import { type AccountId, parseAccountId, rootArn } from '@lockholm/base/ids';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { ANY_ACCOUNT, ANYBODY, HIDDEN_ACCOUNT } from '@lockholm/custody-rules/names';
import { SubjectError } from '@lockholm/custody-rules/subject-name';
import {
  accountCallers,
  anonymousCallers,
  callersOutside,
  entityCallers,
  federatedCallers,
  tokenBearers,
} from '@lockholm/platform/auth/caller-sets';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { Issued } from '../../sources/index.ts';
import { type AccessStep, isRemoved, type RemovedPermits } from './access-path.ts';
import { entityGate, type Gate, takeovers } from './gates.ts';
import type { Issuers } from './issuers.ts';
import { withKeyPermissions } from './key-permissions.ts';
import { NodeIndex } from './node-index.ts';
import { isBetter, mayImprove, outranks, type Path } from './path-order.ts';
import { type GraphSources, readSnapshot, type Snapshot } from './reach-snapshot.ts';
import { SEARCH_LIMITS, SearchBudget, unexaminedStep } from './search-budget.ts';
import { type GatePolicy, type PrincipalNode, Steps } from './steps.ts';

/** Stands for an account that no policy mentions. */
const UNNAMED_ACCOUNT = '999999999998' as AccountId;

/** Kept low, because the memory budget is checked before a load, and one user's policies can be large. */
const LOADS_AT_ONCE = 4;

/** The nodes that an origin can act as. */
interface Closure {
  readonly paths: ReadonlyMap<PrincipalNode, Path>;
  readonly index: NodeIndex;
}

/** The state of a search from one origin. */
interface ForwardSearch {
  /** The best path so far to each node that has been reached. */
  readonly paths: Map<PrincipalNode, Path>;
  /** The nodes whose path is new or better, from which the next round continues. */
  readonly frontier: Set<PrincipalNode>;
}

/** The limit on a tenant's `whoCan`. */
interface TenantSearch {
  /** Called before each step. Once it has returned true, it MUST keep doing so. */
  shouldStop(): boolean;
}

/** The graph of principals at one point in time, and the searches over it. */
export class Reach {
  readonly #snapshot: Snapshot;
  readonly #cuts: RemovedPermits;
  readonly #steps: Steps;
  /** The nodes that act without another's credentials: anonymous callers, issuers and accounts. */
  readonly #origins: PrincipalNode[] = [];
  readonly #accounts = new Map<string | undefined, PrincipalNode>();
  /** The nodes that another node can act as, each with the gate that leads to it. */
  readonly #gates = new Map<PrincipalNode, Gate>();
  /** The users and roles of each account. */
  readonly #members = new Map<string, PrincipalNode[]>();
  /** The indexes of `#members`, for the accounts whose policies a search has needed. */
  readonly #indexes = new Map<string, Promise<NodeIndex>>();
  readonly #closures = new Map<PrincipalNode, Promise<Closure>>();
  /** Caches the results of `#narrow`. */
  readonly #narrowed = new WeakMap<Gate, Promise<Gate>>();
  /** Counts the accounts that gates have added to the graph, by the owner and the kind of the gate. */
  readonly #mentioned = new Map<string, number>();
  /**
   * The principal IDs outside a tenant's view that HIDDEN_ACCOUNT does not stand for. A deleted principal has
   * no account. Live ones are added only by `whoCan`, which names their accounts.
   */
  readonly #owners = new Map<string, AccountId | undefined>();
  /** Caches the work of `#findDeleted`. */
  readonly #checked = new WeakMap<Gate, Promise<void>>();
  readonly #maxSteps: number;
  readonly #budget: SearchBudget;
  #storedSteps = 0;

  private constructor(snapshot: Snapshot, cuts: RemovedPermits, maxSteps: number) {
    this.#maxSteps = maxSteps;
    // The search for a tenant (`viewer`) has no step budget, because `#reserve` refuses its question if it
    // grows too large.
    this.#budget = new SearchBudget(snapshot.viewer === undefined ? maxSteps : Infinity);
    this.#snapshot = snapshot;
    this.#cuts = cuts;
    this.#steps = new Steps(cuts);
    this.#addExternalOrigins(snapshot);
    for (const account of snapshot.accounts) this.#addAccount(account);
    this.#addUsersAndRoles(snapshot);
  }

  /** Adds the anonymous caller, the placeholders for unnamed and hidden accounts, and the OIDC issuers. */
  #addExternalOrigins(snapshot: Snapshot): void {
    const anybody = { id: ANYBODY, name: ANYBODY };
    this.#origins.push(
      { ...anybody, kind: 'anonymous', account: undefined, callers: anonymousCallers },
      { ...this.#accountNode(UNNAMED_ACCOUNT), id: ANY_ACCOUNT, name: 'any account' },
    );
    if (snapshot.viewer !== undefined) {
      const isKnown = (id: string) => snapshot.entities.has(id) || this.#owners.has(id);
      const callers = callersOutside(snapshot.viewer, UNNAMED_ACCOUNT, isKnown);
      this.#origins.push({
        ...this.#accountNode(UNNAMED_ACCOUNT),
        id: HIDDEN_ACCOUNT,
        name: HIDDEN_ACCOUNT,
        callers,
      });
    }
    for (const provider of snapshot.providers) {
      const id = snapshot.issuers.originIn(provider.name, provider.account);
      const bearer = { account: provider.account, callers: tokenBearers(provider) };
      this.#origins.push(
        { ...bearer, kind: 'issuer', id, name: id },
        { ...bearer, ...anybody, kind: 'stranger' },
      );
    }
    // Sessions stay valid after their OIDC provider is deleted, so add those issuers too.
    for (const id of new Set(snapshot.held.values().flatMap((holders) => holders.keys())))
      if (id.startsWith('issuer '))
        this.#origins.push({ kind: 'issuer', id, name: id, account: undefined, callers: anonymousCallers });
  }

  #addUsersAndRoles(snapshot: Snapshot): void {
    for (const entity of snapshot.entities.values()) {
      const { id, account } = entity;
      const gate = entityGate(entity);
      // A principal that holds a session of its own is recorded as its own holder.
      const hasSession =
        snapshot.held
          .get(id)
          ?.get(id)
          ?.some(({ kind }) => kind === 'session') === true;
      const federated =
        'trust' in entity ? {} : { federated: { callers: federatedCallers(entity), hasSession } };
      const callers = entityCallers(entity);
      const node = { kind: 'entity', id, name: gate.arn, account, callers, ...federated } as const;
      this.#gates.set(node, gate);
      this.#members.getOrInsert(account, []).push(node);
      this.#addMentioned(gate);
    }
  }

  /** Reads all users, roles and issuers. Their policies are read when a search arrives at them. */
  static async open(sources: GraphSources, limits = SEARCH_LIMITS): Promise<Reach> {
    return new Reach(await readSnapshot(sources, limits), [], limits.steps);
  }

  /** Returns the graph as it would be without these permissions. */
  without(cuts: RemovedPermits): Reach {
    return cuts.length === 0 ? this : new Reach(this.#snapshot, cuts, this.#maxSteps);
  }

  /** The time at which the graph began to read the database, in ms since the epoch. */
  get openedAt(): number {
    return this.#snapshot.openedAt;
  }

  get issued(): Issued {
    return this.#snapshot.issued;
  }

  get issuers(): Issuers {
    return this.#snapshot.issuers;
  }

  /** The ids of the existing accounts and issuers, and of the former suppliers of issuers' keys. */
  get registered(): readonly string[] {
    const { accounts, providers, issuers, viewer } = this.#snapshot;
    return [
      ...accounts,
      ...(viewer ? [HIDDEN_ACCOUNT] : []),
      ...providers.map(({ name, account }) => issuers.originIn(name, account)),
      ...issuers.formerOrigins,
    ];
  }

  /**
   * Returns the best path through any of the gates, by origin: `anybody`, `*`, `issuer HOST` or an account
   * id. `askedAbout` is an account to search from even if it does not exist and no policy names it.
   */
  async originsOf(gates: readonly Gate[], askedAbout?: AccountId): Promise<ReadonlyMap<string, Path>> {
    if (askedAbout !== undefined) this.#addAccount(askedAbout);
    const found = new Map<string, Path>();
    for (const gate of gates) {
      this.#addMentioned(gate);
      for (const origin of this.#origins) {
        await yieldIfDue();
        const { paths, index } = await this.#closures.getOrInsertComputed(origin, () =>
          this.#closure(origin),
        );
        for (const node of await index.candidates(gate, this.#steps.policyOf(gate))) {
          const before = paths.get(node) ?? [];
          const known = found.get(origin.id);
          const last = mayImprove(before, known) && (await this.#step(node, gate));
          if (last && isBetter([...before, last], known)) found.set(origin.id, [...before, last]);
        }
      }
    }
    return found;
  }

  /**
   * Searches backwards from the gates. Returns the best path of every node that has one, by the node's name.
   * If two paths rank equally, the result has the path through the earlier gate. If `tenant` ends the search
   * early, the result has the paths that were found until then.
   */
  async whoCan(gates: readonly Gate[], tenant?: TenantSearch): Promise<ReadonlyMap<string, Path>> {
    for (const gate of gates) this.#addMentioned(gate);
    const origins = [...this.#origins];
    const found = new Map<string, Path>();
    const budget = new SearchBudget(this.#maxSteps);
    // Each entry is a gate to examine, the node behind it (`to`), and that node's path to the resource.
    const queue: { gate: Gate; rest: Path; to?: PrincipalNode }[] = gates.map((gate) => ({ gate, rest: [] }));
    for (const { gate, rest, to } of queue)
      for await (const node of this.#callersOf(origins, gate, to, tenant)) {
        const known = found.get(node.name);
        const isOverBudget = to !== undefined && budget.isSpent(node);
        if (!outranks(rest, known) || (isOverBudget && known)) continue;
        await yieldIfDue();
        budget.spend(node, 1);
        const step = isOverBudget ? unexaminedStep(node, to) : await this.#step(node, gate, to);
        const path = this.#pathThrough(step, node, gate, rest);
        if (!path || !outranks(path, known)) continue;
        found.set(node.name, path);
        const gateOfNode = this.#gates.get(node);
        if (gateOfNode !== undefined) queue.push({ gate: gateOfNode, rest: path, to: node });
      }
    return found;
  }

  #pathThrough(step: AccessStep | undefined, node: PrincipalNode, gate: Gate, rest: Path): Path | undefined {
    return step && [...withKeyPermissions(step, node, gate, this.#steps), ...rest];
  }

  /**
   * Yields the nodes that might pass a gate. A tenant's graph lacks the other accounts, so this first adds
   * each account that the gate names, or whose user or role it names.
   */
  async *#callersOf(
    origins: readonly PrincipalNode[],
    gate: Gate,
    to?: PrincipalNode,
    tenant?: TenantSearch,
  ) {
    if (tenant?.shouldStop()) return;
    const named = new Set<PrincipalNode>();
    for (const id of tenant ? principalIdsIn(gate, this.#steps.policyOf(gate)) : []) {
      if (tenant?.shouldStop()) return;
      if (this.#snapshot.entities.has(id)) continue;
      if (!this.#owners.has(id))
        this.#owners.set(id, parseAccountId(id) ?? (await this.#snapshot.ownerOf(id)));
      const account = this.#owners.get(id);
      if (account !== undefined) named.add(this.#addAccount(account));
    }
    for (const node of named.union(new Set([...origins, ...(await this.#membersAt(origins, gate, to))]))) {
      if (tenant?.shouldStop()) return;
      yield node;
    }
  }

  /**
   * Returns the users and roles that might pass a gate. An account's node stands for all its principals, so
   * the policies of another account are loaded only if that node passes. One account's policies therefore
   * cost nothing in a question about a resource to which it has no access.
   */
  async #membersAt(origins: readonly PrincipalNode[], gate: Gate, to?: PrincipalNode) {
    // The gate's own account comes first, so that others cannot use up the memory for its policies.
    const accounts = new Set<string>([gate.account]);
    for (const origin of origins.filter(({ id }) => this.#members.has(id))) {
      await yieldIfDue();
      if (this.#steps.find(origin, gate) ?? (to && this.#heldStep(origin, to))) accounts.add(origin.id);
    }
    const members = await Array.fromAsync(accounts, async (account) => {
      const index = this.#indexes.getOrInsertComputed(account, () =>
        this.#indexOf(this.#members.get(account) ?? []),
      );
      return [...(await this.#candidates(await index, gate, to))];
    });
    return members.flat();
  }

  /**
   * Returns the nodes that an origin can act as. The result is the same for all resources. If the origin is
   * an account, its own users and roles are omitted, because it already stands for them.
   */
  async #closure(origin: PrincipalNode): Promise<Closure> {
    const paths = new Map<PrincipalNode, Path>([[origin, []]]);
    const frontier = new Set([origin]);
    const search: ForwardSearch = { paths, frontier };
    while (frontier.size > 0) {
      const index = await this.#indexOf(frontier);
      frontier.clear();
      for (const [to, gate] of this.#gates) {
        const isCovered = to.account === origin.id || this.#widenIfSpent(search, to);
        if (!isCovered && mayImprove([], paths.get(to))) await this.#extendTo(search, index, gate, to);
      }
    }
    return { paths, index: await this.#indexOf(paths.keys()) };
  }

  /** Tries to reach `to` through its gate from each node in `index`, and records any better path. */
  async #extendTo(search: ForwardSearch, index: NodeIndex, gate: Gate, to: PrincipalNode): Promise<void> {
    const { paths, frontier } = search;
    for (const from of await this.#candidates(index, gate, to)) {
      const before = paths.get(from) ?? [];
      const known = paths.get(to);
      if (this.#widenIfSpent(search, from) || !mayImprove(before, known)) continue;
      this.#budget.spend(from, 1);
      const step = await this.#step(from, gate, to);
      if (step === undefined) continue;
      const path = [...before, step];
      if (!mayImprove(path, known)) continue;
      this.#reserve(path.length);
      paths.set(to, path);
      frontier.add(to);
      this.#budget.spend(from.kind === 'entity' ? from : to, path.length);
      this.#widenIfSpent(search, to);
    }
  }

  /**
   * Once an account's budget is spent, reaching one of its roles counts as reaching the whole account.
   * Returns true if the node needs no further search for that reason.
   */
  #widenIfSpent({ paths, frontier }: ForwardSearch, node: PrincipalNode): boolean {
    const account = this.#budget.isSpent(node) && this.#accounts.get(node.account);
    if (!account) return false;
    const before = paths.get(node);
    if (before && !paths.has(account)) {
      paths.set(account, [...before, unexaminedStep(node, account)]);
      frontier.add(account);
    }
    return paths.has(account);
  }

  async #candidates(index: NodeIndex, gate: Gate, to?: PrincipalNode): Promise<Iterable<PrincipalNode>> {
    await yieldIfDue();
    return index.candidates(gate, this.#steps.policyOf(gate), to && this.#snapshot.held.get(to.id)?.keys());
  }

  /**
   * Returns the step by which `from` passes the gate, if any. `to` is the node behind the gate, and is
   * omitted for the resource itself.
   */
  async #step(from: PrincipalNode, gate: Gate, to?: PrincipalNode): Promise<AccessStep | undefined> {
    await yieldIfDue();
    if (this.#snapshot.viewer) await this.#checked.getOrInsertComputed(gate, () => this.#findDeleted(gate));
    let step = this.#steps.find(from, gate);
    const { action, effect } = step ?? {};
    if (effect === 'resource' && gate.attempts.some((each) => each.action === action && each.changedKeys)) {
      const narrowed = await this.#narrowed.getOrInsertComputed(gate, () => this.#narrow(gate));
      step = this.#steps.find(from, narrowed);
    }
    return step ?? (to && this.#heldStep(from, to));
  }

  /**
   * Records the deleted users and roles that a gate still names. A tenant's view lacks them, just as it lacks
   * those of other accounts, so they would otherwise count as external principals. A principal whose row is
   * damaged counts as live.
   */
  async #findDeleted(gate: Gate): Promise<void> {
    const { entities, ownerOf } = this.#snapshot;
    for (const name of principalIdsIn(gate, this.#steps.policyOf(gate))) {
      // A grantee can be a role's session, `ID:SESSION`.
      const [id = ''] = name.split(':');
      if (!isUniqueId(id) || entities.has(id)) continue;
      await yieldIfDue();
      const isDeleted = await ownerOf(id).then((owner) => owner === undefined, ignoreDamage);
      if (isDeleted) this.#owners.set(id, undefined);
    }
  }

  /**
   * Returns the gate without the attempts that only change condition keys on which no principal's access
   * depends, such as setting a tag that no policy tests. All principals count, because one could set a tag
   * for another principal. A principal that could add such a condition to a policy has a path of its own.
   * This loads the policies of whole accounts, so it runs only when needed.
   */
  async #narrow(gate: Gate): Promise<Gate> {
    const untested = new Set(
      gate.attempts.map(({ changedKeys }) => changedKeys).filter((keys) => keys !== undefined),
    );
    // The gate's policy can also allow callers that are not nodes, such as XKS proxies.
    for (const keys of untested) if (this.#steps.policyTests(gate, keys)) untested.delete(keys);
    for (const node of [...this.#origins, ...(await this.#membersAt(this.#origins, gate))]) {
      await yieldIfDue();
      for (const keys of untested) if (this.#steps.dependsOn(node, gate, keys)) untested.delete(keys);
    }
    return {
      ...gate,
      attempts: gate.attempts.filter(({ changedKeys }) => !(changedKeys && untested.has(changedKeys))),
    };
  }

  /**
   * Returns a step if `from` holds valid credentials of `to`. Credentials outlive the permission to obtain
   * them.
   */
  #heldStep(from: PrincipalNode, to: PrincipalNode): AccessStep | undefined {
    const permit = this.#snapshot.held
      .get(to.id)
      ?.get(from.id)
      ?.map((each) => ({ ...each, on: to.name }))
      .find((each) => !isRemoved(this.#cuts, each));
    if (permit === undefined) return undefined;
    const conditions = [`if it kept the ${permit.kind}`];
    return {
      from: from.name,
      to: to.name,
      action: '',
      effect: 'becomes',
      permits: [permit],
      conditions,
      isCertain: false,
    };
  }

  async #indexOf(given: Iterable<PrincipalNode>): Promise<NodeIndex> {
    const nodes = [...given];
    const load = async (node: PrincipalNode): Promise<void> => {
      const entity = this.#snapshot.entities.get(node.id);
      if (entity !== undefined) node.own ??= await this.#snapshot.policies.load(entity);
    };
    for (let at = 0; at < nodes.length; at += LOADS_AT_ONCE) {
      await Promise.all(nodes.slice(at, at + LOADS_AT_ONCE).map(load));
      await yieldIfDue();
    }
    return new NodeIndex(nodes);
  }

  /** Counts stored steps, and throws SubjectError if a tenant's question would take too much memory. */
  #reserve(steps: number): void {
    this.#storedSteps += steps;
    if (this.#snapshot.viewer !== undefined && this.#storedSteps > this.#maxSteps)
      throw new SubjectError(
        'outsiders can assume the roles of this account in too many ways: ask the operator',
      );
  }

  /** Adds the accounts that a gate's policy or grants name, up to a limit for the gate's owner. */
  #addMentioned(gate: Gate): void {
    const owner = `${gate.account} ${gate.kind}`;
    const [count = 0, before] = [this.#mentioned.get(owner), this.#accounts.size];
    if (count < MAX_MENTIONED_BY_OWNER) for (const account of accountsIn(gate)) this.#addAccount(account);
    this.#mentioned.set(owner, count + this.#accounts.size - before);
  }

  #addAccount(account: AccountId): PrincipalNode {
    return this.#accounts.getOrInsertComputed(account, () => {
      const node = this.#accountNode(account);
      this.#origins.push(node);
      this.#gates.set(node, {
        kind: 'account',
        arn: node.name,
        account,
        attempts: takeovers,
        isPrivate: true,
      });
      return node;
    });
  }

  #accountNode(account: AccountId): PrincipalNode {
    const ownerOf = (id: string) => this.#snapshot.entities.get(id)?.account ?? this.#owners.get(id);
    const callers = accountCallers(account, (id) => ownerOf(id) === account);
    return { kind: 'account', id: account, name: rootArn(account), account, callers };
  }
}

/** Limits the accounts that one gate adds to the graph. Existing accounts are in the graph regardless. */
const MAX_MENTIONED = 8;
/**
 * Limits the accounts that one owner's gates add, because each costs a search of all roles. In a tenant's
 * view, the placeholder HIDDEN_ACCOUNT stands for the remaining accounts.
 */
const MAX_MENTIONED_BY_OWNER = 64;

/** Returns the accounts that a gate's policy or grants mention, including those that do not exist yet. */
const accountsIn = ({ account, policy = '', grants }: Gate): readonly AccountId[] =>
  [...new Set([account, ...(policy.match(/[0-9]{12}/g) ?? []), ...(grants?.keys() ?? [])])]
    .flatMap((id) => parseAccountId(id) ?? [])
    .slice(0, MAX_MENTIONED);

/** Returns the account IDs and unique IDs that a gate's policy or grants name, in conditions too. */
const principalIdsIn = ({ policy = '', grants }: Gate, { names }: GatePolicy): readonly string[] => [
  ...names.flatMap((name) => /^AWS:(\w+)/.exec(name)?.[1] ?? []),
  ...(policy.match(/(?<=[":])[0-9]{12}(?=[":])/g) ?? []),
  ...(grants?.keys() ?? []),
];
