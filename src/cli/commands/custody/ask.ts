/**
 * `lockholm custody ask`: reports whether one person or organization can read one resource, how, and what
 * would prevent it.
 */

import {
  type AskCustodyResponse,
  type ExplainCustodyResponse,
  whatIfValues,
} from '@lockholm/base/aws/shapes/lockholm';
import { parseStep } from '@lockholm/base/text/next-step';
import { printable } from '@lockholm/base/text/printable';
import { paragraph } from '@lockholm/base/text/text-layout';
import { pathBlocks, questionLines, stepLines } from '@lockholm/custody-report/present/terminal';
import { answerParagraphs, DETAILS_HINT, defineTerms, levelStyles } from '@lockholm/custody-rules/levels';
import { type Command, Option } from 'commander';
import { withTarget } from '../../client/command-line.ts';
import { addCustodyOptions, callCustody } from '../../client/custody-connection.ts';
import { namesOf, type OptionsOf } from '../../terminal/options.ts';
import { printJson, printLines, printNotice } from '../../terminal/output.ts';

const MAX_WIDTH = 80;
/**
 * The values of `--question`: can the actor obtain the key material (M), use the key (U), or see plaintext
 * (P)?
 */
const QUESTIONS = { material: 'M', use: 'U', plaintext: 'P', M: 'M', U: 'U', P: 'P' } as const;

const defineCommand = (custody: Command) =>
  addCustodyOptions(
    custody
      .command('ask')
      .argument(
        '<who>',
        'who to ask about: provider (the operator and its suppliers), root-attacker, stolen-server, external-principals, a government such as "US government", a declared name, an account, user/NAME or role/NAME',
      )
      .argument(
        '<what>',
        'a key, bucket, object, volume, snapshot or HSM cluster, or an encryption option from custody compare',
      )
      .summary('Check whether a person or organization can read a resource')
      .description(
        'Check whether a person or organization can read a resource. The output gives the answer, the reason, and a recommended next step.',
      )
      .option('--steps', 'also print the commands for the next step, and their side effects')
      .option('--details', 'also print definitions, and further assumptions')
      .option('--why', 'also print every access path, with the facts and assumptions behind each step')
      .addOption(
        new Option(
          '--question <question>',
          'answer this question first, and give the next step and the access paths for it; the exit code still covers all three',
        )
          .choices(namesOf(QUESTIONS))
          .implies({ why: true })
          .conflicts('whatIf'),
      )
      .addOption(
        new Option(
          '--what-if <change...>',
          'answer for a hypothetical change: a new key in HSMs on another machine, a disconnected key store, or an export to KMS',
        ).choices(whatIfValues),
      )
      .addHelpText(
        'after',
        '\nExit codes: 0 no, or only through others; 3 yes; 4 not known; 1 and 2 the question could not be answered.',
      ),
  );

type AskOptions = OptionsOf<typeof defineCommand>;

export function registerAsk(custody: Command): void {
  defineCommand(custody).action(async (Who, Subject, options) => {
    const Question = options.question && QUESTIONS[options.question];
    const found = await callCustody(options, 'AskCustody', {
      Who,
      Subject,
      Question,
      WhatIf: options.whatIf,
    });
    // The server can list all access paths only for the current state. With `--what-if`, only the one path in
    // the answer is shown.
    const Explanation =
      options.why && !options.whatIf
        ? await callCustody(options, 'ExplainCustody', { Subject, Actor: Who, Question })
        : undefined;
    if (options.json) printJson({ ...found, Explanation });
    else {
      for (const warning of found.Warnings) printNotice(`WARNING: ${printable(warning)}`);
      printLines(linesOf(Who, found, Explanation, options));
    }
    process.exitCode = levelStyles[found.Level].exitCode;
  });
}

