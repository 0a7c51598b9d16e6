/** The operations that show a tenant the approval rules, the approved actions and the legal orders. */
import {
  declareOperations,
  doc,
  integer,
  type RequestOf,
  type ResponseOf,
  timestamp,
} from '../../declare-api.ts';
import { listOf, oneOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { pageToken } from './common.ts';

const recordLimit = { ...integer, min: 1, max: 50 };

const signature = structure({
  Name: doc(text, 'The name in the rules.'),
  SshKey: doc(text, 'The public key at that time.'),
  Signature: doc(text, 'The output of ssh-keygen -Y sign.'),
});
export type Signature = ValueOf<typeof signature>;

const reviewStatus = oneOf('open', 'overdue', 'justified', 'unjustified', 'not needed');
export type ReviewStatus = ValueOf<typeof reviewStatus>;

const review = structure({
  By: doc(signature, 'The reviewer.'),
  Note: doc(text, 'The finding in words.'),
  Time: doc(timestamp, 'When it was recorded.'),
});

const operatorAction = structure(
  {
    Id: doc(text, 'The id of the request.'),
    Time: doc(timestamp, 'When it ran.'),
    Operation: doc(text, 'The name of its event.'),
    Effects: doc(listOf(text), 'The sentences that the approvers read.'),
    Requester: doc(text, 'A name in the rules.'),
    Reason: doc(text, 'As the requester gave it.'),
    Approvers: doc(listOf(text), 'They exclude the requester.'),
    Statement: doc(text, 'The exact JSON that was signed.'),
    Signatures: doc(listOf(signature), 'Those of the requester and the approvers.'),
    ReviewStatus: doc(reviewStatus, 'An open review is overdue after 30 days.'),
    Review: doc(review, 'Absent until a reviewer has signed a finding.'),
  },
  ['Review'],
);
export type OperatorAction = ValueOf<typeof operatorAction>;

const order = structure({
  Id: doc(text, 'The id of the order.'),
  Authority: doc(text, 'The authority that served it.'),
  Jurisdiction: doc(text, 'Its jurisdiction.'),
  Basis: doc(text, 'The legal basis that it gave.'),
  DocumentHash: doc(text, 'The SHA-256 of the served document, in hexadecimal.'),
  Scope: doc(listOf(text), 'Bucket prefixes and ARNs.'),
  Ciphertexts: doc(integer, 'The number of ciphertexts that came with it.'),
  Approved: doc(timestamp, 'When disclosure was approved.'),
  Noticed: doc(timestamp, 'When your account was notified.'),
});
export type Order = ValueOf<typeof order>;

export const oversightOperations = declareOperations({
  GetCustodianRules: {
    documentation: 'Returns the rules of the custodians. The response is empty if the server has none.',
    input: structure({}),
    output: structure(
      {
        Rules: doc(text, 'The rules as JSON: people, actions and maxNoticeDelayDays.'),
        Hash: doc(text, 'The hash by which statements name the rules.'),
        Established: doc(timestamp, 'When the server got custodians.'),
        Changed: doc(timestamp, 'When these rules took effect.'),
        EarlierRules: doc(
          listOf(text),
          'Up to 32 rules that were in force before these, oldest first, as their signers read them.',
        ),
      },
      ['Rules', 'Hash', 'Established', 'Changed', 'EarlierRules'],
    ),
  },

  ListOperatorActions: {
    documentation: 'Returns the approved actions on your account and on the whole server.',
    input: structure({ MaxResults: doc(recordLimit, 'Default: 50.'), NextToken: pageToken }, [
      'MaxResults',
      'NextToken',
    ]),
    output: structure(
      {
        Actions: doc(listOf(operatorAction), 'Oldest first.'),
        NextToken: doc(text, 'Absent on the last page.'),
      },
      ['NextToken'],
    ),
  },

  ListOrders: {
    documentation:
      'Returns the legal orders of which your account has had notice. ' +
      'The rules may allow notice to be delayed.',
    input: structure({ MaxResults: doc(recordLimit, 'Default: 50.'), NextToken: pageToken }, [
      'MaxResults',
      'NextToken',
    ]),
    output: structure(
      { Orders: doc(listOf(order), 'Oldest first.'), NextToken: doc(text, 'Absent on the last page.') },
      ['NextToken'],
    ),
  },
});

export type ListOrdersRequest = RequestOf<typeof oversightOperations.ListOrders>;
export type ListOrdersResponse = ResponseOf<typeof oversightOperations.ListOrders>;
