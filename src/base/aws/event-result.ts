/** The result of an audit event, in the words that the CLI and the web console show. */

import type { LogEvent } from './shapes/lockholm.ts';

export type EventResult = Pick<LogEvent, 'ErrorCode' | 'ItemOutcome' | 'DryRun'>;

/** The codes with which KMS and EC2 answer a dry run that would have succeeded. */
export const isPassedDryRun = (code: string | undefined): boolean =>
  code === 'DryRunOperationException' || code === 'DryRunOperation';

/** Whether a code is one with which a service refuses a request for lack of permission. */
export const isDenialCode = (code = ''): boolean => /AccessDenied|UnauthorizedOperation/.test(code);

/** Returns the error code or the outcome of a call that failed, wholly or in part. */
export const failureOf = ({ ErrorCode, ItemOutcome }: EventResult): string | undefined =>
  isPassedDryRun(ErrorCode) ? undefined : (ErrorCode ?? ItemOutcome);

/** Returns one word, such as `partly-denied` or `AccessDenied,dry-run`, or undefined for a plain success. */
export function resultOf(event: EventResult): string | undefined {
  const failure = failureOf(event);
  if (!event.DryRun) return failure;
  return failure === undefined ? 'dry-run' : `${failure},dry-run`;
}

/** Returns an operation's name, with its result unless that is a plain success. */
export function operationLabel(event: EventResult & Pick<LogEvent, 'Name'>): string {
  const result = resultOf(event);
  return result === undefined ? event.Name : `${event.Name} (${result})`;
}
