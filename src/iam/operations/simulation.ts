/**
 * The operations of the IAM policy simulator, which evaluates policies without performing a request (IAM API
 * reference).
 */

import type { Call } from '@lockholm/base/aws/call';
import type {
  ContextEntry,
  PolicySourceType,
  SimulateCustomPolicyRequest,
} from '@lockholm/base/aws/shapes/iam';
import { type AccountId, parseAccountId, parseIamArn } from '@lockholm/base/ids';
import { StepBudget } from '@lockholm/base/scheduling/step-budget';
import type { Directory } from '@lockholm/platform/auth/directory/directory';
import { entityArn, type Group, type Role, type User } from '@lockholm/platform/auth/directory/entity';
import { checkingPolicy, invalidInput, noSuchEntity } from '@lockholm/platform/auth/directory/errors';
import { loadPolicy } from '@lockholm/platform/auth/directory/policy-reference';
import { callerByArn } from '@lockholm/policy/caller';
import { type CompiledPolicy, compilePolicy } from '@lockholm/policy/compile';
import { decide, type Policies } from '@lockholm/policy/decide';
import { type Attachment, checkNewPolicy, type PolicyDocument, parsePolicy } from '@lockholm/policy/document';
import { decidingStatements } from '@lockholm/policy/explain';
import { lowerCase, variablesIn } from '@lockholm/policy/pattern';
import { operation } from '../operation.ts';
import { byArn, wholeAccount } from '../requests/resolvers.ts';
import { type PageRequest, pageOf } from './shared/paging.ts';

/** A policy document, with the name under which results cite it. */
interface Source {
  readonly name: string;
  readonly document: string;
}

const named = (documents: readonly string[] | undefined, member: string): readonly Source[] =>
  (documents ?? []).map((document, index) => ({ name: `${member}.${index + 1}`, document }));

/**
 * The costs that are charged to the call's CPU budget, in steps: for parsing or compiling one character of a
 * policy, and for one XML element of the response.
 */
const PARSE_STEPS = 20;
const ELEMENT_STEPS = 100;

async function parse(document: string, attachment: Attachment, budget: StepBudget): Promise<PolicyDocument> {
  await budget.nextItem();
  budget.spend(PARSE_STEPS * document.length);
  checkingPolicy(() => checkNewPolicy(document));
  const parsed = checkingPolicy(() => parsePolicy(document, attachment));
  await budget.nextItem();
  budget.spend(PARSE_STEPS * document.length);
  return parsed;
}

async function compileAll(
  sources: readonly Source[],
  budget: StepBudget,
  attachment: Attachment = 'identity',
): Promise<readonly CompiledPolicy[]> {
  const compiled: CompiledPolicy[] = [];
  for (const { name, document } of sources)
    compiled.push(compilePolicy(await parse(document, attachment, budget), name));
  return compiled;
}

/**
 * Charges the CPU budget `answer` for strings in the response. A response is encoded without yielding to
 * other calls, so it has its own budget.
 */
function spendOnAnswer(answer: StepBudget, texts: readonly string[]): void {
  for (const text of texts) answer.spend(ELEMENT_STEPS + 2 * text.length);
}

const ACTION_NAME = /^[a-z0-9-]+:[a-z0-9]+$/i;

type Simulation = Omit<SimulateCustomPolicyRequest, 'PolicyInputList'> & PageRequest;

