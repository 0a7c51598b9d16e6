/** The eight ways to encrypt. Each is judged as a new key, with the facts of this server: docs/internals/decisions/custody-levels.md#what-if. */

import type { AccountId } from '../core/ids.ts';
import type { WayId } from '../core/shapes/lockholm.ts';
import type { MaterialHistory } from './collect/key-history.ts';
import { HSMS_OF_A_STORE, hsmMonth, keyMonth } from './cost/cost.ts';
import type { FoundSubject } from './report/found-subject.ts';
import { exportToKms, NEW_KEY, newClusters, newMaterial } from './what-if.ts';

export interface Way {
  readonly name: string;
  readonly about: string;
  /** AWS's list price for a month. */
  readonly usd: number;
  /** The steps that set it up. A command starts in lower case, and work by hand is a sentence. */
  readonly steps: readonly string[];
  readonly supposed?: FoundSubject['supposed'];
  material(account: AccountId, now: number): MaterialHistory;
}

const KEY = keyMonth(0);

const ownHsms = {
  usd: KEY,
  steps: [
    'Run lockholm hsm host --profile NAME --provider nobody on your machine, whose address the operator must allow: docs/use/hsms-on-your-machine.md. Create the key store from that machine.',
    'lockholm key-store create NEW_STORE',
    'Move the key store’s secrets off the machine of the HSMs, and record that with the command that was printed.',
    'lockholm key create NEW_KEY --key-store NEW_STORE',
  ],
  material: (account: AccountId, now: number) => newMaterial(account, now, newClusters.own),
};

export const ways: Readonly<Record<WayId, Way>> = {
  'default-key': {
    name: 'Tick the box',
    about: 'The default key',
    usd: 0,
    steps: ['aws s3 mb s3://BUCKET'],
    material: newMaterial,
  },
  'customer-key': {
    name: 'Your own KMS key',
    about: 'You choose who may use it',
    usd: KEY,
    steps: ['lockholm key create NEW_KEY'],
    material: newMaterial,
  },
  'imported-key': {
    name: 'Bring your own key',
    about: 'The server gets a copy',
    usd: KEY,
    steps: ['aws kms create-key --origin EXTERNAL', 'Import your key material: docs/use/byok.md.'],
    supposed: { hasSoleCopy: true },
    material: (account, now) => ({ ...newMaterial(account, now), wasOutside: true }),
  },
  'exported-key': {
    name: 'Made in an HSM, exported to KMS',
    about: 'The server gets a copy',
    usd: KEY,
    steps: ['Run an HSM for a few hours, and import its key: docs/use/hsm-to-kms.md.'],
    material: (account, now) => exportToKms(newMaterial(account, now, newClusters.onServer), now),
  },
  'key-store': {
    name: 'HSMs on this server',
    about: 'A key store in software',
    usd: KEY + hsmMonth({ total: 0, present: HSMS_OF_A_STORE }),
    steps: ['lockholm key-store create NEW_STORE', 'lockholm key create NEW_KEY --key-store NEW_STORE'],
    material: (account, now) => newMaterial(account, now, newClusters.onServer),
  },
  'own-hsms': { name: 'HSMs on your own machine', about: 'A key store that you hold', ...ownHsms },
  'own-hsms-disconnected': {
    name: 'The same, disconnected',
    about: 'You cannot read the data either',
    ...ownHsms,
    steps: [...ownHsms.steps, 'lockholm key-store disconnect NEW_STORE'],
    supposed: { isDisconnected: true },
  },
  'own-server': {
    name: 'Lockholm on your own machine',
    about: 'The provider keeps only the bucket',
    usd: 0,
    steps: [
      'On your own machine, declare the set-up: lockholm custody declare --self-hosted yes --provider nobody --law YOUR_COUNTRY',
      'Start Lockholm in the same folder, with HTTPS (--tls auto) and with its objects in a bucket of the provider: docs/operate/buckets.md.',
    ],
    supposed: { isOnOwnServer: true },
    material: newMaterial,
  },
};

const PREFIX = 'way:';

/** Returns the name by which a question refers to a new key of a way. */
export const wayName = (id: WayId): string => PREFIX + id;

/** Returns the way that a subject's name refers to, if any. */
export const wayNamed = (name: string): WayId | undefined =>
  (Object.keys(ways) as WayId[]).find((id) => wayName(id) === name);

/** Returns a new key of an account as a subject. */
export const waySubject = (id: WayId, account: AccountId, now: number): FoundSubject => ({
  kind: 'key',
  name: wayName(id),
  account,
  aliases: ['a new key'],
  subject: { key: NEW_KEY },
  under: [],
  keys: [{ nameInFacts: NEW_KEY, account, isSupposed: true, materials: [ways[id].material(account, now)] }],
  supposed: ways[id].supposed,
});