function linesOf(
  who: string,
  found: AskCustodyResponse,
  paths: ExplainCustodyResponse | undefined,
  options: AskOptions,
): readonly string[] {
  const { Steps, Proof, Notes } = found;
  const { answer, caveats, next } = paragraphsOf(found, options);
  const [ofQuestion, ...itsCaveats] =
    paths && options.question ? questionLines(paths, `${who}, ${options.question}`) : [];
  const [impact, steps] = options.steps ? [found.Impact, Steps] : [[], []];
  const definitions = defineTerms([...answer, ...caveats, ...next, ...impact, ...steps]);
  const notes = Notes.filter((note) => !itsCaveats.includes(note));
  const showsNotes = options.why || options.details;
  const hasMore = !options.details && (definitions.length > 0 || (!showsNotes && notes.length > 0));
  // A pipe gets each paragraph on one line, so that scripts can search it.
  const { columns } = process.stdout;
  const wrap = (text: string) => (columns ? paragraph(text, Math.min(columns, MAX_WIDTH)) : [text]);
  const listed = (items: readonly string[]) => items.flatMap((each) => wrap(`- ${each}`));
  const blocks = [
    ofQuestion
      ? [...wrap(ofQuestion), ...listed(itsCaveats.filter((each) => ![...caveats, ...next].includes(each)))]
      : [],
    ...answer.map(wrap),
    listed(caveats),
    ...next.map(wrap),
    impact.length > 0 ? ['Before you start:', ...listed(impact)] : [],
    steps.map((step, index) => `  ${index + 1}. ${withTarget(step, options)}`),
    ...(paths ? pathBlocks(paths) : [options.why ? stepLines(Proof) : []]),
    showsNotes ? listed(notes) : [],
    ...(options.details ? definitions.map(wrap) : []),
    hasMore ? wrap(DETAILS_HINT) : [],
  ];
  return blocks
    .filter((lines) => lines.length > 0)
    .flatMap((lines, index) => (index === 0 ? lines : ['', ...lines]));
}

/**
 * Returns the paragraphs of an answer: the verdict with its reason, its caveats, and its limit with the
 * next step. A `--what-if` answer has a next step only with `--steps`.
 */
function paragraphsOf(
  found: AskCustodyResponse,
  { steps, whatIf, question }: AskOptions,
): Readonly<Record<'answer' | 'caveats' | 'next', readonly string[]>> {
  const { Answer, Because, Noticed, Supposed, Caveats, Limit, After } = found;
  const supposed = Supposed.length > 0 ? [`What if: ${Supposed.join(' ')}`] : [];
  // The promised answer has a limit too, which matters to someone who is about to follow the steps.
  const limitAfter = steps && After?.Limit && !Limit ? [After.Limit] : [];
  const next = whatIf && !steps ? [] : [...nextParagraphs(found, steps === true, question), ...limitAfter];
  // An answer to one question stands above this one, so say how the two differ.
  const leadIn = question ? 'Can they read the data by any means? ' : '';
  return {
    answer: [`${leadIn}${Answer}. ${Because} ${Noticed}`.trim(), ...supposed],
    caveats: Caveats,
    next: [...(Limit ? [Limit] : []), ...next],
  };
}

/**
 * Returns the paragraphs that state the answer's assumptions about the deployment, and the recommended next
 * step. `question` is the value of `--question`.
 */
function nextParagraphs(
  found: AskCustodyResponse,
  showsSteps: boolean,
  question?: string,
): readonly string[] {
  const { Answer, Because, Noticed, Assumed, Next, After } = found;
  const leadIn = Assumed ? 'If the assumption is correct,' : undefined;
  const [, next] = answerParagraphs(
    [Answer, Because, Noticed],
    Next,
    After?.Answer,
    leadIn,
    question && `The answer for ${question}`,
  );
  const step = next && !showsSteps ? `${next} ${stepsHint(found)}`.trim() : next;
  return [Assumed, step].filter((text) => text !== undefined);
}

/** Says what `--steps` would add. A reader who skips it must still learn that the change has side effects. */
function stepsHint({ Next, After, Impact, Steps }: AskCustodyResponse): string {
  if (Impact.length > 0) return 'For the commands and their side effects, add --steps.';
  // A next step that is a single command already ends with that command.
  const hasMore = Steps.some((each) => !Next.endsWith(parseStep(each).command || each));
  return After || hasMore ? 'For the commands, add --steps.' : '';
}
