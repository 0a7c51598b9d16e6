/**
 * Checks the exact verdict for each actor in the standard arrangements of keys, seals and HSMs.
 * docs/internals/custody-model.md describes the rules.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Subject } from '../../src/custody-rules/evaluate-facts.ts';
import { type Arrangement, arrange, cluster, KEY, OBJECT } from './arrangement.ts';
import { cellsOf } from './cells.ts';
import { type Access, alone, both, needs, onlyThrough } from './verdicts.ts';

const actors = [
  'staff',
  'service-account',
  'operator-as-one',
  'attacker-with-disk',
  'attacker-with-backup',
] as const;

/**
 * Material / use for each of the actors. The first cell is of staff that may run nothing but the command;
 * other staff is the server's user, and has what the service account has.
 */
type Case = readonly [name: string, arrangement: Partial<Arrangement>, ...cells: readonly Access[]];

const tenantsCluster = { ...cluster, host: 'tenant' } as const;
const disconnected = { ...cluster, connected: false } as const;
const stopped = { ...disconnected, state: 'stopped' } as const;
const inHsm = { inKms: 'never' } as const;
const exported = { ...cluster, connected: false, state: 'deleted, backup kept' } as const;

const withFileSeal = [
  { material: onlyThrough('operator'), use: alone },
  both(alone),
  both(alone),
  both(alone),
  both(needs('seal holder')),
];
const withProtectedSeal = [
  { material: onlyThrough('operator'), use: alone },
  both(alone),
  both(alone),
  { material: needs('seal holder'), use: alone },
  both(needs('seal holder')),
];
const inUnlockedHsm = [
  both(onlyThrough('operator', 'tenant')),
  both(needs('tenant')),
  both(alone),
  both(needs('tenant')),
  both(needs('tenant')),
];
const onlyWithTenant = [
  both(onlyThrough('tenant')),
  both(needs('tenant')),
  both(needs('tenant')),
  both(needs('tenant')),
  both(needs('tenant')),
];
const openedBySealOrTenant = [
  { material: onlyThrough('operator'), use: alone },
  both(alone),
  both(alone),
  both(alone),
  both(needs('seal holder', 'tenant')),
];
const everywhere = (cell: string) => actors.map(() => both(cell));

