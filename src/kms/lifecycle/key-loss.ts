/** Determines whether a key is about to be lost, through its deletion or the expiry of imported material. */

import { DAY_MS } from '@lockholm/base/clock';
import { isToBeDeleted, type KeyLoss, type KeyRecord } from '../model/key.ts';
import { isPermanent } from './imported-material.ts';

const EXPIRY_NOTICE_MS = 30 * DAY_MS;

/**
 * Returns the key's earliest expiry, which is in the past if expired material has not been imported again.
 * Earlier material counts like current material, because the key works only while it has all of them.
 */
export function firstExpiry({ materials }: KeyRecord): Required<KeyLoss> | undefined {
  const expiries = materials.filter(isPermanent).flatMap(({ id, imported }) => {
    const date = imported?.validTo ?? imported?.expired;
    return date === undefined ? [] : ({ cause: 'expiry', date, materialId: id } as const);
  });
  return expiries.sort((a, b) => a.date - b.date)[0];
}

/** Returns the key's scheduled deletion, or else an expiry that is at most 30 days after `time`. */
export function pendingLoss(key: KeyRecord, time: number): KeyLoss | undefined {
  if (isToBeDeleted(key))
    return { cause: 'deletion', ...(key.deletionDate !== undefined && { date: key.deletionDate }) };
  const expiry = firstExpiry(key);
  return expiry !== undefined && expiry.date <= time + EXPIRY_NOTICE_MS ? expiry : undefined;
}

/** Returns whether the key's owner has acknowledged a loss with this cause and date. */
export const isAcknowledged = ({ acknowledgedLoss }: KeyRecord, { cause, date }: KeyLoss): boolean =>
  acknowledgedLoss?.cause === cause && acknowledgedLoss.date === date;
