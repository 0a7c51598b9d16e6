/**
 * An index of the users and roles ("nodes") in the graph of principals (reach.ts). It finds the few that a
 * policy could allow to access a resource ("pass its gate"), so that the custody report does not have to
 * evaluate every principal against every key.
 */
import { BudgetExceeded, StepBudget } from '@lockholm/base/scheduling/step-budget';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { isFederatedName } from '@lockholm/platform/auth/caller-sets';
import { literalBeginning } from '@lockholm/policy/bounds';
import type { CompiledPolicy } from '@lockholm/policy/compile';
import { lowerCase } from '@lockholm/policy/pattern';
import type { Attempt } from './access-path.ts';
import { type Gate, isHolder } from './gates.ts';
import type { GatePolicy, PrincipalNode } from './steps.ts';

/**
 * The nodes whose own policies could allow an action, by the literal prefix of the resource in the policy.
 */
interface ResourcePrefixes {
  readonly nodes: ReadonlyMap<string, readonly PrincipalNode[]>;
  readonly lengths: readonly number[];
}

/** Indexes nodes by their names, and by the resources that their own policies allow. */
export class NodeIndex {
  readonly #entities: readonly PrincipalNode[];
  readonly #others: readonly PrincipalNode[];
  readonly #byName = new Map<string, PrincipalNode[]>();
  readonly #byAction = new Map<string, Promise<ResourcePrefixes>>();

  /** The policies of the nodes MUST be loaded. */
  constructor(nodes: readonly PrincipalNode[]) {
    this.#entities = nodes.filter(({ kind }) => kind === 'entity');
    this.#others = nodes.filter(({ kind }) => kind !== 'entity');
    for (const node of this.#entities) {
      const { names, source } = node.callers.principal;
      for (const name of [...names, ...source]) this.#byName.getOrInsert(name, []).push(node);
    }
  }

  /**
   * Returns the nodes that might pass the gate. A user or role is omitted if no Allow can apply to it,
   * whether in the gate's policy, in a grant or in its own policies. Users and roles whose unique IDs are in
   * `also` are always kept.
   */
  async candidates(
    gate: Gate,
    policy: GatePolicy,
    also: Iterable<string> = [],
  ): Promise<Iterable<PrincipalNode>> {
    if (this.#entities.length === 0 || policy.namesAll || namesFederatedUser(gate, policy))
      return [...this.#others, ...this.#entities];
    const found = new Set(this.#others);
    const add = (nodes: readonly PrincipalNode[] = []): void => {
      for (const node of nodes) found.add(node);
    };
    if (gate.holders?.length) add(this.#entities.filter((node) => isHolder(gate, node)));
    for (const name of policy.names) add(this.#byName.get(withoutSession(name)));
    for (const id of [...(gate.grants?.keys() ?? []), ...also]) add(this.#byName.get(`AWS:${id}`));
    for (const attempt of gate.attempts) {
      const { action } = attempt;
      const prefixes = await this.#byAction.getOrInsertComputed(action, () => this.#index(lowerCase(action)));
      visitMatches(prefixes, attempt, add);
    }
    return found;
  }

  async #index(action: string): Promise<ResourcePrefixes> {
    const nodes = new Map<string, PrincipalNode[]>();
    for (const node of this.#entities) {
      await yieldIfDue();
      for (const literal of allowedPrefixes(node.own?.identity ?? [], action))
        nodes.getOrInsert(literal, []).push(node);
    }
    return { nodes, lengths: [...new Set(nodes.keys().map(({ length }) => length))] };
  }
}

/** Calls `visit` with each group of nodes whose own policies could cover the attempt's resource. */
function visitMatches(
  { nodes, lengths }: ResourcePrefixes,
  { resource, isPrefix }: Attempt,
  visit: (group: readonly PrincipalNode[] | undefined) => void,
): void {
  for (const length of lengths) if (length <= resource.length) visit(nodes.get(resource.slice(0, length)));
  if (!isPrefix) return;
  for (const [literal, group] of nodes) if (literal.startsWith(resource)) visit(group);
}

const federatedGates = new WeakMap<Gate, boolean>();

/**
 * Whether the gate's policy or a grant names a federated user. Any IAM user may be able to create that user.
 */
const namesFederatedUser = (gate: Gate, { names }: GatePolicy): boolean =>
  federatedGates.getOrInsertComputed(gate, () => {
    const grantees = [...(gate.grants?.values() ?? [])].flat().map(({ grantee }) => `AWS:${grantee}`);
    return [...names, ...grantees].some(isFederatedName);
  });

/** Turns the name of a session into that of its role. The unique ID of a role begins with `AROA`. */
function withoutSession(name: string): string {
  const [kind, id = '', rest = ''] = name.split(':', 3);
  if (id.startsWith('AROA')) return `${kind}:${id}`;
  return rest.startsWith('assumed-role/') ? `${kind}:${id}:role/${rest.split('/')[1]}` : name;
}

/** Returns the literal prefixes of the resources on which these policies could allow an action. */
function allowedPrefixes(policies: readonly CompiledPolicy[], action: string): readonly string[] {
  const budget = new StepBudget();
  try {
    return policies
      .flatMap(({ allow }) => allow.filter((statement) => statement.coversAction(action, budget)))
      .flatMap(({ source: { resource } }) =>
        resource?.not === false ? resource.values.map(literalBeginning) : [''],
      );
  } catch (error) {
    if (!(error instanceof BudgetExceeded)) throw error;
    return [''];
  }
}