async function simulate(
  input: Simulation,
  identity: readonly Source[],
  limits: Pick<Policies, 'boundary' | 'scp'>,
  callerArn: string,
  { account, budget }: Pick<Call, 'account' | 'budget'>,
) {
  const caller = callerByArn(callerArn);
  if (caller === undefined) throw invalidInput(`Invalid CallerArn ${callerArn}.`);
  const [resourcePolicy] = await compileAll(
    input.ResourcePolicy === undefined ? [] : named([input.ResourcePolicy], 'ResourcePolicy'),
    budget,
    'resource',
  );
  const applied: Policies = {
    identity: await compileAll(identity, budget),
    ...limits,
    resource: resourcePolicy,
  };
  const resourceAccount = parseAccountId(
    input.ResourceOwner?.split(':')[4] ?? input.ResourceOwner ?? account,
  );
  // A wildcard would be compared literally and match nothing (IAM API reference, "SimulatePrincipalPolicy").
  const invalid = input.ActionNames.find((action) => !ACTION_NAME.test(action));
  if (invalid !== undefined) throw invalidInput(`Invalid action name: ${invalid}`);
  const context = contextOf(caller.keys, input.ContextEntries ?? []);
  const missing = (
    await contextKeys(
      identity.map(({ document }) => document),
      budget,
    )
  ).filter((key) => !context.has(lowerCase(key)));
  const { items, ...page } = await pageOf(
    input,
    (after) => pairsAfter(input, after),
    ({ index }) => String(index),
  );
  const answer = new StepBudget();
  const results = [];
  for (const { action, resource } of items) {
    await budget.nextItem();
    const request = { principal: caller.principal, action: lowerCase(action), resource, context, budget };
    const subject = { resourceAccount, policyIsRequired: resource.split(':', 3)[2] === 'kms' };
    const decision = decide(request, subject, applied);
    const matched = decidingStatements(decision, request, applied).map(({ policy }) => policy);
    spendOnAnswer(answer, [action, resource, ...matched, ...missing]);
    results.push({
      EvalActionName: action,
      EvalResourceName: resource,
      EvalDecision: decision.outcome,
      MatchedStatements: matched.map((policy) => ({
        SourcePolicyId: policy,
        // The model's enumeration lacks these two values.
        SourcePolicyType: (policy.startsWith('ResourcePolicy')
          ? 'Resource Policy'
          : 'IAM Policy') as PolicySourceType,
      })),
      MissingContextValues: missing,
    });
  }
  return { EvaluationResults: results, ...page };
}

/**
 * Yields the pairs of action and resource that follow the pair with index `after`, without listing earlier
 * ones.
 */
function* pairsAfter(
  { ActionNames: actions, ResourceArns: resources = ['*'] }: Simulation,
  after: string | undefined,
) {
  if (after !== undefined && !/^[0-9]{1,15}$/.test(after)) throw invalidInput('Invalid Marker.');
  for (let index = Number(after ?? -1) + 1; ; index++) {
    const action = actions[Math.floor(index / resources.length)];
    const resource = resources[index % resources.length];
    if (action === undefined || resource === undefined) return;
    yield { index, action, resource };
  }
}

function contextOf(known: Readonly<Record<string, string>>, entries: readonly ContextEntry[]) {
  const values = new Map<string, readonly string[]>(
    Object.entries(known).map(([key, value]) => [key, [value]]),
  );
  for (const { ContextKeyName = '', ContextKeyValues = [] } of entries)
    values.set(lowerCase(ContextKeyName), ContextKeyValues);
  return values;
}

const boundaryOf = async (
  documents: readonly string[] | undefined,
  budget: StepBudget,
): Promise<Pick<Policies, 'boundary'>> =>
  documents === undefined || documents.length === 0
    ? {}
    : { boundary: await compileAll(named(documents, 'PermissionsBoundaryPolicyInputList'), budget) };

export const simulateCustomPolicy = operation('SimulateCustomPolicy', {
  on: wholeAccount,
  readOnly: true,
  async run(input, { account, budget }) {
    const boundary = await boundaryOf(input.PermissionsBoundaryPolicyInputList, budget);
    const scp = [];
    for (const [index, level] of (input.OrderedOrganizationPolicyInputList ?? []).entries()) {
      const member = `OrderedOrganizationPolicyInputList.${index + 1}`;
      scp.push(await compileAll(named(level.ServiceControlPolicyInputList, member), budget));
    }
    return simulate(
      input,
      named(input.PolicyInputList, 'PolicyInputList'),
      { ...boundary, scp },
      input.CallerArn ?? `arn:aws:iam::${account}:user/simulated`,
      { account, budget },
    );
  },
});

/**
 * The resolver for an operation that reads the policies of a user, group or role. The call is authorized
 * against that entity.
 */
