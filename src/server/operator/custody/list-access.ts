/** The operator operation that lists who has, or could obtain, a permission on a resource. */

import { listOf, structure, text, type ValueOf } from '../../../base/aws/operator-shapes.ts';
import type { AccessStep, Reporter } from '../../custody/index.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import { refuseObjectSubject } from './object-subjects.ts';

export type ListedAccess = ValueOf<typeof output>;

const output = structure({
  Arn: text,
  Access: listOf(
    structure(
      {
        /**
         * An ARN, `issuer HOST`, `any account` or `anybody`. The ARN of a root stands for its whole account.
         */
        Principal: text,
        /** The steps that the principal must take first. Empty if it already has the permission. */
        Through: listOf(text),
        Conditions: listOf(text),
        /** The ID of the KMS grant that allows the action itself, if the path depends on one. */
        Grant: text,
      },
      ['Grant'],
    ),
  ),
});
const subject = { type: 'string', min: 1, max: 2_048 } as const;
const action = { type: 'string', pattern: '(kms|s3|ec2|ebs):[A-Za-z0-9]+' } as const;

function grantOf(steps: readonly AccessStep[]): { readonly Grant?: string } {
  const grant = steps.find(({ effect }) => effect === 'reads')?.permits.find(({ kind }) => kind === 'grant');
  return grant ? { Grant: grant.id } : {};
}

/**
 * Lists the principals that could perform an action, or give themselves permission to, and the conditions
 * that remain.
 */
export const listAccess = (whoCan: Reporter['whoCan'], rows: Rows) =>
  operatorOperation({
    name: 'ListAccess',
    input: structure({ Action: action, Subject: subject }),
    output,
    readOnly: true,
    audit: ['Action', 'Subject'],
    async run({ Action, Subject }, call) {
      // An action of S3 is evaluated against the policies alone, whether or not the object exists.
      if (!Action.startsWith('s3:')) await refuseObjectSubject(rows, Subject);
      const { arn, paths } = await whoCan(Action, Subject);
      call.record.resources.push(arn);
      const Access = Array.from(paths, ([Principal, steps]) => ({
        Principal,
        ...grantOf(steps),
        Through: steps.flatMap(({ effect, action, to }) => {
          if (effect === 'reads') return [];
          return effect === 'becomes' ? `as ${to}` : action;
        }),
        Conditions: [...new Set(steps.flatMap(({ conditions }) => conditions))],
      }));
      return { Arn: arn, Access };
    },
  });
