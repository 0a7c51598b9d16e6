/** Formats an event as one line: time, account, operation, result, resources, caller, address and id. */

import { printable } from '../../core/printable.ts';
import type { JournalEntry } from '../../platform/audit/contract.ts';
import { parseBody, parseEnvelope } from '../../platform/audit/entry.ts';

export function eventLine(entry: JournalEntry): string {
  const envelope = parseEnvelope(entry);
  const body = parseBody(entry);
  const name = body?.eventName ?? envelope.name;
  const { arn, accountId, principalId } = body?.userIdentity ?? {};
  // For a caller from another account, the resource owner's event has an account and an id, but no name.
  const who = String(arn ?? (accountId === undefined ? '(erased)' : `${accountId}:${principalId}`));
  const resources = body?.resources ?? envelope.resources;
  const parts = [
    envelope.time,
    envelope.account,
    envelope.region,
    name.padEnd(20),
    (envelope.errorCode ?? 'ok').padEnd(4),
    resources.map((arn) => shortArn(arn, envelope.region)).join(',') || '-',
    `${who} ${body?.sourceIPAddress ?? ''}`.trim(),
    envelope.id,
  ];
  return parts.map(printable).join('  ');
}

/** Omits the account and Region, which the line already shows. A different Region, as of a related key, is kept. */
function shortArn(arn: string, home: string): string {
  const [, , , region, , ...resource] = arn.split(':');
  if (resource.length === 0) return arn;
  return region === '' || region === home ? resource.join(':') : `${region}:${resource.join(':')}`;
}
