/**
 * The worked cases, each cell exactly. docs/internals/custody-model.md says where an attempt
 * corrected one.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Subject } from '../../src/custody/evaluate-facts.ts';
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

const case2 = [
  { material: onlyThrough('operator'), use: alone },
  both(alone),
  both(alone),
  both(alone),
  both(needs('seal holder')),
];
const case2p = [
  { material: onlyThrough('operator'), use: alone },
  both(alone),
  both(alone),
  { material: needs('seal holder'), use: alone },
  both(needs('seal holder')),
];
const case5 = [
  both(onlyThrough('operator', 'tenant')),
  both(needs('tenant')),
  both(alone),
  both(needs('tenant')),
  both(needs('tenant')),
];
const case5s = [
  both(onlyThrough('tenant')),
  both(needs('tenant')),
  both(needs('tenant')),
  both(needs('tenant')),
  both(needs('tenant')),
];
const case6 = [
  { material: onlyThrough('operator'), use: alone },
  both(alone),
  both(alone),
  both(alone),
  both(needs('seal holder', 'tenant')),
];
const everywhere = (cell: string) => actors.map(() => both(cell));

const cases: readonly Case[] = [
  ['1', { sse: 's3' }, ...case2],
  ['2', {}, ...case2],
  ['2p, passphrase', { seal: 'passphrase' }, ...case2p],
  ['2p, quorum', { seal: 'quorum' }, ...case2p],
  [
    '2p without the credentials file',
    { seal: 'passphrase', credentialsFile: false },
    ...case2p.with(3, both(needs('seal holder'))),
  ],
  [
    '2t',
    { seal: 'tenant' },
    { material: onlyThrough('operator'), use: alone },
    both(alone),
    both(alone),
    { material: needs('tenant'), use: alone },
    both(needs('tenant')),
  ],
  [
    '2t without the credentials file',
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
    '2s',
    { seal: 'tenant', running: false },
    both(onlyThrough('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
  ],
  [
    '3',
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
    '4',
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
    '4t',
    { ...inHsm, hsm: tenantsCluster },
    ...[
      { material: onlyThrough('tenant'), use: alone },
      { material: needs('tenant'), use: alone },
      { material: needs('tenant'), use: alone },
      { material: needs('tenant'), use: alone },
      both(needs('tenant')),
    ],
  ],
  ['5', { ...inHsm, hsm: disconnected }, ...case5],
  ['5s', { ...inHsm, hsm: stopped }, ...case5s],
  ['5s: 4t, disconnected', { ...inHsm, hsm: { ...tenantsCluster, connected: false } }, ...case5s],
  ['6', { inKms: 'imported with receipt', hsm: exported }, ...case6],
  ['7', { ...inHsm, hsm: { ...cluster, mode: 'automatic' } }, ...case6],
  ['9, on the operator’s machine', { ...inHsm, hsm: disconnected, backups: false }, ...case5],
  [
    '9, on the tenant’s machine',
    { ...inHsm, hsm: { ...tenantsCluster, connected: false }, backups: false },
    ...case5s,
  ],
  ['2d', { deleted: true, backups: false }, ...everywhere('nobody on record')],
  ['3d', { inKms: 'imported', deleted: true, backups: false }, ...everywhere('not known')],
  [
    '3d, the tenant holds the only copy',
    { inKms: 'imported', deleted: true, backups: false, sole: true },
    ...everywhere(onlyThrough('tenant')),
  ],
  [
    '3d, with a receipt',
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
  test(`case ${name}`, () => {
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

test('every arrangement of the table has its case', () => {
  const numbers = new Set(cases.map(([name]) => name.split(/[ ,:]/)[0]));
  assert.deepEqual(
    [...numbers],
    ['1', '2', '2p', '2t', '2s', '3', '4', '4t', '5', '5s', '6', '7', '9', '2d', '3d'],
  );
});

test('plaintext passes through the operator whenever its API process serves the data', () => {
  for (const hsm of [undefined, cluster, tenantsCluster]) {
    const table = cellsOf(arrange(hsm ? { ...inHsm, hsm } : {}));
    assert.equal(table.get('operator-as-one P'), 'alone');
  }
});
