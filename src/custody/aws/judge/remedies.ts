/** The changes that the report offers, with AWS's list prices and what each does not stop. */

import type { Level } from '../../levels.ts';
import { HOURS_PER_YEAR, prices } from '../../prices.ts';
import { judgeArrangement } from './arrangements.ts';
import { offersKeyStore } from './sources.ts';

export interface AwsRemedy {
  readonly title: string;
  readonly what: string;
  /** The level of data that is encrypted again in this way. */
  readonly becomes?: Level;
  /** The kind of key store that it needs, which some partitions lack. */
  readonly store?: 'cloudhsm' | 'external';
  readonly price: string;
  readonly doesNotStop: string;
  /** A page of Lockholm's documentation. */
  readonly page?: string;
  /** A service control policy. */
  readonly policy?: object;
}

export const dollars = (usd: number): string => `$${Math.round(usd).toLocaleString('en-US')}`;
const perKey = `${dollars(prices.key.usd)} a month for each key`;

/** KMS needs two HSMs in a cluster to create a key. */
const STORE_HSMS = 2;

/** It does not deny ImportKeyMaterial, which is the only way to restore material that has expired. */
const guardrail = {
  Version: '2012-10-17',
  Statement: [
    {
      Sid: 'NoImportedKeys',
      Effect: 'Deny',
      Action: 'kms:CreateKey',
      Resource: '*',
      Condition: { StringEquals: { 'kms:KeyOrigin': 'EXTERNAL' } },
    },
  ],
};

export const priceNote = `Prices are AWS's list prices for us-east-1 of ${prices.key.read}, without requests. That of an HSM is as others quote it. Check them before you decide.`;

/** Returns the remedies that at least one of the partitions offers. */
export const remedies = (partitions: readonly string[]): readonly AwsRemedy[] =>
  allRemedies().filter(({ store }) => !store || partitions.some((each) => offersKeyStore(each, store)));

export const MIGRATE_COMMAND = 'lockholm migrate --from PROFILE';

const allRemedies = (): readonly AwsRemedy[] => [
  {
    title: "Migrate buckets and applications' keys to Lockholm",
    what: `${MIGRATE_COMMAND} copies buckets, keys and rights to a server of your own, where the ciphertexts of applications still open. AWS cannot read what is written there afterwards.`,
    price: 'The transfer of data, and a server of your own on which all that data depends',
    doesNotStop:
      'AWS has had the copied data and its data keys, so the answer for those is never "No". The applications must leave AWS too, and AWS\'s services cannot process the data.',
    page: 'docs/deployment/migrating-an-account.md',
  },
  {
    title: 'Forbid imported keys',
    what: 'Attach a service control policy, so that nobody takes the cheap way unnoticed.',
    price: 'Free',
    doesNotStop:
      "It changes no answer about AWS. It does not cover existing keys, or the organization's management account.",
    policy: guardrail,
  },
  {
    title: 'Keep keys in a CloudHSM key store',
    what: 'The key material stays in HSMs that AWS hosts for you.',
    store: 'cloudhsm',
    becomes: judgeArrangement('cloudhsm').possible,
    price: `${dollars((STORE_HSMS * prices.hsm.usd * HOURS_PER_YEAR) / 12)} a month for two HSMs in each Region, and ${perKey}`,
    doesNotStop:
      'AWS can still use the key, even for ever from a backup that it restores. Its services still see the plaintext.',
  },
  {
    title: "Keep keys behind Lockholm's XKS proxy",
    what: 'The key material stays on your machine, where you see each call and can refuse it.',
    store: 'external',
    becomes: judgeArrangement('external').possible,
    price: `${perKey}, and a server of your own on which all data under it depends`,
    doesNotStop:
      'AWS can use the key until you refuse, and its services still see the plaintext. It does not help volumes and databases, whose data keys AWS holds. If the proxy is down, so is your data.',
    page: 'docs/kms/xks-proxy.md',
  },
  {
    title: 'Put Lockholm in front of the bucket',
    what: 'Objects are encrypted on your machine, and AWS stores only ciphertext.',
    becomes: judgeArrangement('in-front').possible,
    price: 'The transfer of data, and a server of your own on which all these objects depend',
    doesNotStop:
      'It covers only S3, and only if Lockholm and its clients run outside AWS. AWS may have kept what it had before, and its services cannot process the data. An intruder on your machine can read it, and your government can order you.',
    page: 'docs/deployment/external-object-storage.md',
  },
];
