/** The operations that list who has a permission, and that explain why a request was denied. */
import { declareOperations, doc, type RequestOf, type ResponseOf } from '../../declare-api.ts';
import { flag, listOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { name, pageToken } from './common.ts';

const accessEntry = structure(
  {
    Principal: doc(
      text,
      'An ARN, "issuer HOST", "another account", "any account" or "anybody". ' +
        'The ARN of a root user stands for its whole account.',
    ),
    Through: doc(listOf(text), 'The calls by which it gets access. Empty if it already has the permission.'),
    Conditions: doc(listOf(text), 'The conditions of all steps.'),
    Grant: doc(text, 'The id of the KMS grant that allows the action, if the access depends on one.'),
  },
  ['Grant'],
);
export type AccessEntry = ValueOf<typeof accessEntry>;

const waitingKey = structure({
  Principal: doc(text, 'The ARN of the holder, or of a user or role that obtained its session.'),
  CanResume: doc(flag, 'Whether the key works again if that access is restored.'),
  HasWorkingKey: doc(flag, 'Whether the principal also has a key that is not suspended.'),
});

/** The operator's socket has this operation too. */
export const listAccessShapes = {
  input: structure({
    Action: doc({ ...name, pattern: '(kms|s3|ec2|ebs):[A-Za-z0-9]+' }, 'Such as kms:Decrypt.'),
    Subject: doc(name, 'A key, bucket, object, volume or snapshot.'),
  }),
  output: structure(
    {
      Arn: doc(text, 'The ARN of the resource.'),
      Account: doc(text, 'The account that owns the resource.'),
      Access: doc(listOf(accessEntry), 'One way for each principal. Direct access comes first.'),
      IsTruncated: doc(flag, 'Whether the search reached a limit, so that the list is not exact.'),
      UnexaminedAccounts: doc(
        listOf(text),
        'The accounts with more policies than the search can analyse. Their remaining users and roles are ' +
          'assumed to be allowed everything.',
      ),
      WaitingKeys: doc(
        listOf(waitingKey),
        'For a volume, the principals whose connection keys are suspended. Such a key gives no access now.',
      ),
    },
    ['UnexaminedAccounts', 'WaitingKeys'],
  ),
};

export const accessOperations = declareOperations({
  ListAccess: {
    documentation:
      'Lists the principals that can perform an action on a resource of your account, or could give ' +
      'themselves that permission. For an action that reads, it also lists those that can read the same ' +
      'data with another action or key.',
    ...listAccessShapes,
  },

  ExplainDenial: {
    documentation:
      "Explains why one of your account's requests was denied. " +
      'It needs the permission sts:DecodeAuthorizationMessage.',
    input: structure(
      {
        Message: doc(
          { ...text, min: 1, max: 10_240 },
          'A request id, an event id, or all or part of an error message. Default: the last denial.',
        ),
        NextToken: pageToken,
      },
      ['Message', 'NextToken'],
    ),
    output: structure(
      {
        Explanation: doc(text, 'The JSON that lockholm policy explain prints. Absent if none was found.'),
        NextToken: doc(text, 'Present if nothing was found yet, and more events remain.'),
      },
      ['Explanation', 'NextToken'],
    ),
  },
});

export type ListAccessRequest = RequestOf<typeof accessOperations.ListAccess>;
export type ListAccessResponse = ResponseOf<typeof accessOperations.ListAccess>;
export type ExplainDenialRequest = RequestOf<typeof accessOperations.ExplainDenial>;
export type ExplainDenialResponse = ResponseOf<typeof accessOperations.ExplainDenial>;
