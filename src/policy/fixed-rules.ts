/**
 * Lists the requests whose outcome no policy can change, such as GetCallerIdentity, which is always allowed.
 * The services enforce these rules themselves, each with its own error. `lockholm policy decide` does not
 * call the services, so it applies the rules from this table.
 */
import type { AccessRequest } from './compile.ts';

interface FixedRule {
  /** Matches actions in lower case. */
  readonly action: RegExp;
  readonly resource?: RegExp;
  /** Matches the ARN of the caller. */
  readonly caller?: RegExp;
  readonly isAllowed: boolean;
  readonly reason: string;
}

/** The first rule that matches applies. */
const rules: readonly FixedRule[] = [
  {
    action: /^sts:getcalleridentity$/,
    caller: /^arn:/,
    isAllowed: true,
    reason: 'GetCallerIdentity needs no permission.',
  },
  {
    action: /^sts:get(?:session|federation)token$/,
    caller: /:(?:role|assumed-role|federated-user)\//,
    isAllowed: false,
    reason: 'Sessions cannot call GetSessionToken or GetFederationToken.',
  },
  {
    action: /^sts:getsessiontoken$/,
    caller: /^arn:/,
    isAllowed: true,
    reason: 'GetSessionToken needs no permission.',
  },
  {
    action: /^sts:assumerole$/,
    caller: /:[0-9]{12}:(?:root$|federated-user\/)/,
    isAllowed: false,
    reason: 'Roots and federated users cannot assume roles.',
  },
  {
    action: /^iam:/,
    caller: /:federated-user\//,
    isAllowed: false,
    reason: 'Federated users cannot call IAM.',
  },
  {
    action: /^iam:(?:create|delete|set|tag|untag)/,
    resource: /^arn:[^:]*:iam::aws:policy\//,
    isAllowed: false,
    reason: 'AWS managed policies cannot be changed.',
  },
  {
    action: /^kms:(?:create|update|delete)alias$/,
    resource: /:alias\/aws\//,
    isAllowed: false,
    reason: 'The aliases of AWS managed keys cannot be changed.',
  },
  {
    action: /^iam:(?:create|delete|put|attach|detach|updateassume)role/,
    resource: /:role\/aws-service-role\//,
    isAllowed: false,
    reason: 'Service-linked roles have their own operations, and their policies cannot be changed.',
  },
  {
    action: /^iam:(?:create|delete|put|attach|detach|update|updateassume|tag|untag)role/,
    resource: /:role\/aws-reserved\//,
    isAllowed: false,
    reason: 'Only AWS creates and changes the roles under /aws-reserved/.',
  },
];

/** Returns the rule that decides the request, if any. `callerArn` is empty for a caller without an ARN. */
export const findFixedRule = (
  { action, resource }: Pick<AccessRequest, 'action' | 'resource'>,
  callerArn: string,
): FixedRule | undefined =>
  rules.find(
    (rule) =>
      rule.action.test(action) &&
      (rule.resource?.test(resource) ?? true) &&
      (rule.caller?.test(callerArn) ?? true),
  );
