/**
 * The syntax of a list in a flag, an environment variable or an answer at a prompt. Commas separate the
 * items, and spaces around an item are ignored. Text in double quotes is literal, and `""` in such text is
 * one double quote, as in CSV. A backslash has no special meaning, because LDAP names contain backslashes.
 */
import { EXIT_USAGE, Failure } from '../failure.ts';

const unquote = (item: string): string =>
  item.replace(/"((?:[^"]|"")*)"/g, (_, quoted: string) => quoted.replaceAll('""', '"'));

/** Returns the items of a list, including empty ones. Throws Failure if a quote is not closed. */
export function splitList(text: string): string[] {
  const items: string[] = [];
  let item = '';
  let isQuoted = false;
  for (const character of `${text},`) {
    if (character === '"') isQuoted = !isQuoted;
    if (character !== ',' || isQuoted) item += character;
    else {
      items.push(unquote(item.trim()));
      item = '';
    }
  }
  if (isQuoted) throw new Failure('A double quote in the list is not closed.', EXIT_USAGE);
  return items;
}

/** Like `splitList`, but omits empty items. */
export const listOf = (text = ''): string[] => splitList(text).filter((item) => item !== '');

/** Returns the text that `splitList` splits into these items. */
export const joinList = (items: readonly string[]): string =>
  items.map((item) => (/[,"]|^\s|\s$/.test(item) ? `"${item.replaceAll('"', '""')}"` : item)).join();
