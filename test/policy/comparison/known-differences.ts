/**
 * The known differences between our evaluator and the simulator, each with its source in AWS's documentation.
 *
 * A rule does not skip a class of cases. It *restates* a case: it rewrites the one construct that the
 * simulator evaluates differently into another that, according to the source, means the same. A difference is
 * excluded only if the simulator's decision of the restated case equals our decision of the original. All
 * other parts of the case are therefore still compared. No rule calls our evaluator.
 *
 * A source that begins with "Not settled" leaves the case open. Such a rule restates our own reading.
 */
import { isIP } from 'node:net';
import type { Condition, Values } from '../../../src/policy/document.ts';
import {
  type Caller,
  type Case,
  mapStatements,
  type Policy,
  rootOf,
  type Statement,
  variable,
} from './case.ts';
import { ENCRYPTION_CONTEXT, TEAM } from './conditions.ts';

export interface Rule {
  readonly name: string;
  /** The page of AWS's documentation, and what it says. */
  readonly source: string;
  readonly restate: (each: Case) => Case;
}

const EVERYTHING = { not: false, values: ['*'] };
const ALLOW_ALL: Statement = { effect: 'Allow', action: EVERYTHING, resource: EVERYTHING, conditions: [] };

/** Text that no request contains. */
const UNMATCHED = 'unmatched';
const VARIABLES = /\$\{[^}]*\}/g;

const mapConditions = (each: Case, change: (condition: Condition) => Condition): Case =>
  mapStatements(each, (statement) => ({ ...statement, conditions: statement.conditions.map(change) }));

/** Changes the values of the conditions whose operators match. */
const mapValues = (each: Case, operators: RegExp, change: (value: string) => string): Case =>
  mapConditions(each, (condition) =>
    operators.test(condition.operator) ? { ...condition, values: condition.values.map(change) } : condition,
  );

const mapResources = (statement: Statement, change: (pattern: string) => string): Statement => ({
  ...statement,
  resource: statement.resource && { ...statement.resource, values: statement.resource.values.map(change) },
});

/** Replaces each policy variable of a statement. `change` gets the variable as it is written. */
function mapVariables(statement: Statement, change: (written: string) => string): Statement {
  const replace = (text: string) => text.replace(VARIABLES, change);
  const conditions = statement.conditions.map((each) => ({ ...each, values: each.values.map(replace) }));
  return { ...mapResources(statement, replace), conditions };
}

const findValue = ({ context }: Case, key: string) =>
  Object.entries(context).find(([name]) => name.toLowerCase() === key.toLowerCase())?.[1];

/** Makes the conditions with a set operator read an absent key, if their key has only empty strings. */
function withEmptyAsAbsent(statement: Statement, setOperator: string, each: Case): Statement {
  const conditions = statement.conditions.map((condition) => {
    const { operator, key } = condition;
    const isEmpty =
      operator.startsWith(setOperator) && [findValue(each, key)].flat().every((one) => one === '');
    return isEmpty ? { ...condition, key: `aws:PrincipalTag/absent-${key}` } : condition;
  });
  return { ...statement, conditions };
}

/** Returns whether a list of principals has the caller, its role or user if any, and its account. */
const listedNames = (listed: readonly string[], { name, source, account }: Caller): readonly boolean[] => [
  listed.includes(name) || (account !== undefined && name === rootOf(account) && listed.includes(account)),
  ...(source === undefined ? [] : [listed.includes(source)]),
  ...(account === undefined ? [] : [listed.includes(account) || listed.includes(rootOf(account))]),
];

/** Whether Principal or NotPrincipal matches the caller without naming it, its role or its account. */
const matchesUnnamed = ({ not, values }: Values, caller: Caller): boolean =>
  values.includes('*') ? !not : not && !listedNames(values, caller).includes(true);

