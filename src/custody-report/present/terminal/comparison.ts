/**
 * Formats the comparison of encryption options for a terminal: one table with a row for each option, its
 * conclusion, and the next step. Without details, it is meant to fit on a screen of 100 columns and 24 lines.
 */

import type { CompareEncryptionResponse, Rating } from '@lockholm/base/aws/shapes/lockholm';
import { printable, quoteForShell } from '@lockholm/base/text/printable';
import { paragraph, textTable } from '@lockholm/base/text/text-layout';
import {
  defineTerms,
  firstConcern,
  isSafe,
  levelText,
  WHY_HSMS_DO_NOT_HELP,
} from '@lockholm/custody-rules/levels';
import { TABLE_CONDITIONS } from '@lockholm/custody-rules/limits';
import { joinWords } from '@lockholm/custody-rules/party-names';
import { optionPrice } from '@lockholm/custody-rules/prices';
import { isUndeclared, setUpText } from '@lockholm/custody-rules/set-up-text';
import { SIMULATED } from '../answer/comparison.ts';
import type { Client } from './client.ts';

type Connection = Pick<Client, 'isTenant' | 'completeCommand'>;

const MAX_WIDTH = 100;
/** The width of the longest usual cell, `Can obtain`, and the gap before it. */
const [CELL, GAP] = [10, 2];

const NOT_KNOWN = 'Treat "Not known" as "Can obtain".';
const LEGEND = '"Can obtain" is permanent. "Can use" lets them read the data until you revoke their access.';

/** The parts of `SIMULATED` without which a cell would be worse. */
const CONDITIONS =
  'This assumes that only your account may use the key, that you have the only other copy of an imported key, that your machines stand on your own premises, and that the secrets of your HSMs are on neither machine.';

const DETAILS_HINT = 'Add --details for names, prices and assumptions.';

export function formatComparison(
  found: CompareEncryptionResponse,
  columns: number,
  withDetails: boolean,
  client: Connection,
): string {
  const { Warnings, Account, SetUp, Options, Conclusion, Supposed } = found;
  const width = Math.min(columns, MAX_WIDTH);
  const wrap = (text: string) => paragraph(text, width);
  const title = `Who can obtain or use a new key of account ${Account}?`;
  // An assumption that only this server needs, such as one about its key host, is always shown.
  const assumptions = withDetails
    ? Supposed
    : [CONDITIONS, ...Supposed.filter((each) => !SIMULATED.includes(each))];
  const hasDoubt = Options.some(({ Ratings }) => Ratings.some(({ Level }) => Level === 'not-known'));
  const blocks = [
    ...Warnings.map((warning) => wrap(`WARNING: ${warning}`)),
    [
      ...wrap(isUndeclared(SetUp) ? title : `${setUpText(SetUp)} ${title}`),
      ...tableOf(found, width),
      ...wrap(hasDoubt ? `${LEGEND} ${NOT_KNOWN}` : LEGEND),
    ],
    [
      ...wrap(Conclusion),
      ...wrap([...assumptions, TABLE_CONDITIONS, ...(withDetails ? [] : [DETAILS_HINT])].join(' ')),
      ...nextStep(found, client),
    ],
    ...(withDetails ? detailBlocks(found, width, client) : []),
  ];
  return blocks.map((lines) => lines.join('\n')).join('\n\n');
}

/** Says in a word or two what a party can do with the key. */
function cellOf({ Level, Answer, Obtain, Use }: Rating): string {
  switch (Level) {
    case 'permanently':
      return 'Can obtain';
    case 'until-revoked':
      return `${Use === 'yes' ? 'Can use' : 'Sees data'}${Obtain === 'not-known' ? ', may obtain' : ''}`;
    case 'only-through':
      return Answer === levelText(Level) ? 'Needs you' : 'With help';
    default:
      return levelText(Level);
  }
}

/** Returns the table. It has a column for each party, but governments with the same answers share one. */
function tableOf({ Parties, Options }: CompareEncryptionResponse, width: number): readonly string[] {
  const parties = Parties.map(({ Actor, Name }, column) => ({
    name: Name,
    isGovernment: Actor.startsWith('authority:'),
    cells: Options.map(({ Ratings }) => (Ratings[column] ? cellOf(Ratings[column]) : levelText('not-known'))),
  }));
  const columns = [
    ...Map.groupBy(parties, (party) => (party.isGovernment ? party.cells.join() : party)).values(),
  ];
  // The headings are wrapped here, because the table would rather wrap the options' names.
  const spare = width - Math.max(...Options.map(({ Name }) => Name.length));
  const size = Math.max(CELL, Math.floor(spare / columns.length) - GAP);
  const headings = columns.map((same) => paragraph(joinWords(same.map(({ name }) => name)), size));
  const head = Array.from({ length: Math.max(...headings.map(({ length }) => length)) }, (_, line) => [
    '',
    ...headings.map((lines) => lines[line] ?? ''),
  ]);
  const rows = Options.map(({ Name }, row) => [Name, ...columns.map(([first]) => first?.cells[row] ?? '')]);
  return textTable([...head, ...rows], width, 0);
}

/** Returns a line with the command that leads on, unless nobody can read data under the default key. */
function nextStep(found: CompareEncryptionResponse, client: Connection): readonly string[] {
  if (isUndeclared(found.SetUp))
    return [
      client.isTenant
        ? 'Next: have the operator run lockholm custody declare.'
        : printable(`Next: ${client.completeCommand('lockholm custody declare')}`),
    ];
  const column = firstConcern(found);
  const [party, option] = [found.Parties[column], found.Options[0]];
  if (!party || !option || isSafe(option.Ratings[column]?.Level ?? 'not-known')) return [];
  const who = quoteForShell(party.Actor.startsWith('authority:') ? party.Name : party.Actor);
  const command = client.completeCommand(`lockholm custody ask ${who} ${option.Subject} --steps`);
  return [printable(`Next: ${command}`)];
}

function detailBlocks(
  { Options, Conclusion }: CompareEncryptionResponse,
  width: number,
  { isTenant }: Connection,
): readonly (readonly string[])[] {
  const notes = [
    WHY_HSMS_DO_NOT_HELP,
    ...defineTerms([Conclusion]),
    ...(isTenant ? [] : ['For another account, use its --profile.']),
  ];
  return [
    [
      'To explain an answer, run lockholm custody ask WHO OPTION with one of these options:',
      ...textTable(
        Options.map((option) => [option.Subject, option.Name, optionPrice(option)]),
        width,
        0,
      ),
    ],
    ...notes.map((note) => paragraph(note, width)),
  ];
}
