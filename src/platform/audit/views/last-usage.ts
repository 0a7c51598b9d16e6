/**
 * Derives from the audit log the last successful cryptographic use of each KMS key (KMS API reference,
 * "GetKeyLastUsage").
 */
import {
  type KeyLastUsageTrackingOperation,
  keyLastUsageTrackingOperationValues,
} from '@lockholm/base/aws/shapes/kms';
import type { Reducer } from '../follower/fold.ts';

export type KeyUsage = {
  readonly operation: KeyLastUsageTrackingOperation;
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly eventId: string;
  readonly requestId: string;
};

const TRACKED: ReadonlySet<string> = new Set(keyLastUsageTrackingOperationValues);
const isTracked = (name: string): name is KeyLastUsageTrackingOperation => TRACKED.has(name);

/**
 * Computes the last uses from the log's entries. Values are stored with `put(topic, name, value)`. The topic
 * is a key's ARN, the name is always empty, and null removes the value. Every key that a call used counts,
 * such as both keys of ReEncrypt.
 */
export const keyUsage: Reducer<KeyUsage> = {
  name: 'usage',
  apply(_, facts, put) {
    const { name, time, uses } = facts;
    if (name === 'DeleteKey' && facts.type === 'AwsServiceEvent')
      for (const keyArn of facts.resources) put(keyArn, '', null);
    if (uses.length === 0 || facts.errorCode !== undefined || !isTracked(name)) return;
    const usage: KeyUsage = { operation: name, time, eventId: facts.id, requestId: facts.requestId };
    for (const { keyArn } of uses) put(keyArn, '', usage);
  },
  merge: (earlier, later) => (earlier.time > later.time ? earlier : later),
};

/**
 * Computes when a use of each key last failed because of the key's state, in ms since the epoch. KMS checks
 * the state after authorization, so only authorized callers count. Scheduling a deletion resets the value.
 */
export const refusedUses: Reducer<number> = {
  name: 'refused',
  apply(_, { name, time, errorCode, resources }, put) {
    if (errorCode === 'KMSInvalidStateException' && isTracked(name))
      for (const keyArn of resources) put(keyArn, '', time);
    else if (errorCode === undefined && (name === 'ScheduleKeyDeletion' || name === 'DeleteKey'))
      for (const keyArn of resources) put(keyArn, '', null);
  },
  merge: Math.max,
};

/**
 * Computes the time since which uses are tracked, in ms since the epoch. That is the time of the log's first
 * entry, or of the last gap (lost entries).
 */
export const trackingStart: Reducer<number> = {
  name: 'since',
  apply({ index }, { time }, put) {
    if (index === 0) put('', '', time);
  },
  gap: (time, put) => put('', '', time),
  merge: Math.max,
};
