import type { Command } from 'commander';
import type { ExplainCustodyResponse, Path, Question } from '../../base/aws/shapes/lockholm.ts';
import { joinWords, partyWords } from '../../server/custody/words/party-names.ts';
import { stepLines } from '../../server/custody/words/proof-steps.ts';
import { EXIT_USAGE, Failure } from '../failure.ts';
import { printJson, printLines } from '../output.ts';
import { addCustodyOptions, callCustody } from './connection.ts';

const words = new Map(
  Object.entries<Question>({ material: 'M', use: 'U', plaintext: 'P', M: 'M', U: 'U', P: 'P' }),
);

export function registerExplain(custody: Command): void {
  const command = custody
    .command('explain')
    .argument(
      '<subject>',
      'a key, a bucket, an object, a volume, a snapshot or an HSM cluster, as for the report',
    )
    .description('show the path behind one answer: each step, the facts that allow it, and what they rest on')
    .requiredOption('--actor <who>', 'any name that custody ask accepts')
    .option('--question <question>', 'M or material, U or use, P or plaintext (default: the easiest)');
  addCustodyOptions(command).action(async (Subject, options) => {
    const { json, actor, question } = options;
    if (question !== undefined && !words.has(question))
      throw new Failure(`A question is one of ${[...words.keys()].join(', ')}.`, EXIT_USAGE);
    const found = await callCustody(options, 'ExplainCustody', {
      Subject,
      Actor: actor,
      Question: words.get(question ?? ''),
    });
    if (json) printJson(found);
    else printLines(linesOf(found, question === undefined ? actor : `${actor}, ${question}`));
  });
}

const linesOf = (
  { Subject, Stopped, Answer, Paths, FromNextStart }: ExplainCustodyResponse,
  asked: string,
): readonly string[] => [
  `${Subject}${Stopped ? ', once it is stopped' : ''}: ${asked}: ${Answer}`,
  ...pathLines(Paths),
  ...(FromNextStart === undefined ? [] : ['', 'From the next start:', ...pathLines(FromNextStart)]),
];

const pathLines = (paths: readonly Path[]): readonly string[] =>
  paths.length === 0
    ? ['', 'Nobody on record can do this.']
    : paths.flatMap(({ Others, Steps }) => [
        '',
        Others.length === 0 ? 'Alone:' : `With ${joinWords(Others.map(partyWords))}:`,
        ...stepLines(Steps),
      ]);
