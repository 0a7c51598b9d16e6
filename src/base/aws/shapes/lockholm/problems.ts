/** The operation that lists the problems of an account, and of the server. */
import { declareOperations, doc, integer, type ResponseOf } from '../../declare-api.ts';
import { flag, listOf, structure, text, type ValueOf } from '../../operator-shapes.ts';
import { keyAtRisk } from './key-inventory.ts';

const listedProblem = structure(
  {
    Kind: doc(text, 'The name of the problem.'),
    Alert: doc(text, 'The name of its alert, which several problems can share.'),
    Level: doc(text, 'unready, degraded, critical or warning. All but the last are critical.'),
    Summary: doc(text, 'What the problem means.'),
    Detail: doc(text, 'What was observed. Absent if it could concern another tenant.'),
    Advice: doc(text, 'What to do.'),
    Count: doc(integer, 'The number of findings that this entry stands for.'),
    IsNotice: doc(flag, 'Whether it needs no operator, such as another tenant’s locked HSMs.'),
    Machine: doc(text, 'The machine on which to follow the advice. Absent if any client will do.'),
    Resource: doc(text, 'The id of your account’s key store or cluster that has the problem.'),
    Region: doc(text, 'The Region of that resource.'),
    Command: doc(text, 'The command that ends the problem of that resource.'),
    Key: doc(keyAtRisk, 'A key at risk that your account needs.'),
  },
  ['Detail', 'Machine', 'Resource', 'Region', 'Command', 'Key'],
);
export type ListedProblem = ValueOf<typeof listedProblem>;

export const problemOperations = declareOperations({
  ListProblems: {
    documentation:
      'Lists the problems of your account’s keys, key stores and HSM clusters, in all Regions. In an account of ' +
      'the server’s operator, the permission lockholm:ListServerProblems adds the problems of the server.',
    input: structure({}),
    output: structure({
      Problems: doc(listOf(listedProblem), 'The critical problems come first.'),
      CoversServer: doc(flag, 'Whether the list has the problems of the server.'),
      Unchecked: doc(listOf(text), 'What this list does not cover.'),
    }),
  },
});

export type ListProblemsResponse = ResponseOf<typeof problemOperations.ListProblems>;
