import type { DecidingStatement, DecisionExplanation } from '@lockholm/base/aws/decision-text';
import { explainDecision, requestIdIn } from '@lockholm/platform/audit/decision-explanation';
import { noResource } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';
import { invalidAuthorizationMessage } from '../errors.ts';

/**
 * STS API reference, "DecodeAuthorizationMessage". KMS, S3, IAM and CloudHSM never return encoded messages,
 * here or on AWS. Lockholm accepts the id of a refused request instead, and reads the reason from the audit
 * log.
 */
export const decodeAuthorizationMessage = operation('DecodeAuthorizationMessage', {
  accepts: 'all',
  readOnly: true,
  // A pasted error message can contain a secret, such as a presigned URL.
  audit: [],
  on: noResource,
  async run({ EncodedMessage }, { account, record }, _resolved, { refusals }) {
    const event = await refusals.find(account, requestIdIn(EncodedMessage));
    if (event === undefined)
      throw invalidAuthorizationMessage(
        "The message must be the request id or event id of one of the account's denied requests. " +
          'A denial by a key or role of another account is not explained. ' +
          "To search further, or by the error message, run: lockholm policy explain 'MESSAGE' --profile NAME",
      );
    record.additionalEventData = { explainedEventId: event.envelope.id };
    return { DecodedMessage: JSON.stringify(decoded(explainDecision(event))) };
  },
});

/**
 * Formats the explanation as AWS does. `failures` lists the Allow statements whose conditions were not met.
 */
function decoded({
  Principal = '',
  PrincipalId = '',
  Action,
  Resource,
  Missing,
  Statements,
}: DecisionExplanation) {
  // `Missing` names the kinds of policy that lacked an Allow. Without it, the cause was an explicit Deny.
  const isDenied = Missing === undefined;
  const items = Statements.map(({ kind, policy, statement, text, unmet }: DecidingStatement) => ({
    statementId: statement,
    effect: isDenied ? 'DENY' : 'ALLOW',
    policyType: kind,
    policy,
    statement: text === undefined ? undefined : JSON.parse(text),
    unmetConditions: unmet,
  }));
  return {
    allowed: false,
    explicitDeny: isDenied,
    missingPolicyType: Missing,
    matchedStatements: { items: isDenied ? items : [] },
    failures: { items: isDenied ? [] : items },
    context: {
      principal: { id: PrincipalId, name: Principal.slice(Principal.lastIndexOf('/') + 1), arn: Principal },
      action: Action,
      resource: Resource,
      conditions: { items: [] },
    },
  };
}
