/**
 * Formats the access paths behind an answer of `lockholm custody ask --why`. An access path is a sequence of
 * steps by which a person or organization could get the key or the data.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ExplainCustodyResponse, Path } from '@lockholm/base/aws/shapes/lockholm';
import { joinWords, partyText } from '@lockholm/custody-rules/party-names';
import { stepLines } from '../words/proof-steps.ts';

/**
 * Returns the line that answers the question chosen with `--question`, followed by its caveats. `asked` is
 * the question's label.
 */
export const questionLines = (
  { Subject, Stopped, Answer }: ExplainCustodyResponse,
  asked: string,
): readonly string[] => `${Subject}${Stopped ? ', once it is stopped' : ''}: ${asked}: ${Answer}`.split('\n');

/**
 * Returns a block of lines for each access path. Paths that open only when the server next starts come last.
 */
export function pathBlocks({ Paths, FromNextStart = [] }: ExplainCustodyResponse): readonly Block[] {
  const later = FromNextStart.filter((path) => !Paths.some((known) => isDeepStrictEqual(known, path)));
  return [...blocksOf(Paths), ...(later.length > 0 ? [['From the next start:'], ...blocksOf(later)] : [])];
}

type Block = readonly string[];

const blocksOf = (paths: readonly Path[]): readonly Block[] =>
  paths.map(({ Others, Steps }) => [
    Others.length === 0 ? 'Alone:' : `Only with help from ${joinWords(Others.map(partyText))}:`,
    ...stepLines(Steps),
  ]);
