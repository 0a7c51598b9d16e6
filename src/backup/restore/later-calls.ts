/**
 * Describes the calls that a rollback (a restore to an earlier time) undoes, so that the operator can repeat
 * the revocations among them.
 */

import { open } from 'node:fs/promises';
import { type Envelope, parseBody, parseEnvelope } from '@lockholm/audit-verifier/log/entry';
import { laterCallsPath } from '@lockholm/base/files/data-files';
import { OPERATOR_ACCOUNT } from '@lockholm/base/ids';
import type { JsonObject } from '@lockholm/base/text/json';
import type { EncodedEvent } from '@lockholm/platform/audit/contract';
import { isDryRun, itemOutcomeOf } from '@lockholm/platform/audit/event-outcome';

/** One line of `later-calls.jsonl`. */
export interface LaterCall extends Pick<Envelope, 'account' | 'time' | 'name' | 'resources'> {
  readonly parameters?: JsonObject | undefined;
}

/**
 * The last line of `later-calls.jsonl`: the time of the repository's newest recovery point. A repository
 * cannot show that nothing happened after it, because a server may have continued in another.
 */
export interface LaterCallsEnd {
  readonly end: string;
}

/**
 * Converts an audit event to a `LaterCall`. Returns undefined for calls that changed nothing, and for the
 * server's events about itself.
 */
export function toLaterCall(event: Pick<EncodedEvent, 'envelope' | 'body'>): LaterCall | undefined {
  const envelope = parseEnvelope(event);
  const { readOnly, errorCode, account, time, name, resources } = envelope;
  if (readOnly || errorCode !== undefined) return undefined;
  const body = parseBody(event);
  const outcome = itemOutcomeOf({ envelope, body });
  if (isDryRun({ envelope, body }) || outcome === 'denied' || outcome === 'failed') return undefined;
  if (account === OPERATOR_ACCOUNT && body?.userIdentity.type === 'AWSService') return undefined;
  // A tenant's HSM host reads its state with this call for each heartbeat.
  if (name === 'ReportHsmMachine' && body?.requestParameters?.endpoint === undefined) return undefined;
  // The envelope (the part of an event without personal data) names only KMS keys. Users, roles and buckets
  // are in the body.
  return {
    account,
    time,
    name,
    resources: body?.resources ?? resources,
    parameters: body?.requestParameters,
  };
}

/**
 * Reads the later calls of a restored folder, and returns the operator's suspensions among them that were not
 * ended. It maps each account id to the start of its suspension, in milliseconds since the epoch.
 */
export async function findLaterSuspensions(data: string): Promise<Readonly<Record<string, number>>> {
  const since = new Map<string, number>();
  await using file = await open(laterCallsPath(data));
  for await (const line of file.readLines()) {
    const { account, time, name, parameters } = JSON.parse(line) as LaterCall;
    const id = parameters?.accountId;
    if (account !== OPERATOR_ACCOUNT || typeof id !== 'string') continue;
    if (name === 'SuspendAccount' && !since.has(id)) since.set(id, Date.parse(time));
    if (name === 'ResumeAccount' && !parameters?.dryRun) since.delete(id);
  }
  return Object.fromEntries(since);
}
