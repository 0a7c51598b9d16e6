/**
 * AWS list prices that the custody report shows beside its answers, in US dollars for us-east-1. Each has a
 * date and a source. Check them before relying on them; an actual bill may differ.
 */

import type { EncryptionOption, OptionId } from '@lockholm/base/aws/shapes/lockholm';

export interface Price {
  readonly what: string;
  readonly usd: number;
  readonly per: 'key and month' | '10,000 requests' | 'HSM and hour';
  /** The date on which the price was looked up. */
  readonly read: string;
  readonly source: string;
}

export const prices = {
  key: {
    what: 'customer managed key, whatever its origin',
    usd: 1,
    per: 'key and month',
    read: '2026-11-24',
    source: 'https://aws.amazon.com/kms/pricing/',
  },
  requests: {
    what: 'requests of symmetric keys, beyond 20,000 a month',
    usd: 0.03,
    per: '10,000 requests',
    read: '2026-11-24',
    source: 'https://aws.amazon.com/kms/pricing/',
  },
  /** AWS's own figure was not available. Public sources quote 1.45 (us-east-2) to 1.60 (us-east-1). */
  hsm: {
    what: 'HSM of CloudHSM, partial hours rounded up',
    usd: 1.6,
    per: 'HSM and hour',
    read: '2026-11-24',
    source:
      'quoted for us-east-1 by several public texts; https://aws.amazon.com/cloudhsm/pricing/ has the current price',
  },
} as const satisfies Readonly<Record<string, Price>>;

/** Converts the hourly price of an HSM to a yearly one. */
export const HOURS_PER_YEAR = 8_760;

const IN_KMS = 'in AWS KMS';

/** The offer of AWS that an option's price is for. AWS has no offer that matches a machine of your own. */
const offers: Readonly<Record<OptionId, string | undefined>> = {
  'default-key': IN_KMS,
  'customer-managed-key': IN_KMS,
  'imported-key': IN_KMS,
  'exported-key': IN_KMS,
  'custom-key-store': 'with AWS CloudHSM',
  'own-hsms': undefined,
  'own-hsms-disconnected': undefined,
  'own-server': undefined,
};

/** Returns what an encryption option costs on AWS, such as `$1 a month in AWS KMS`, or '' for no offer. */
export function optionPrice({ Id, MonthlyCents }: EncryptionOption): string {
  const dollars = { style: 'currency', currency: 'USD', trailingZeroDisplay: 'stripIfInteger' } as const;
  const offer = offers[Id];
  return offer === undefined ? '' : `${(MonthlyCents / 100).toLocaleString('en', dollars)} a month ${offer}`;
}
