/**
 * Formats an audit log event as one line: time, account, operation, result, resources, caller, address and
 * id.
 */

import { resultOf } from '@lockholm/base/aws/event-result';
import { personLabel } from '@lockholm/base/aws/person-label';
import { addressText } from '@lockholm/base/aws/source-address';
import { asWord, printable } from '@lockholm/base/text/printable';
import type { EventSummary } from '@lockholm/platform/audit/event-summary';

export function eventLine(event: EventSummary): string {
  const mark = originLabel(event);
  const parts = [
    new Date(event.Time).toISOString(),
    event.Account,
    event.Region,
    asWord(event.Name).padEnd(20),
    (resultOf(event) ?? 'ok').padEnd(4),
    subjectsOf(event).join(',') || '-',
    `${asWord(event.Principal)} ${addressText(event.SourceIPAddress)}${mark === undefined ? '' : ` (${mark})`}`,
    event.EventId,
  ];
  return parts.map(printable).join('  ');
}

/** Returns what the call acted on. A failed item of a batch is followed by its error code. */
function subjectsOf({
  Resources,
  Items,
  MoreItems,
  AffectedPerson,
  Region,
}: EventSummary): readonly string[] {
  if (AffectedPerson !== undefined) return [asWord(AffectedPerson)];
  if (Items === undefined) return Resources.map((arn) => asWord(shortArn(arn, Region)));
  const named = Items.map(({ Arn, ErrorCode }) => {
    const name = asWord(shortArn(Arn, Region));
    // A name that ends in parentheses is quoted, so that it cannot pass for a failure.
    const quoted = name.endsWith(')') ? JSON.stringify(name) : name;
    return ErrorCode === undefined ? quoted : `${quoted}(${ErrorCode})`;
  });
  return MoreItems === undefined ? named : [...named, `+${MoreItems}`];
}

/** Describes the origin of a caller's credentials: a person's sign-in or access key, or the operator. */
export const originLabel = (
  event: Pick<EventSummary, 'AccessKeyId' | 'OperatorCredential' | 'Person' | 'PersonVia'>,
) =>
  event.Person === undefined
    ? operatorLabel(event)
    : `${personLabel(event.PersonVia)} ${asWord(event.Person)}`;

/** Labels credentials that the operator created, or that derive from such an access key. */
function operatorLabel({
  AccessKeyId,
  OperatorCredential: origin,
}: Pick<EventSummary, 'AccessKeyId' | 'OperatorCredential'>): string | undefined {
  if (origin === undefined) return undefined;
  return origin === AccessKeyId ? `operator-created ${origin}` : `via ${origin}`;
}

/** Shortens an ARN by omitting the account and the Region `home`, which the line already shows. */
function shortArn(arn: string, home: string): string {
  const [, , , region, , ...resource] = arn.split(':');
  if (resource.length === 0) return arn;
  return region === '' || region === home ? resource.join(':') : `${region}:${resource.join(':')}`;
}
