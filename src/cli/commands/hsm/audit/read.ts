/** Reads the audit log of the connected HSM. */
import type { HsmConnection } from '@lockholm/keys/hsm/client';
import { readAuditLine } from '@lockholm/keys/hsm/client/oversight';
import { Failure } from '../../../terminal/failure.ts';

const PAGE = 500;

/** Yields the lines of the log, from sequence number `first` to the end. */
export async function* auditLines(connection: HsmConnection, first: number): AsyncGenerator<string> {
  for (let next = first; ; ) {
    const { lines } = await connection.call('readAudit', { first: next, limit: PAGE });
    yield* lines;
    if (lines.length === 0) return;
    next += lines.length;
  }
}

/** Parses a line without verifying its signature. Throws a Failure if it is malformed. */
export function entryOf(line: string) {
  const entry = readAuditLine(line);
  if (entry === undefined) throw new Failure('The HSM returned a line that is not an audit log entry.');
  return entry;
}