const cases: readonly Case[] = [
  ['the operator and a thief of the disk can read an SSE-S3 object alone', { sse: 's3' }, ...withFileSeal],
  ['the operator and a thief of the disk can read a KMS key alone', {}, ...withFileSeal],
  [
    'a seal with a passphrase keeps key material from a thief of the disk',
    { seal: 'passphrase' },
    ...withProtectedSeal,
  ],
  [
    'a seal with a quorum keeps key material from a thief of the disk',
    { seal: 'quorum' },
    ...withProtectedSeal,
  ],
  [
    'with a passphrase and no credentials file, a thief of the disk cannot use a key alone',
    { seal: 'passphrase', credentialsFile: false },
    ...withProtectedSeal.with(3, both(needs('seal holder'))),
  ],
  [
    'a seal that the tenant holds keeps key material from thieves, but not from a running server',
    { seal: 'tenant' },
    { material: onlyThrough('operator'), use: alone },
    both(alone),
    both(alone),
    { material: needs('tenant'), use: alone },
    both(needs('tenant')),
  ],
  [
    'with the tenant’s seal and no credentials file, thieves need the tenant to use a key',
    { seal: 'tenant', credentialsFile: false },
    ...[
      { material: onlyThrough('operator'), use: alone },
      both(alone),
      both(alone),
      both(needs('tenant')),
      both(needs('tenant')),
    ],
  ],
  [
    'everyone needs the tenant if it holds the seal of a stopped server',
    { seal: 'tenant', running: false },
    both(onlyThrough('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
  ],
  [
    'imported material may also be obtained from the unknown holder of its original',
    { inKms: 'imported' },
    ...[
      { material: needs('operator', 'unknown'), use: alone },
      both(alone),
      both(alone),
      both(alone),
      both(needs('seal holder')),
    ],
  ],
  [
    'the service account can use a key in a connected key store, but cannot read it alone',
    { ...inHsm, hsm: cluster },
    ...[
      { material: onlyThrough('operator', 'tenant'), use: alone },
      { material: needs('tenant'), use: alone },
      both(alone),
      { material: needs('tenant'), use: alone },
      both(needs('tenant')),
    ],
  ],
  [
    'the operator can use a key in HSMs on the tenant’s machine, but cannot read it alone',
    { ...inHsm, hsm: tenantsCluster },
    ...[
      { material: onlyThrough('tenant'), use: alone },
      { material: needs('tenant'), use: alone },
      { material: needs('tenant'), use: alone },
      { material: needs('tenant'), use: alone },
      both(needs('tenant')),
    ],
  ],
  [
    'the operator can read a disconnected key store’s key from unlocked HSMs on its machine',
    { ...inHsm, hsm: disconnected },
    ...inUnlockedHsm,
  ],
  [
    'everyone needs the tenant if the key store is disconnected and its HSMs are stopped',
    { ...inHsm, hsm: stopped },
    ...onlyWithTenant,
  ],
  [
    'everyone needs the tenant if the HSMs of a disconnected key store are on its machine',
    { ...inHsm, hsm: { ...tenantsCluster, connected: false } },
    ...onlyWithTenant,
  ],
  [
    'the operator can read a key that was exported from an HSM to KMS',
    { inKms: 'imported with receipt', hsm: exported },
    ...openedBySealOrTenant,
  ],
  [
    'the service account and a thief of the disk can read a key in HSMs that unlock automatically',
    { ...inHsm, hsm: { ...cluster, mode: 'automatic' } },
    ...openedBySealOrTenant,
  ],
  [
    'the operator can read a key in a standalone cluster on the operator’s machine',
    { ...inHsm, hsm: disconnected, backups: false },
    ...inUnlockedHsm,
  ],
  [
    'everyone needs the tenant for a key in a standalone cluster on the tenant’s machine',
    { ...inHsm, hsm: { ...tenantsCluster, connected: false }, backups: false },
    ...onlyWithTenant,
  ],
  [
    'a deleted key without backups has no reader on record',
    { deleted: true, backups: false },
    ...everywhere('nobody on record'),
  ],
  [
    'the readers of imported material are unknown after its deletion',
    { inKms: 'imported', deleted: true, backups: false },
    ...everywhere('not known'),
  ],
  [
    'deleted imported material is available only through the tenant if it holds the only copy',
    { inKms: 'imported', deleted: true, backups: false, sole: true },
    ...everywhere(onlyThrough('tenant')),
  ],
  [
    'deleted imported material is available only through the tenant if it came from the tenant’s HSM',
    {
      inKms: 'imported with receipt',
      deleted: true,
      backups: false,
      hsm: { ...tenantsCluster, connected: false, noBackup: true },
    },
    ...everywhere(onlyThrough('tenant')),
  ],
];

for (const [name, arrangement, ...cells] of cases) {
  test(name, () => {
    const subjects: readonly Subject[] = [{ key: KEY }, { object: OBJECT }];
    for (const subject of subjects) {
      const shown = (staff: Arrangement['staff']) => {
        const table = cellsOf(arrange({ ...arrangement, staff }), subject);
        return actors.map((actor) => ({ material: table.get(`${actor} M`), use: table.get(`${actor} U`) }));
      };
      assert.deepEqual(shown('command'), cells);
      assert.deepEqual(shown('user'), [cells[1], ...cells.slice(1)]);
    }
  });
}

test('plaintext passes through the operator whenever its API process serves the data', () => {
  for (const hsm of [undefined, cluster, tenantsCluster]) {
    const table = cellsOf(arrange(hsm ? { ...inHsm, hsm } : {}));
    assert.equal(table.get('operator-as-one P'), 'alone');
  }
});
