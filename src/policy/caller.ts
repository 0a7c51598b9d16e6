/**
 * Describes a caller for policy evaluation. From the caller's ARN, it derives the names that a Principal
 * element can match, and the condition keys such as `aws:PrincipalArn`.
 *
 * Source: IAM user guide, "AWS global condition context keys" and "Variables and tags" (table of principal
 * values).
 */
import { type AccountId, parseAccountId, parseArn } from '@lockholm/base/ids';
import { type PolicyPrincipal, principalName } from './principal.ts';

export interface PolicyCaller {
  readonly principal: PolicyPrincipal;
  /** Condition keys in lower case. */
  readonly keys: Readonly<Record<string, string>>;
}

const PRINCIPAL_WITHOUT_ACCOUNT: PolicyPrincipal = {
  account: undefined,
  isRoot: false,
  names: [],
  source: [],
};

export const anonymousCaller: PolicyCaller = {
  principal: PRINCIPAL_WITHOUT_ACCOUNT,
  keys: {
    'aws:principaltype': 'Anonymous',
    'aws:principalaccount': 'anonymous',
    'aws:userid': 'anonymous',
  },
};

/**
 * Returns a caller without an account: an AWS service, or an identity provider whose token is exchanged for a
 * role.
 */
export function outsideCaller(kind: 'Service' | 'Federated', name: string): PolicyCaller {
  return {
    principal: { ...PRINCIPAL_WITHOUT_ACCOUNT, names: [principalName(kind, name), principalName(kind, '*')] },
    // Web identity requests are unsigned, and unsigned requests do not have these keys.
    keys: kind === 'Service' ? { 'aws:principalisawsservice': 'true', 'aws:principalservicename': name } : {},
  };
}

/**
 * Returns the caller for the ARN of a root, user, role or session, or undefined. A role represents all its
 * sessions.
 */
export function callerByArn(arn: string): PolicyCaller | undefined {
  const { partition, service = '', account: number = '', resource = '' } = parseArn(arn) ?? {};
  const account = parseAccountId(number);
  const [type = '', ...path] = resource.split('/');
  const name = type === 'assumed-role' ? path[0] : path.at(-1);
  if (account === undefined || !['iam', 'sts'].includes(service)) return undefined;
  const iam = (entity: string): string => `arn:${partition}:iam::${account}:${entity}`;
  const named = (kind: string, names: readonly string[], source: readonly string[], principalArn = arn) =>
    describe(account, kind, principalArn, names, source);
  switch (type) {
    case 'root':
      return path.length === 0 ? named('Account', [arn], []) : undefined;
    case 'user':
      return name ? withKey(named('User', [arn], []), 'aws:username', name) : undefined;
    case 'role':
      return name ? named('AssumedRole', [], [arn]) : undefined;
    case 'assumed-role':
      return path.length === 2
        ? named('AssumedRole', [arn], [iam(`role/${name}`)], iam(`role/${name}`))
        : undefined;
    case 'federated-user':
      return name ? named('FederatedUser', [arn], [iam(`user/${name}`)]) : undefined;
    default:
      return undefined;
  }
}

/**
 * Builds a caller. `names` are its own ARNs, and `source` has the ARN of the role or user behind a session.
 */
function describe(
  account: AccountId,
  type: string,
  arn: string,
  names: readonly string[],
  source: readonly string[],
): PolicyCaller {
  const toNames = (arns: readonly string[]): readonly string[] =>
    arns.map((each) => principalName('AWS', each));
  return {
    principal: { account, isRoot: type === 'Account', names: toNames(names), source: toNames(source) },
    keys: {
      'aws:principalarn': arn,
      'aws:principalaccount': account,
      'aws:principaltype': type,
      'aws:principalisawsservice': 'false',
    },
  };
}

const withKey = ({ principal, keys }: PolicyCaller, key: string, value: string): PolicyCaller => ({
  principal,
  keys: { ...keys, [key]: value },
});
