/** The text with which the CLI and the web console explain why a request was allowed or denied. */
import { asWord } from '../text/printable.ts';

/** The policy statement or grant that decided a call. */
export interface DecidingStatement {
  readonly kind: string;
  /** The policy that has the statement. It is absent for the resource's own policy, and for a grant. */
  readonly policy?: string;
  /** The statement's Sid, or its zero-based index in the policy. */
  readonly statement?: string;
  /** The text of the statement at that time. Only the audit event of a refused call has it. */
  readonly text?: string;
  /** The conditions that failed, if the statement would otherwise have allowed the call. */
  readonly unmet?: readonly string[];
}

export interface DecisionExplanation {
  readonly RequestId: string;
  readonly EventId: string;
  readonly Time: string;
  /** The account of the caller. */
  readonly Account: string;
  /**
   * The caller's ARN. Like the other details, it is absent if the event's body, which has the personal data,
   * was erased.
   */
  readonly Principal?: string;
  readonly PrincipalId?: string;
  readonly Event: string;
  /** `fixed`: no decision is recorded, for example because a fixed rule applied. */
  readonly Outcome: 'allowed' | 'refused' | 'fixed';
  readonly Action?: string;
  readonly Resource?: string;
  /** The kind of policy that had to allow a refused request. Absent if a statement denied it. */
  readonly Missing?: string;
  readonly Statements: readonly DecidingStatement[];
  /** The error that was returned, if the request failed. */
  readonly Error?: string;
  /** Present if objects of a batch were denied. `Resource` is then the first that a policy denied. */
  readonly DeniedObjects?: { readonly Count: number; readonly Of: number };
}

/** The name of each kind of policy in AWS's messages. */
export const policyKindNames: Readonly<Record<string, string>> = {
  identity: 'identity-based policy',
  resource: 'resource-based policy',
  boundary: 'permissions boundary',
  session: 'session policy',
  scp: 'service control policy',
  rcp: 'resource control policy',
};

/** Returns the lines that name the deciding statements, or the policy that lacks a permission. */
export function reasonsOf(explanation: DecisionExplanation): readonly string[] {
  const { DeniedObjects, Outcome, Resource } = explanation;
  if (DeniedObjects === undefined) return [...tokenLines(explanation), ...decisionLines(explanation)];
  const denied = `Denied objects: ${DeniedObjects.Count} of ${DeniedObjects.Of}.`;
  if (Outcome === 'refused')
    return [
      `${denied} The log has the reason for the first that a policy denied.`,
      ...decisionLines(explanation),
    ];
  return [
    `${denied}${Resource === undefined ? '' : ` One of them is ${Resource}`}`,
    'The event has no policy decision for them. Object Lock or a KMS key denied them, or Lockholm 0.10 or older wrote the event.',
  ];
}

/** The ARN of a token's bearer names only the issuer, so show the subject that the trust policy tested. */
const tokenLines = ({ Principal = '', PrincipalId }: DecisionExplanation): readonly string[] =>
  PrincipalId !== undefined && /^arn:[^/]*:oidc-provider\//.test(Principal)
    ? [`The token's ISSUER:AUDIENCE:SUBJECT is ${asWord(PrincipalId)}`]
    : [];

function decisionLines({
  Outcome,
  Action,
  Resource,
  Missing,
  Statements,
}: DecisionExplanation): readonly string[] {
  if (Outcome === 'fixed') return ['A fixed rule decided this request, not a policy.'];
  if (Outcome === 'allowed') return ['These statements allowed it:', ...Statements.map(nameOf)];
  const what = `${Action} on ${Resource}`;
  if (Missing === undefined)
    return Statements.length === 0
      ? [`A policy of another account denies ${what}. Only that account can see the statement.`]
      : [`${what} is denied by:`, ...Statements.flatMap(detailsOf)];
  return [
    `No ${policyKindNames[Missing]} allows ${what}.`,
    ...(Statements.length === 0 ? [] : ['It would be allowed under other conditions by:']),
    ...Statements.flatMap(detailsOf),
  ];
}

/** An explanation does not record whether a number is a Sid or a position. */
const idText = (id = ''): string => (/^\d+$/.test(id) ? `${id} (its Sid, or its position from 0)` : id);

const nameOf = ({ kind, policy, statement }: DecidingStatement): string =>
  kind === 'grant'
    ? '  a grant of the key'
    : `  statement ${idText(statement)} of ${policy === undefined ? "the resource's policy" : `the policy ${policy}`}`;

const detailsOf = (statement: DecidingStatement): readonly string[] => [
  '',
  nameOf(statement),
  ...(statement.unmet ?? []).map((condition) => `  not fulfilled: ${condition}`),
  ...(statement.text === undefined ? [] : indented(statement.text)),
];

const indented = (text: string): readonly string[] =>
  JSON.stringify(JSON.parse(text), null, 2)
    .split('\n')
    .map((line) => `  ${line}`);