const policySource = byArn(({ PolicySourceArn }: { readonly PolicySourceArn: string }) => PolicySourceArn);

export const simulatePrincipalPolicy = operation('SimulatePrincipalPolicy', {
  on: policySource,
  readOnly: true,
  async run(input, { account, budget }, _found, { directory }) {
    if ((input.PolicyExclusionList ?? []).length > 0)
      throw invalidInput('PolicyExclusionList is not supported.');
    const entity = await requireSource(directory, account, input.PolicySourceArn);
    const own = await policiesOf(directory, entity);
    const boundary = 'boundary' in entity ? await loadPolicy(directory, entity.boundary ?? '') : undefined;
    return simulate(
      input,
      [...own, ...named(input.PolicyInputList, 'PolicyInputList')],
      {
        ...(boundary !== undefined && { boundary: await compileAll([boundary], budget) }),
        ...(await boundaryOf(input.PermissionsBoundaryPolicyInputList, budget)),
      },
      input.CallerArn ??
        // Only a group has members. A group cannot be a caller, so a placeholder user is simulated.
        ('members' in entity ? `arn:aws:iam::${account}:user/simulated` : input.PolicySourceArn),
      { account, budget },
    );
  },
});

async function requireSource(
  directory: Directory,
  account: AccountId,
  arn: string,
): Promise<User | Group | Role> {
  const { type: kind, name = '' } = parseIamArn(arn) ?? {};
  if (kind !== 'user' && kind !== 'group' && kind !== 'role')
    throw invalidInput(`Invalid Entity Arn: ${arn}`);
  const found = await directory.find(account, kind, name);
  if (found === undefined || entityArn(kind, found.value) !== arn)
    throw noSuchEntity(`The entity ${arn} cannot be found.`);
  return found.value;
}

/** Returns an entity's identity-based policies: attached, inline, and inherited from a user's groups. */
async function policiesOf(directory: Directory, entity: User | Group | Role): Promise<readonly Source[]> {
  const attached = await Promise.all(entity.attached.map((reference) => loadPolicy(directory, reference)));
  const inline = Object.entries(entity.inline).map(([name, document]) => ({ name, document }));
  const groups =
    'groups' in entity ? await Promise.all(entity.groups.map((id) => directory.byId('group', id))) : [];
  const inherited = await Promise.all(
    groups.flatMap((group) => (group === undefined ? [] : [policiesOf(directory, group.value)])),
  );
  const managed = attached.flatMap((policy) =>
    policy === undefined ? [] : [{ name: policy.arn, document: policy.document }],
  );
  return [...managed, ...inline, ...inherited.flat()];
}

/** Returns the condition keys and policy variables that the documents use, in their original spelling. */
async function contextKeys(documents: readonly string[], budget: StepBudget): Promise<readonly string[]> {
  const keys = new Set<string>();
  const answer = new StepBudget();
  for (const document of documents) {
    const { statements } = await parse(document, 'identity', budget);
    const variables = variablesIn(document).filter(({ key }) => key.includes(':'));
    for (const { key } of [...statements.flatMap(({ conditions }) => conditions), ...variables]) {
      if (!keys.has(key)) spendOnAnswer(answer, [key]);
      keys.add(key);
    }
  }
  return [...keys].sort();
}

export const getContextKeysForCustomPolicy = operation('GetContextKeysForCustomPolicy', {
  on: wholeAccount,
  readOnly: true,
  run: async ({ PolicyInputList }, { budget }) => ({
    ContextKeyNames: await contextKeys(PolicyInputList, budget),
  }),
});

export const getContextKeysForPrincipalPolicy = operation('GetContextKeysForPrincipalPolicy', {
  on: policySource,
  readOnly: true,
  async run({ PolicySourceArn, PolicyInputList = [] }, { account, budget }, _found, { directory }) {
    const own = await policiesOf(directory, await requireSource(directory, account, PolicySourceArn));
    return {
      ContextKeyNames: await contextKeys(
        [...own.map(({ document }) => document), ...PolicyInputList],
        budget,
      ),
    };
  },
});
