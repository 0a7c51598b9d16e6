/** The operations on console sessions, and on the people who sign in through an identity provider. */
import { declareOperations, doc, type RequestOf, type ResponseOf, timestamp } from '../../declare-api.ts';
import { flag, listOf, oneOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { name, pageToken } from './common.ts';
import { theftItem } from './theft.ts';

const signInSecret = { ...text, sensitive: true };

const personSummary = structure(
  {
    Id: doc(text, 'Stands for the issuer and the subject.'),
    Issuer: doc(
      text,
      'The URL of the identity provider. ' +
        "It is empty if the person's row was lost: they then count as removed, under a made-up name " +
        'and subject.',
    ),
    Subject: doc(text, 'The claim sub, which identifies the person.'),
    Name: doc(text, 'The name at the last sign-in.'),
    FormerNames: doc(listOf(text), 'The most recent earlier names, oldest first. Absent if there are none.'),
    FirstSignIn: doc(timestamp, 'When the person first got a session.'),
    LastSignIn: doc(timestamp, 'When the person last got a session, to within a day.'),
    Removed: doc(timestamp, 'Present while the person is refused.'),
  },
  ['FormerNames', 'Removed'],
);
export type PersonSummary = ValueOf<typeof personSummary>;

const signInProvider = structure({
  Issuer: doc(text, 'The setting sign-in.'),
  ClientId: doc(text, 'The setting sign-in-client.'),
  NameClaim: doc(text, 'The setting sign-in-claim.'),
});

const createdKey = structure(
  {
    AccessKeyId: doc(text, 'An access key, or a credential of the XKS proxy.'),
    Principal: doc(text, 'The ARN of whoever the key signs as.'),
    Created: doc(timestamp, 'When it was created.'),
    LastUsed: doc(timestamp, 'Absent if no use is recorded.'),
    Outcome: doc(
      oneOf('deactivated', 'kept', 'inactive'),
      'What this call does with it; inactive if it was so before.',
    ),
  },
  ['LastUsed'],
);
export type CreatedKey = ValueOf<typeof createdKey>;

export const signInOperations = declareOperations({
  CreateSignInLink: {
    documentation:
      'Returns a link that signs in to the console once, within five minutes. ' +
      "The session has the caller's permissions, and ends with the caller's credential.",
    input: structure({}),
    output: structure({ Url: signInSecret, Expiration: timestamp }),
  },

  RedeemSignInLink: {
    documentation:
      'Exchanges the link whose key signs the request for a session. ' +
      "Only the console's address accepts either key. Needs lockholm:CreateSignInLink.",
    input: structure({}),
    output: structure({
      AccessKeyId: text,
      SecretAccessKey: signInSecret,
      SessionToken: text,
      Expiration: timestamp,
    }),
  },

  EndConsoleSession: {
    documentation: 'Ends the console session that signs the request. Needs lockholm:CreateSignInLink.',
    input: structure({}),
    output: null,
  },

  ListPeople: {
    documentation:
      'Lists the people who have signed in. ' +
      'Other accounts than that of sign-in see the creators of their own access keys.',
    input: structure({ NextToken: pageToken }, ['NextToken']),
    output: structure(
      {
        People: doc(listOf(personSummary), 'In the order of their ids.'),
        IsIncomplete: doc(
          flag,
          'Set if this page lacks a person whose row is damaged. ' +
            'That person cannot sign in, but their access keys work.',
        ),
        NextToken: doc(text, 'Present if there may be more.'),
        SignIn: doc(signInProvider, 'Absent if sign-in is not set up.'),
      },
      ['IsIncomplete', 'NextToken', 'SignIn'],
    ),
  },

  RemovePerson: {
    documentation:
      'Ends the sessions of a person, and deactivates the lasting keys that derive from them. ' +
      'Repeat it until it deactivates nothing.',
    input: structure(
      {
        Id: doc(name, 'From ListPeople.'),
        Keep: doc({ ...listOf(name), max: 1000 }, 'The ids of access keys of this person that stay active.'),
        DryRun: doc(flag, 'Changes nothing, and reports what would happen.'),
        Undo: doc(flag, 'Lets the person sign in again. Keys stay inactive.'),
      },
      ['Keep', 'DryRun', 'Undo'],
    ),
    output: structure({
      Person: doc(personSummary, 'The person after this call.'),
      Keys: doc(
        listOf(createdKey),
        'The lasting keys of this account that derive from the person. ' +
          'One call deactivates at most 100, and omits the other active ones. A dry run omits none.',
      ),
      Permissions: doc(
        listOf(theftItem),
        "The access that the removal does not revoke: the account's other active keys (access-key), " +
          'its trust relationships, policies and grants (right), and sessions from other credentials ' +
          '(account).',
      ),
      OtherAccounts: doc(
        listOf(text),
        'The accounts in which the person has left active keys. Only the account of sign-in is told.',
      ),
    }),
  },
});

export type RedeemSignInLinkResponse = ResponseOf<typeof signInOperations.RedeemSignInLink>;
export type RemovePersonRequest = RequestOf<typeof signInOperations.RemovePerson>;
export type RemovePersonResponse = ResponseOf<typeof signInOperations.RemovePerson>;
