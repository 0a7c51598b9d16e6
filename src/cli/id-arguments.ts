/** Parsers for the ids that people type. The server checks them too, but answers with a regular expression. */
import { InvalidArgumentError } from 'commander';
import { parseAccountId } from '../core/ids.ts';

export function parseAccountArgument(given: string): string {
  if (parseAccountId(given) !== undefined) return given;
  throw new InvalidArgumentError('It takes an id of twelve digits. To list them: lockholm account list');
}

export function parseOrderArgument(given: string): string {
  if (/^[0-9a-f]{12}$/.test(given)) return given;
  throw new InvalidArgumentError('It takes an id of twelve characters. To list them: lockholm orders list');
}
