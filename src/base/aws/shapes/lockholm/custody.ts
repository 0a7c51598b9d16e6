/** The operations that ask who could read a tenant's data, and that compare the encryption options. */
import { declareOperations, doc, integer, type ResponseOf, timestamp } from '../../declare-api.ts';
import { flag, listOf, oneOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { hostName, name } from './common.ts';

const stopped = doc(flag, 'Whether to answer as if the server and its HSMs were stopped.');

export const whatIfValues = ['own-hsms', 'disconnected', 'exported'] as const;
const whatIf = oneOf(...whatIfValues);
export type WhatIf = ValueOf<typeof whatIf>;

const whatIfs = { ...listOf(whatIf), max: 3 };
const supposedChanges = doc(whatIfs, 'Changes to suppose. The answer is then hypothetical.');
const setUpJurisdictions = { ...listOf(name), max: 300 };

const setUp = structure(
  {
    RunBy: doc(oneOf('you', 'provider'), 'Who runs the server.'),
    Machine: doc(
      oneOf('own', 'rented', 'undeclared'),
      'It is own only if the machine belongs to those who run the server, and stands on their premises.',
    ),
    Host: doc(hostName, 'The company that rents out or houses the machine.'),
    OperatorJurisdictions: doc(
      setUpJurisdictions,
      'The jurisdictions of the provider that runs the server. In each list, none means all.',
    ),
    HostJurisdictions: doc(
      setUpJurisdictions,
      'The jurisdictions of the company that hosts or houses the machine.',
    ),
    YourJurisdictions: doc(setUpJurisdictions, 'The jurisdictions of your account.'),
  },
  ['Host'],
);
export type SetUp = ValueOf<typeof setUp>;

const supposedSetUp = doc(
  setUp,
  'Supposes that this set-up is declared now. Earlier declarations still count for the past.',
);

const level = oneOf('permanently', 'until-revoked', 'not-known', 'only-through', 'no');
export type Level = ValueOf<typeof level>;

const levelForPrograms = doc(level, 'The answer for programs. Treat not-known as a yes.');
const levelInWords = doc(text, 'The level in words, such as "Only through 2 custodians".');
const how = doc(text, 'A second line, such as "can use the key".');

const limit = doc(text, 'What a No or an Only through does not consider. Always show it with the answer.');

export const abilityValues = ['yes', 'not-known', 'with-help', 'no'] as const;
const ability = oneOf(...abilityValues);
export type Ability = ValueOf<typeof ability>;

const ratingMembers = {
  Level: levelForPrograms,
  Answer: levelInWords,
  How: how,
  Limit: limit,
  Obtain: doc(ability, 'Whether the party can obtain the key without you. Set in tables of parties.'),
  Use: doc(ability, 'Whether the party can use the key without you. Set in tables of parties.'),
  By: doc(text, 'In a table, the supplier that causes a Yes for the provider, such as an identity provider.'),
};

export const rating = structure(ratingMembers, ['Limit', 'Obtain', 'Use', 'By']);
export type Rating = ValueOf<typeof rating>;

export const optionIdValues = [
  'default-key',
  'customer-managed-key',
  'imported-key',
  'exported-key',
  'custom-key-store',
  'own-hsms',
  'own-hsms-disconnected',
  'own-server',
] as const;
const optionId = oneOf(...optionIdValues);
export type OptionId = ValueOf<typeof optionId>;

const reason = structure({
  Text: doc(text, 'The fact as a sentence.'),
  Basis: doc(text, 'The reason to believe it.'),
});

const step = structure({
  Gain: doc(text, 'What the step achieves.'),
  Rule: doc(integer, 'The number of the custody rule, or 0.'),
  Because: doc(listOf(reason), 'The facts that allow it.'),
});
export type Step = ValueOf<typeof step>;

const caveats = doc(
  listOf(text),
  'What could overturn a No or an Only through. Always show them with the answer.',
);

const question = oneOf('M', 'U', 'P');
export type Question = ValueOf<typeof question>;

const nodeKind = oneOf('actor', 'party', 'machine', 'memory', 'place', 'secret', 'call', 'use', 'data');
export type NodeKind = ValueOf<typeof nodeKind>;

const diagramNode = structure(
  {
    Id: doc(text, 'Unique in its diagram.'),
    Kind: doc(nodeKind, 'What the node stands for.'),
    Label: doc(text, 'A party, or what a step achieves.'),
    Needs: doc(listOf(text), 'The ids of earlier nodes. All are needed.'),
    IsReached: doc(flag, 'Whether the actor gets here without help.'),
    Because: doc(listOf(reason), 'The facts that allow the step.'),
    CutBy: doc(text, 'The advised change that removes this step.'),
  },
  ['CutBy'],
);
export type DiagramNode = ValueOf<typeof diagramNode>;

const diagram = structure({
  Question: doc(question, 'M: key material. U: use of the key. P: plaintext in transit.'),
  Level: doc(level, 'The answer to that question.'),
  Answer: levelInWords,
  Nodes: doc(listOf(diagramNode), 'One path, from the actor to the data. There may be others.'),
});
export type Diagram = ValueOf<typeof diagram>;

const subject = doc(
  name,
  'A key (id, ARN or alias), a bucket, an object (s3://BUCKET/KEY) or an HSM cluster.',
);

const path = structure({
  Others: doc(listOf(text), 'The parties whose help the actor needs.'),
  Steps: doc(listOf(step), 'In the order in which they are taken.'),
});
export type Path = ValueOf<typeof path>;

export const partyGroupValues = [
  'provider',
  'government',
  'root-attacker',
  'stolen-server',
  'external-principals',
  'yours',
] as const;
const partyGroup = oneOf(...partyGroupValues);
export type PartyGroup = ValueOf<typeof partyGroup>;

const reader = structure(
  {
    Actor: doc(text, 'The value for Who in AskCustody.'),
    Name: doc(text, 'The name to show.'),
    Role: doc(text, 'A second line, such as "can order the provider". Only the main parties have one.'),
    Group: doc(partyGroup, 'The kind of party.'),
    IsMain: doc(flag, 'Whether it is shown by default. The main parties cover all others except yours.'),
    ...ratingMembers,
  },
  ['Limit', 'Obtain', 'Use', 'By'],
);
export type Reader = ValueOf<typeof reader>;

const custodySubject = structure({
  Name: doc(text, 'The full name.'),
  Label: doc(text, 'The name to show.'),
  Kind: doc(text, 'Such as key, bucket or volume.'),
  About: doc(text, 'Its kind of key and its state, in words.'),
  Readers: doc(listOf(reader), 'The main parties.'),
  Assumptions: doc(listOf(text), 'What the answers about this subject assume.'),
});
export type CustodySubject = ValueOf<typeof custodySubject>;

const warnings = doc(listOf(text), 'Reasons why the answers are less certain than they look.');

const finding = structure({
  Rank: doc(integer, 'The position of this kind of finding in a report. The lowest comes first.'),
  Title: doc(text, 'The kind of finding.'),
  Text: doc(text, 'The start of a sentence, which the names of the subjects complete.'),
  Actor: doc(text, 'The value for Who in AskCustody, which gives advice.'),
  Subjects: doc(listOf(text), 'Full names.'),
});
export type Finding = ValueOf<typeof finding>;

const omittedSubject = structure({
  Name: doc(text, 'The full name.'),
  Reason: doc(text, 'Why it was not evaluated.'),
});

const comparedParty = structure({
  Actor: doc(text, 'The value for Who in AskCustody.'),
  Name: doc(text, 'The name to show.'),
  Role: doc(text, 'A second line, such as "can order the provider". Only the main parties have one.'),
});

const encryptionOption = structure({
  Id: doc(optionId, 'Such as customer-managed-key.'),
  Subject: doc(text, 'The value for Subject in AskCustody.'),
  Name: doc(text, 'The name to show.'),
  About: doc(text, 'A second line.'),
  Steps: doc(listOf(text), 'The commands and the work by hand that set it up.'),
  MonthlyCents: doc(
    integer,
    "AWS's list price in US cents, without requests and storage. For HSMs of your own, it is only the price of the KMS key.",
  ),
  Ratings: doc(listOf(rating), 'One for each of Parties.'),
});
export type EncryptionOption = ValueOf<typeof encryptionOption>;

export const custodyOperations = declareOperations({
  AskCustody: {
    documentation: 'Answers whether one actor can read a subject.',
    input: structure(
      {
        Who: doc(
          name,
          'provider, root-attacker, stolen-server, external-principals, a government such as "US government", a party, an ' +
            'account, a user, a role, or anybody.',
        ),
        Subject: doc(
          name,
          'A key (id, ARN or alias), a bucket, an object (s3://BUCKET/KEY), an HSM cluster, or an option ' +
            'of CompareEncryption.',
        ),
        Question: doc(
          question,
          'Makes Next, After and Steps concern one question. M: key material. U: use of the key. ' +
            'P: plaintext in transit. Level still covers all three.',
        ),
        Stopped: stopped,
        WhatIf: supposedChanges,
        SetUp: supposedSetUp,
        WithDiagrams: doc(flag, 'Whether to return the paths as graphs.'),
      },
      ['Question', 'Stopped', 'WhatIf', 'SetUp', 'WithDiagrams'],
    ),
    output: structure(
      {
        Subject: doc(text, 'The full name of the subject.'),
        Stopped: doc(flag, 'As in the request.'),
        Actor: doc(text, "The actor's id in the report."),
        Level: levelForPrograms,
        Answer: levelInWords,
        How: how,
        Limit: limit,
        Because: doc(text, 'The path, in one sentence.'),
        Noticed: doc(text, 'Who would notice. Empty if there is nothing to notice.'),
        Assumed: doc(
          text,
          'What the answer assumes about a set-up that is not declared, and how to declare it.',
        ),
        Next: doc(text, 'The next step, or why there is none. It may be empty for a No.'),
        After: doc(rating, 'The answer after the next step, if one was found that raises the level.'),
        Option: doc(optionId, 'The encryption option that the next step leads to, if it needs a new key.'),
        Impact: doc(
          listOf(text),
          'The access or data that the next step takes from others. Show it before Steps.',
        ),
        Steps: doc(listOf(text), 'The commands and the work by hand that make up the next step, in order.'),
        Proof: doc(listOf(step), 'The steps of the path, with the facts that allow each.'),
        Notes: doc(listOf(text), 'Details that belong with the proof.'),
        Warnings: doc(listOf(text), 'Reasons why the answer is less certain than it looks.'),
        Caveats: caveats,
        Supposed: doc(
          listOf(text),
          'What the answer supposes. If this is not empty, the answer is hypothetical.',
        ),
        Diagrams: doc(listOf(diagram), 'Only with WithDiagrams. The first one decides the answer.'),
      },
      ['Limit', 'Assumed', 'After', 'Option', 'Diagrams'],
    ),
  },

  ExplainCustody: {
    documentation: 'Returns the steps by which an actor can read a subject.',
    input: structure(
      {
        Subject: subject,
        Actor: doc(
          name,
          'A party, an account, a user, a role, an authority such as "US authority", or anybody.',
        ),
        Question: doc(
          question,
          'M: key material. U: use of the key. P: plaintext in transit. Default: the easiest.',
        ),
        Stopped: stopped,
      },
      ['Question', 'Stopped'],
    ),
    output: structure(
      {
        Subject: doc(text, 'The full name of the subject.'),
        Stopped: doc(flag, 'As in the request.'),
        Cell: doc(text, 'The verdict as it appears in the JSON report.'),
        Answer: doc(text, 'The verdict in plain words.'),
        InFull: doc(listOf(text), 'Each way in words.'),
        Paths: doc(listOf(path), 'One path for each smallest set of helpers. Empty for a No.'),
        FromNextStart: doc(
          listOf(path),
          'The paths after the next start, if other software would change them.',
        ),
      },
      ['FromNextStart'],
    ),
  },

  ReportCustody: {
    documentation: 'Returns the custody report for one subject, or one page of the report for all.',
    input: structure(
      {
        Subject: doc(
          name,
          'A key (id, ARN or alias), a bucket, an object (s3://BUCKET/KEY) or an HSM cluster. Default: all.',
        ),
        After: doc(name, 'The value of Next from the previous page.'),
        Stopped: stopped,
      },
      ['Subject', 'After', 'Stopped'],
    ),
    output: structure(
      {
        Report: doc(text, 'JSON that follows custody-report.json.'),
        Next: doc(text, 'Absent on the last page.'),
        Statement: doc(
          text,
          "JSON with the request and the report's hash. Absent if the log's tree is damaged.",
        ),
        Signature: doc(text, "The signature of the log's key over Statement, in base64."),
      },
      ['Next', 'Statement', 'Signature'],
    ),
  },

  DescribeCustody: {
    documentation: 'Lists the parties and jurisdictions that concern a subject, each with its answer.',
    input: structure({ Subject: subject, WhatIf: supposedChanges, Stopped: stopped }, ['WhatIf', 'Stopped']),
    output: structure({
      Subject: doc(custodySubject, 'The subject as it is now.'),
      Time: doc(timestamp, 'When the facts were collected.'),
      Supposed: doc(listOf(text), 'What the answer supposes. Empty if it is about the present.'),
      Readers: doc(listOf(reader), 'The main parties, and then all others with the most able first.'),
      Warnings: warnings,
      Notes: doc(listOf(text), 'What the answers assume or do not cover.'),
      Declared: doc(listOf(text), 'The declarations that they rest on.'),
      Exposures: doc(listOf(text), 'Who could have copied its key material, and when.'),
    }),
  },

  ListCustodyFindings: {
    documentation:
      'Returns one page of subjects, and the findings about them. ' +
      'Merge the findings of all pages by Title and Text.',
    input: structure(
      {
        After: doc(name, 'The value of Next from the previous page.'),
        OmitKeysAtRisk: doc(flag, 'Whether to omit the warnings about what ListKeysAtRisk returns.'),
      },
      ['After', 'OmitKeysAtRisk'],
    ),
    output: structure(
      {
        Subjects: doc(listOf(custodySubject), 'Those that have key material or data.'),
        Findings: doc(listOf(finding), 'In the order of their ranks.'),
        Omitted: doc(listOf(omittedSubject), 'Subjects that could not be evaluated.'),
        Warnings: warnings,
        Caveats: caveats,
        Next: doc(text, 'Absent on the last page. Earlier pages can be empty.'),
      },
      ['Next'],
    ),
  },

  CompareEncryption: {
    documentation: 'Evaluates a new key of each kind on this server, and gives its price on AWS.',
    input: structure({ SetUp: supposedSetUp }, ['SetUp']),
    output: structure({
      Account: doc(
        text,
        'The account whose new keys were evaluated. For the operator it is the account in the setting sign-in-account.',
      ),
      SetUp: doc(setUp, 'The set-up that was evaluated: that of the request, or else the declared one.'),
      Parties: doc(listOf(comparedParty), 'The columns of the comparison.'),
      Options: doc(listOf(encryptionOption), 'The easiest first.'),
      Supposed: doc(listOf(text), 'What the answers suppose.'),
      Warnings: warnings,
      Conclusion: doc(text, 'Which option to choose, and why.'),
    }),
  },
});

export type AskCustodyResponse = ResponseOf<typeof custodyOperations.AskCustody>;
export type ExplainCustodyResponse = ResponseOf<typeof custodyOperations.ExplainCustody>;
export type ReportCustodyResponse = ResponseOf<typeof custodyOperations.ReportCustody>;
export type DescribeCustodyResponse = ResponseOf<typeof custodyOperations.DescribeCustody>;
export type ListCustodyFindingsResponse = ResponseOf<typeof custodyOperations.ListCustodyFindings>;
export type CompareEncryptionResponse = ResponseOf<typeof custodyOperations.CompareEncryption>;
