/** Formats the tables of answers that `custody report` prints. */

import type { Rating } from '@lockholm/base/aws/shapes/lockholm';
import { paragraph, textTable } from '@lockholm/base/text/text-layout';
import { abilityTexts, groupByAnswers, isSafe, type Level } from '@lockholm/custody-rules/levels';
import { TABLE_LIMIT } from '@lockholm/custody-rules/limits';

type NamedRating = Rating & { readonly Name: string };

const nameOf = ({ Name, By }: NamedRating): string => (By ? `${Name} (${By})` : Name);

/** Returns a table with a row for each party. */
export const answerTable = (parties: readonly NamedRating[], width: number): readonly string[] =>
  tableOf(
    parties.map((each) => [each]),
    width,
  );

/** Like `answerTable`, but parties with the same answers share a row. */
export const mergedAnswerTable = (parties: readonly NamedRating[], width: number): readonly string[] =>
  tableOf(
    groupByAnswers(parties, (each) => [each]),
    width,
  );

const tableOf = (rows: readonly (readonly NamedRating[])[], width: number): readonly string[] =>
  textTable(
    [
      ['WHO', 'CAN READ IT', 'OBTAIN THE KEY', 'USE THE KEY'],
      ...rows.flatMap((same) =>
        same.slice(0, 1).map((first) => [same.map(nameOf).join(', '), first.Answer, ...abilityTexts(first)]),
      ),
    ],
    width,
  );

/** Returns the sentence that follows tables with these levels, if any of them is "No" or "Only through". */
export const limitLines = (shown: readonly Level[], width: number, indent = ''): readonly string[] =>
  shown.some(isSafe) ? paragraph(TABLE_LIMIT, width, indent) : [];
