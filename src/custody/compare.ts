/** Compares the ways to encrypt, by judging a new key of each kind with the facts of this server. */

import type { AccountId } from '../core/ids.ts';
import type { CompareEncryptionResponse, EncryptionWay, WhatIf } from '../core/shapes/lockholm.ts';
import { Collector } from './collect/collector.ts';
import type { MaterialHistory } from './collect/key-history.ts';
import { EXPORT_HOURS, HSMS_OF_A_STORE, hsmMonth, keyMonth } from './cost/cost.ts';
import { prices } from './cost/prices.ts';
import type { FoundSubject } from './report/found-subject.ts';
import type { ReporterParts } from './report/parts.ts';
import { readersOf } from './report/readers.ts';
import { exportToKms, NEW_KEY, newClusters, newMaterial, supposeHsms } from './what-if.ts';

interface Way extends Omit<EncryptionWay, 'Readers' | 'MonthlyCents'> {
  readonly usd: number;
  readonly whatIf?: readonly WhatIf[];
  material(account: AccountId, now: number): MaterialHistory;
}

const key = { usd: keyMonth(0), Price: 'One key.' };
const inOwnHsms = {
  usd: key.usd,
  Price: 'One key, plus your own hardware.',
  material: (account: AccountId, now: number) => newMaterial(account, now, newClusters.own),
};

const ways: readonly Way[] = [
  {
    Id: 'default-key',
    Name: 'Tick the box',
    Effort: 'None. Every bucket is encrypted under a default key.',
    Commands: ['aws s3 mb s3://BUCKET'],
    usd: 0,
    Price: 'Default keys are free.',
    material: newMaterial,
  },
  {
    Id: 'customer-key',
    Name: 'Your own KMS key',
    Effort: 'Create a key, and choose who may use it.',
    Commands: ['lockholm key create NAME'],
    ...key,
    material: newMaterial,
  },
  {
    Id: 'imported-key',
    Name: 'Bring your own key',
    Effort: 'Generate the key yourself, import it, and keep a copy safe.',
    Commands: ['aws kms create-key --origin EXTERNAL'],
    ...key,
    material: (account, now) => ({ ...newMaterial(account, now), wasOutside: true }),
  },
  {
    Id: 'exported-key',
    Name: 'Made in an HSM, exported to KMS',
    Effort: 'Run an HSM for a few hours, and import its key.',
    Commands: [],
    usd: key.usd,
    Price: `One key, and $${(EXPORT_HOURS * prices.hsm.usd).toFixed(2)} once for ${EXPORT_HOURS} hours of an HSM.`,
    material: (account, now) => exportToKms(newMaterial(account, now, newClusters.onServer), now),
  },
  {
    Id: 'key-store',
    Name: 'HSMs on this server',
    Effort: 'Keep the unlock code safe, and unlock the HSMs after each restart.',
    Commands: ['lockholm key-store create STORE', 'lockholm key create NAME --key-store STORE'],
    usd: key.usd + hsmMonth({ total: 0, present: HSMS_OF_A_STORE }),
    Price: `One key and ${HSMS_OF_A_STORE} HSMs.`,
    material: (account, now) => newMaterial(account, now, newClusters.onServer),
  },
  {
    Id: 'own-hsms',
    Name: 'HSMs on your machine',
    Effort: 'Run and back up a machine of your own. The operator must connect the server to it.',
    Commands: ['lockholm hsm-host --help'],
    ...inOwnHsms,
  },
  {
    Id: 'own-hsms-disconnected',
    Name: 'HSMs on your machine, disconnected',
    Effort: 'The same, and connect them whenever you need the data.',
    Commands: ['lockholm key-store disconnect STORE'],
    whatIf: ['disconnected'],
    ...inOwnHsms,
  },
];

const SUPPOSED = [
  'Each key is new, and only your own account may use it.',
  'HSMs are unlocked, and their secrets were never saved on the machine of the server or of the HSMs.',
  'An authority can order every party under its law, including you. A party with no declared law counts for all.',
  `Prices are AWS’s list prices of ${prices.key.read} for us-east-1, without requests and storage.`,
];

export async function compareEncryption(
  sources: ReporterParts,
  account: AccountId,
): Promise<CompareEncryptionResponse> {
  const open = (whatIf: readonly WhatIf[]) =>
    Collector.open({ ...sources, hsm: supposeHsms(sources.hsm, whatIf, sources.now) });
  const present = await open([]);
  const Ways = await Array.fromAsync(ways, async ({ usd, whatIf, material, ...way }) => {
    const found: FoundSubject = {
      ...{ kind: 'key', name: NEW_KEY, account, aliases: [], subject: { key: NEW_KEY }, under: [] },
      keys: [
        { nameInFacts: NEW_KEY, account, isSupposed: true, materials: [material(account, sources.now())] },
      ],
    };
    const collected = await (whatIf ? await open(whatIf) : present).collect(found);
    await sources.admit?.(found, collected);
    return {
      ...way,
      MonthlyCents: Math.round(usd * 100),
      Readers: readersOf(collected.facts, found.subject),
    };
  });
  return { Ways, Supposed: SUPPOSED, Warnings: present.warnings };
}
