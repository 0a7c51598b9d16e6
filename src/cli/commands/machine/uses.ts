/** Prints a key host's record of which keys were used, for `lockholm machine revoke-access`. */
import {
  type KeyUses,
  MAX_LINES,
  type UseQuestion,
  type UseReport,
} from '@lockholm/server/key-host/use-report';
import { print, printTable } from '../../terminal/output.ts';

const MAX_ROWS = 40;

export function showUses({ Keys, RecordProblem }: UseReport, { Since, Key }: UseQuestion): void {
  // Sort signing and MAC keys first, and keep the order by age among them. Keys that an attacker created then
  // cannot push them out of the table.
  const shown = Keys.toSorted((a, b) => Number(signs(b)) - Number(signs(a))).slice(0, MAX_ROWS);
  const period = Since === undefined ? '' : ` since ${new Date(Since).toISOString()}`;
  print(`Uses of keys${period}, by this key host’s own record:`);
  if (Keys.length > 0) printTable(['KEY', 'USAGE', 'LAST USE', 'ANSWER'], shown.map(rowOf));
  else print('No key is on record.');
  if (Keys.length > shown.length)
    print(`There are ${Keys.length - shown.length} more keys. Add --json for all, or --key ID for one.`);
  if (Key !== undefined) for (const key of Keys) showLines(key);
  if (RecordProblem !== undefined) print(RecordProblem);
  print(
    '\nKeys in HSMs, all others that are not on record, and uses on other key hosts are unknown.\n' +
      'What was signed stays valid. After an intrusion, replace each signing or MAC key unless it is unused.',
  );
  if (Since === undefined)
    print('To see which are, add --dry-run --since TIME, the earliest start of the intrusion.');
}

const signs = ({ KeyUsage }: KeyUses): boolean =>
  KeyUsage === 'SIGN_VERIFY' || KeyUsage === 'GENERATE_VERIFY_MAC';

const rowOf = ({ Key, KeyUsage = '', LastUse, Answer, Note }: KeyUses): readonly string[] => [
  Key,
  KeyUsage,
  LastUse === undefined ? '-' : `${LastUse.slice(0, 'YYYY-MM-DDThh:mm'.length)}Z`,
  Note === undefined ? Answer : `${Answer} (${Note})`,
];

function showLines({ Key, Lines = [], PrunedUntil }: KeyUses): void {
  if (Lines.length > 0) {
    print(`\n${Key}`);
    printTable(
      ['TIME', 'USES', 'SIGNED DIGEST'],
      Lines.map(({ Time, Count, Digest = '(total of the minute)' }) => [Time, String(Count), Digest]),
    );
  }
  if (PrunedUntil !== undefined) print(`Its lines until ${PrunedUntil} were removed to save disk space.`);
  if (Lines.length === MAX_LINES) print('There may be more lines. To see them, give a later --since.');
}