/** Within one account, copies each Allow with a selected principal into the session policy. */
function withGrantsInSession(each: Case, isSelected: (principal: Values, caller: Caller) => boolean): Case {
  const { caller, session, resourcePolicy, resourceAccount } = each;
  if (session === undefined || caller.account !== resourceAccount) return each;
  const grants = (resourcePolicy?.statements ?? [])
    .filter(({ effect, principal }) => effect === 'Allow' && principal && isSelected(principal, caller))
    .map((grant) => ({ ...grant, principal: undefined, resource: grant.resource ?? EVERYTHING }));
  return { ...each, session: { ...session, statements: [...session.statements, ...grants] } };
}

/** The rules apply in this order, so those that copy statements come last. */
export const rules: readonly Rule[] = [
  {
    name: 'variable-in-old-version',
    source: 'IAM user guide, "Variables and tags": before version 2012-10-17, a variable is literal text.',
    restate: (each) =>
      mapStatements(each, (statement, { version }) =>
        version === '2008-10-17' ? mapVariables(statement, () => UNMATCHED) : statement,
      ),
  },
  {
    name: 'missing-variable-in-deny',
    source:
      'IAM user guide, "Policy variables with no value": inverted operators match such a variable, and a ' +
      'resource that has one matches no resource.',
    restate(each) {
      // Without a colon it is an escape, such as `${*}`. With a comma it has a default.
      const isMissing = (key: string) => /^[^,]+:[^,]+$/.test(key) && findValue(each, key) === undefined;
      return mapStatements(each, (statement) =>
        statement.effect === 'Deny'
          ? mapVariables(statement, (written) => (isMissing(written.slice(2, -1)) ? UNMATCHED : written))
          : statement,
      );
    },
  },
  {
    name: 'empty-variable',
    source:
      'Not settled. IAM user guide, "Policy variables with no value", lists only keys that are absent. We ' +
      'substitute the empty value of a tag, and the simulator treats the tag as absent.',
    restate(each) {
      const isTeam = (written: string) => written.toLowerCase().includes(TEAM.toLowerCase());
      if (findValue(each, TEAM) !== '') return each;
      return mapStatements(each, (statement) =>
        mapVariables(statement, (written) => (isTeam(written) ? '' : written)),
      );
    },
  },
  {
    name: 'escaped-asterisk',
    source: `IAM user guide, "Variables and tags": ${variable('*')} is an asterisk wherever variables are allowed.`,
    restate: (each) => mapValues(each, /String(?:Not)?Equals/, (value) => value.replace(variable('*'), '*')),
  },
  {
    name: 'empty-for-all-values',
    source:
      'IAM user guide, "Condition operators": ForAllValues is true for "a null dataset, such as an empty string".',
    restate: (each) =>
      mapStatements(each, (statement) => withEmptyAsAbsent(statement, 'ForAllValues:', each)),
  },
  {
    name: 'empty-for-any-value-in-allow',
    source:
      'Not settled. The IAM user guide of 2023 makes ForAnyValue false for a null dataset, and "Single-valued ' +
      'vs. multivalued context keys" no longer does. We compare an empty string only in a Deny.',
    restate: (each) =>
      mapStatements(each, (statement) =>
        statement.effect === 'Allow' ? withEmptyAsAbsent(statement, 'ForAnyValue:', each) : statement,
      ),
  },
  {
    name: 'encryption-context',
    source:
      'KMS developer guide, "AWS KMS condition keys": kms:EncryptionContext:KEY has the value of that pair. ' +
      'The simulator drops the key from the request.',
    restate(each) {
      const value = findValue(each, ENCRYPTION_CONTEXT);
      if (value === undefined) return each;
      const key = 'aws:PrincipalTag/context';
      const renamed = mapConditions(each, (condition) =>
        condition.key.toLowerCase() === ENCRYPTION_CONTEXT.toLowerCase() ? { ...condition, key } : condition,
      );
      return { ...renamed, context: { ...each.context, [key]: value } };
    },
  },
  {
    name: 'epoch-seconds',
    source: 'IAM user guide, "Date condition operators": a date may be given in epoch (UNIX) time.',
    restate: (each) =>
      mapValues(each, /Date/, (value) =>
        /^[0-9]+$/.test(value) ? new Date(Number(value) * 1000).toISOString() : value,
      ),
  },
  {
    name: 'address-without-prefix',
    source:
      'IAM user guide, "IP address condition operators": NotIpAddress matches "all IP addresses except the ' +
      'specified IP address or range", and so also those of the other IP version.',
    restate: (each) =>
      mapValues(each, /NotIpAddress/, (value) =>
        isIP(value) === 0 ? value : `${value}/${isIP(value) === 4 ? 32 : 128}`,
      ),
  },
  {
    name: 'all-ipv4-addresses',
    source:
      'IAM user guide, "IP address condition operators": ranges are in "the standard CIDR format", in which ' +
      '0.0.0.0/0 has every IPv4 address.',
    restate: (each) =>
      mapConditions(each, (condition) => ({
        ...condition,
        values: condition.values.flatMap((value) =>
          value === '0.0.0.0/0' ? ['0.0.0.0/1', '128.0.0.0/1'] : value,
        ),
      })),
  },
  {
    name: 'short-arn-in-not-resource',
    source:
      'IAM user guide, "Identify AWS resources with ARNs" and "Resource": arn:aws:s3:* matches every ARN of S3 ' +
      'and no other. In the simulator, a NotResource with such a pattern matches nothing.',
    restate: (each) =>
      mapStatements(each, (statement) =>
        statement.resource?.not
          ? mapResources(statement, (pattern) => pattern.replace(/^arn:aws:\w+:\*$/, '$&:*:*'))
          : statement,
      ),
  },
  {
    name: 'asterisk-across-colons',
    source:
      'IAM user guide, "Resource": an asterisk at the end of an ARN segment "can expand to match beyond the ' +
      'colon boundaries".',
    restate: (each) =>
      mapStatements(each, (statement) =>
        mapResources(statement, (pattern) => (pattern === 'arn:aws:s3:*:*:b' ? 'arn:aws:s3:::*:b' : pattern)),
      ),
  },
  {
    name: 'incomplete-not-principal',
    source:
      'Not settled. IAM user guide, "NotPrincipal": a Deny "might" apply unless it lists the account, the role ' +
      'and the session. We always deny, and the simulator exempts a caller if any of the three is listed.',
    restate: (each) =>
      mapStatements(each, (statement) => {
        const { effect, principal } = statement;
        if (effect !== 'Deny' || !principal?.not || principal.values.includes('*')) return statement;
        const listed = listedNames(principal.values, each.caller);
        return listed.includes(true) && listed.includes(false)
          ? { ...statement, principal: EVERYTHING }
          : statement;
      }),
  },
  {
    name: 'grant-to-session',
    source:
      'IAM user guide, "Policy evaluation logic": within an account, permissions that a resource policy grants ' +
      'directly to a session are not limited by an implicit deny in a session policy.',
    restate: (each) =>
      withGrantsInSession(each, ({ not, values }, { name }) => !not && values.includes(name)),
  },
  {
    name: 'grant-to-everybody',
    source:
      'Not settled. IAM user guide, "Policy evaluation logic": a session policy does not limit a grant to "*" ' +
      'with a condition on aws:PrincipalArn. We treat every Allow for "*" or with NotPrincipal that way.',
    restate: (each) => withGrantsInSession(each, matchesUnnamed),
  },
  {
    name: 'root-user',
    source: 'IAM user guide, "Policy evaluation logic": the root user has full access without any policy.',
    restate(each) {
      const fullAccess: Policy = { version: '2012-10-17', statements: [ALLOW_ALL] };
      return each.caller.kind === 'root user' ? { ...each, identity: [fullAccess] } : each;
    },
  },
];
