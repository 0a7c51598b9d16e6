/**
 * Computes what keys and HSMs would cost on AWS at list price. The comparison of encryption options and the
 * JSON report have these figures, because cost is a common reason to choose weaker protection.
 */

import { HOURS_PER_YEAR, type Price, prices } from '@lockholm/custody-rules/prices';
import type { HsmHours } from '../../collect/state.ts';

export interface Figure {
  readonly what: string;
  readonly usd: number;
  /** How the figure is calculated. */
  readonly how: string;
}

export interface Cost {
  readonly figures: readonly Figure[];
  readonly prices: readonly Price[];
}

/** The number of HSMs that AWS requires for a custom key store, for redundancy. */
export const HSMS_OF_A_STORE = 2;
/** The hours for which an HSM runs to generate and export a key. */
export const EXPORT_HOURS = 2;
const cents = (usd: number): number => Math.round(usd * 100) / 100;

/** Returns fixed reference costs: a KMS key, two HSMs for a year, and one HSM for a single export. */
export function classicCosts(): readonly Figure[] {
  const { key, hsm } = prices;
  return [
    { what: 'a customer managed key, for a month', usd: key.usd, how: 'one key and month' },
    {
      what: 'two HSMs for a year, for keys that stay in HSMs',
      usd: cents(HSMS_OF_A_STORE * HOURS_PER_YEAR * hsm.usd),
      how: `${HSMS_OF_A_STORE} HSMs, ${HOURS_PER_YEAR} hours each`,
    },
    {
      what: 'one HSM, to generate a key and export it to KMS',
      usd: cents(EXPORT_HOURS * hsm.usd),
      how: `${EXPORT_HOURS} hours of one HSM, once`,
    },
  ];
}

/**
 * Returns the cost of a key so far, and for a year in its current state. `created` and `now` are in
 * milliseconds since the epoch.
 */
export function keyCosts(facts: {
  readonly created: number;
  readonly now: number;
  readonly rotations: number;
  readonly hours: HsmHours | undefined;
}): readonly Figure[] {
  const { created, now, rotations, hours } = facts;
  const months = Math.max(0, now - created) / MONTH_MS;
  const billed = 1 + Math.min(rotations, BILLED_ROTATIONS);
  const monthly = keyMonth(rotations);
  return [
    {
      what: 'this key, since it was made',
      usd: cents(months * monthly),
      how: `${months.toFixed(1)} months, ${billed} key material${billed === 1 ? '' : 's'} billed as of now`,
    },
    { what: 'this key, a year', usd: cents(12 * monthly), how: `12 months at ${monthly} a month` },
    ...(hours === undefined ? [] : hsmCosts(hours)),
  ];
}

/** KMS pricing: the first two rotations each add 1 US dollar a month, and later ones are free. */
const BILLED_ROTATIONS = 2;
const MONTH_MS = (HOURS_PER_YEAR / 12) * 3_600_000;

/** Returns a key's monthly cost in US dollars. `hsmMonth` does the same for HSMs. */
export const keyMonth = (rotations: number): number =>
  (1 + Math.min(rotations, BILLED_ROTATIONS)) * prices.key.usd;
export const hsmMonth = ({ present }: HsmHours): number =>
  cents((present * HOURS_PER_YEAR * prices.hsm.usd) / 12);

/** Returns the cost of the metered HSM hours so far, and of the existing HSMs for a year. */
export const hsmCosts = ({ total, present }: HsmHours, of = 'the account and Region'): readonly Figure[] => [
  {
    what: `HSMs of ${of}, since they were made`,
    usd: cents(total * prices.hsm.usd),
    how: `${total} metered hour${total === 1 ? '' : 's'}, partial hours rounded up`,
  },
  {
    what: 'existing HSMs, including locked ones, for a year',
    usd: cents(present * HOURS_PER_YEAR * prices.hsm.usd),
    how: `${present} HSM${present === 1 ? '' : 's'}, ${HOURS_PER_YEAR} hours each`,
  },
];

export const allPrices: readonly Price[] = Object.values(prices);
