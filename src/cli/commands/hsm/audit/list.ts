/** `lockholm hsm audit list`: prints an HSM's own audit log. */

import { asWord, printable, printableJson } from '@lockholm/base/text/printable';
import type { AuditEntry } from '@lockholm/keys/hsm/client/oversight';
import { type Command, InvalidArgumentError } from 'commander';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { print } from '../../../terminal/output.ts';
import { auditLines, entryOf } from './read.ts';

export function registerList(audit: Command): void {
  const command = audit
    .command('list')
    .summary('Show the audit log of the first HSM that responds')
    .description(
      'Show the audit log of the first HSM that responds. The output has one entry per line. With --json, each line is a JSON object.',
    )
    .option('--first <sequence>', 'the number of the first entry to include', sequence, 1);
  addLoginOptions(command).action(async (options) => {
    const show = options.json ? (entry: AuditEntry) => printableJson(entry) : auditLine;
    await withUserSession(options, async ({ connection }) => {
      for await (const line of auditLines(connection, options.first)) print(show(entryOf(line)));
    });
  });
}

/** Parses the sequence number of an audit entry, which starts at 1. Throws InvalidArgumentError. */
export function sequence(given: string): number {
  if (!/^[1-9][0-9]{0,14}$/.test(given)) throw new InvalidArgumentError('It must be a positive integer.');
  return Number(given);
}

export function auditLine({
  sequence: number,
  time,
  opcode,
  result,
  user,
  key,
  details = {},
}: AuditEntry): string {
  const facts = Object.entries(details).map(
    ([name, value]) => `${name}=${[value].flat().map(String).map(asWord)}`,
  );
  return [
    String(number).padStart(6),
    new Date(time).toISOString(),
    opcode.padEnd(19),
    result,
    asWord(user ?? '-'),
    ...(key === undefined ? [] : [`0x${key}`]),
    ...facts,
  ]
    .map(printable)
    .join('  ');
}
