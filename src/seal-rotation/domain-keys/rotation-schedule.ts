/**
 * Starts a rotation when the domain key, which encrypts all stored key material, reaches its maximum age, or
 * when an earlier rotation left old keys behind.
 */
import { DAY_MS } from '@lockholm/base/clock';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { commitWithEvent, type EventParts, encodeServerEvent } from '@lockholm/platform/service/server-event';
import type { Domain } from './domain.ts';
import { rotationStatus, scheduleRotation } from './rotation.ts';

export interface ScheduleParts extends EventParts {
  readonly domain: Domain;
  readonly rows: Rows;
  readonly log: Log;
  /**
   * The age at which the domain key is replaced, in days; 0 disables automatic rotation. It is read at each
   * check, because a reload can change it.
   */
  readonly rotationDays: number;
}

const CHECK_MS = 3_600_000;
/** No domain key has this id, so the job skips creating a key and only finishes the earlier rotation. */
const NO_DOMAIN_KEY = 0;

/** Checks now and every hour whether a rotation is due. Returns a function that stops the checks. */
export function startRotationSchedule(parts: ScheduleParts): () => void {
  const checkNow = (): void => {
    beginDueRotation(parts).catch((error: unknown) =>
      parts.log('domain-rotation-not-begun', errorOrigin(error)),
    );
  };
  return repeat(CHECK_MS, checkNow, { startsNow: true });
}

/** Schedules a rotation if one is needed and none is running. Returns whether it did. */
export async function beginDueRotation(parts: ScheduleParts): Promise<boolean> {
  const { domain, rows, clock, rotationDays } = parts;
  const { keys, currentKey } = await domain.settled();
  const current = keys.find(({ id }) => id === currentKey);
  const age = clock.now() - (current?.created ?? clock.now());
  const due = rotationDays > 0 && age >= rotationDays * DAY_MS;
  const unfinished = keys.length > 1;
  if ((!due && !unfinished) || (await rotationStatus(rows)) !== undefined) return false;
  const change = scheduleRotation(clock.now(), unfinished ? NO_DOMAIN_KEY : currentKey);
  const event = encodeServerEvent(parts, 'DomainKeyRotationBegun', { fromKey: currentKey, due, unfinished });
  await commitWithEvent(parts, event, (committed) => rows.commit({ ...change, event: committed }));
  return true;
}
