/**
 * Finds the other accounts to which a resource policy could give access. Their administrators can change their own
 * policies at any time, so only the resource policy counts. Conditions on the request are assumed to favour access.
 */
import { type AccountId, assertDefined, parseAccountId } from '../../core/ids.ts';
import { StepBudget } from '../../core/step-budget.ts';
import { TimeSlice } from '../../core/time-slice.ts';
import type { Directory } from './directory/directory.ts';
import type { Role, User } from './directory/entity.ts';
import { type PolicyDocument, parsePolicy } from './policy/document.ts';
import { possibleAccess } from './policy/possible-access.ts';
import type { PrincipalMatch } from './policy/principal.ts';
import { principalName } from './policy/principal.ts';

export interface SharedResource {
  readonly account: AccountId;
  readonly policy: PolicyDocument;
  /** Access means that any of these actions is allowed on any of these resources. */
  readonly actions: readonly string[];
  readonly resources: readonly string[];
}

/** Stands for an arbitrary account. Policies do not mention it, so if it has access, any account does. */
const UNNAMED_ACCOUNT = assertDefined(parseAccountId('999999999998'), 'account id');

/** Returns the ids of the other accounts that could have access, and `*` if any account could. */
export async function otherAccounts(
  shared: SharedResource,
  directory: Directory,
): Promise<ReadonlySet<string>> {
  const slice = new TimeSlice();
  const found = new Set<string>();
  const names = new Set(
    shared.policy.statements.flatMap(({ effect, principal }) =>
      effect === 'Deny' || principal === undefined
        ? []
        : principal.not
          ? ['*']
          : principal.values.map(({ name }) => name),
    ),
  );
  for (const name of names) {
    const owner = name === '*' ? undefined : await accountOf(name, directory);
    if (owner === undefined || owner === shared.account || found.has(owner)) continue;
    await slice.yieldIfDue();
    if (allowsAccount([name], owner, shared)) found.add(owner);
  }
  // A condition can narrow the principal `*` to specific accounts, so try every account id in the policy.
  if (names.has('*'))
    for (const owner of [UNNAMED_ACCOUNT, ...numbersIn(shared.policy)]) {
      await slice.yieldIfDue();
      if (allowsAccount([], owner, shared)) found.add(owner === UNNAMED_ACCOUNT ? '*' : owner);
    }
  found.delete(shared.account);
  return found;
}

const numbersIn = (policy: PolicyDocument): readonly AccountId[] =>
  [...JSON.stringify(policy).matchAll(/[0-9]{12}/g)].flatMap(([number]) => parseAccountId(number) ?? []);

/**
 * Returns the account that an account number, an ARN, or the unique id of a user or role belongs to. Undefined if
 * it was deleted.
 */
export async function accountOf(name: string, directory: Directory): Promise<AccountId | undefined> {
  const number = /(?:^|::)([0-9]{12})(?::|$)/.exec(name)?.[1];
  if (number !== undefined) return parseAccountId(number);
  const [id = ''] = name.split(':');
  const kind = id.startsWith('AIDA') ? 'user' : id.startsWith('AROA') ? 'role' : undefined;
  const entity: { readonly value: User | Role } | undefined = kind && (await directory.byId(kind, id));
  return entity?.value.account;
}

const everything = parsePolicy(
  JSON.stringify({ Version: '2012-10-17', Statement: { Effect: 'Allow', Action: '*', Resource: '*' } }),
  'identity',
);

/**
 * Whether a principal with these `names` in the account `owner` could access the resource, if its own policies allowed
 * everything. `grant` is how closely a grant matches the principal, if one does.
 */
export function allowsAccount(
  names: readonly string[],
  owner: AccountId,
  { account: resourceAccount, policy, actions, resources }: SharedResource,
  grant?: PrincipalMatch,
): boolean {
  const principal = {
    account: owner,
    isRoot: false,
    names: names.map((name) => principalName('AWS', name)),
    source: [],
  };
  const caller = { principal, keys: { 'aws:principalaccount': owner } };
  const subject = { resourceAccount, policyIsRequired: true };
  const budget = new StepBudget();
  return actions.some((action) =>
    resources.some(
      (resource) =>
        possibleAccess(
          { caller, action, resource, subject },
          { identity: [everything], resource: policy, grant },
          budget,
        ) !== undefined,
    ),
  );
}
