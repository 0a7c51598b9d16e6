/**
 * One fact changed changes the cells that rest on it and no others: whole tables are compared, all actors.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Fact, Facts, FactWithoutBasis } from '../../src/custody-rules/facts.ts';
import { type Arrangement, arrange, cluster, custodians, type Hsm } from './arrangement.ts';
import { cellsOf, changes } from './cells.ts';

type Expected = Readonly<Record<string, readonly [string, string]>>;

const hsm = (change: Partial<Hsm> = {}): Facts => arrange({ inKms: 'never', hsm: { ...cluster, ...change } });
const disconnected = { connected: false } as const;
const exported = { ...cluster, connected: false, state: 'deleted, backup kept' } as const;

const declared = (...facts: readonly FactWithoutBasis[]): readonly Fact[] =>
  facts.map((fact) => ({ ...fact, basis: { basis: 'declared', by: 'counsel', at: '2026-11-01' } }) as Fact);
const also = ({ at, facts }: Facts, ...more: readonly FactWithoutBasis[]): Facts => ({
  at,
  facts: [...facts, ...declared(...more)],
});
const jurisdiction = (party: string, name: string): FactWithoutBasis => ({
  fact: 'jurisdiction',
  party,
  jurisdiction: name,
});

/** The same change for each of several actors. */
const each = (actors: readonly string[], question: string, change: readonly [string, string]): Expected =>
  Object.fromEntries(actors.map((actor) => [`${actor} ${question}`, change]));
const bystanders = ['seal-holder', ...custodians];
const operators = ['operator-as-one', 'root'];
const thieves = ['attacker-with-disk', 'attacker-with-backup'];

const operatorsJurisdiction = also(
  arrange({}),
  ...['staff', 'service-account', 'root', 'seal-holder', ...custodians].map((party) =>
    jurisdiction(party, 'us'),
  ),
  jurisdiction('tenant', 'de'),
);
const hosted = also(
  arrange({ seal: 'passphrase', credentialsFile: false }),
  { fact: 'party', party: 'hoster', kind: 'host-provider', owner: 'hoster' },
  { fact: 'provider', party: 'hoster', host: 'host' },
);
const simple = (change: Partial<Arrangement>) => arrange(change);

const flips: readonly (readonly [name: string, before: Facts, after: Facts, expected: Expected])[] = [
  [
    'a passphrase on the seal keeps key material from a thief of the disk',
    simple({}),
    simple({ seal: 'passphrase' }),
    { 'attacker-with-disk M': ['alone', 'K'] },
  ],
  [
    'removing the credentials file stops a thief of the disk from using the key alone',
    simple({ seal: 'passphrase' }),
    simple({ seal: 'passphrase', credentialsFile: false }),
    { 'attacker-with-disk U': ['alone', 'K or X'] },
  ],
  [
    'removing the credentials file changes nothing if the seal is a plain file',
    simple({}),
    simple({ credentialsFile: false }),
    {},
  ],
  [
    'automatic unlock exposes an HSM’s key to whoever has the seal',
    hsm(),
    hsm({ mode: 'automatic' }),
    {
      ...each(['staff', ...bystanders], 'M', ['O or T.', 'O.']),
      'service-account M': ['T', 'alone'],
      'tenant M': ['O', 'O.'],
      'attacker-with-disk M': ['T', 'alone'],
      ...each(['attacker-with-backup'], 'M', ['T', 'K or T']),
      ...each(['attacker-with-backup'], 'U', ['X or T', 'K or X or T']),
    },
  ],
  [
    'disconnecting a key store changes who can use its key, but not who can read it',
    hsm(),
    hsm(disconnected),
    {
      'staff U': ['X', 'O or T.'],
      'service-account U': ['alone', 'T'],
      'seal-holder U': ['O or X or T.', 'O or T.'],
      ...each(custodians, 'U', ['X', 'O or T.']),
      'attacker-with-disk U': ['alone', 'T'],
      'attacker-with-backup U': ['X or T', 'T'],
    },
  ],
  [
    'moving the HSMs to the tenant’s machine keeps key material from the operator',
    hsm(),
    hsm({ host: 'tenant' }),
    {
      ...each(operators, 'M', ['alone', 'T']),
      ...each(['staff', ...bystanders], 'M', ['O or T.', 'T.']),
      ...each(['staff', ...bystanders, ...thieves], 'P', ['O.', 'O or T.']),
      'tenant M': ['O', 'alone'],
      'tenant P': ['O.', 'alone'],
    },
  ],
  [
    'stopping the HSMs of a disconnected key store makes the operator need the tenant',
    hsm(disconnected),
    hsm({ ...disconnected, state: 'stopped' }),
    {
      ...each(operators, 'M', ['alone', 'T']),
      ...each(operators, 'U', ['alone', 'T']),
      ...each(['staff', ...bystanders], 'M', ['O or T.', 'T.']),
      ...each(['staff', ...bystanders], 'U', ['O or T.', 'T.']),
      'tenant U': ['alone', 'O'],
    },
  ],
  [
    'making a key extractable lets the service account and the tenant read it alone',
    hsm(),
    hsm({ extractable: true }),
    { 'service-account M': ['T', 'alone'], 'tenant M': ['O', 'alone'] },
  ],
  [
    'running the HSMs as the server’s user lets the service account read their keys',
    hsm(),
    hsm({ user: 'shared' }),
    {
      ...each(['staff', ...bystanders], 'M', ['O or T.', 'O.']),
      'service-account M': ['T', 'alone'],
      'tenant M': ['O', 'O.'],
    },
  ],
  [
    'exporting an HSM’s key to KMS lets the operator read and use it alone',
    simple({ inKms: 'never', hsm: exported }),
    simple({ inKms: 'imported with receipt', hsm: exported }),
    {
      ...each([...operators, 'service-account', 'attacker-with-disk'], 'M', ['T', 'alone']),
      ...each([...operators, 'service-account', 'attacker-with-disk'], 'U', ['T', 'alone']),
      ...each(['staff', ...bystanders], 'M', ['T.', 'O.']),
      'staff U': ['T.', 'X'],
      'seal-holder U': ['T.', 'O or X or T.'],
      ...each(custodians, 'U', ['T.', 'X']),
      'tenant M': ['O', 'O.'],
      'tenant U': ['O', 'alone'],
      ...each(['attacker-with-backup'], 'M', ['T', 'K or T']),
      ...each(['attacker-with-backup'], 'U', ['T', 'K or X or T']),
    },
  ],
  [
    'deleting a key ends its use through the API, but leaves its material in the backup',
    simple({}),
    simple({ deleted: true }),
    {
      'staff U': ['X', 'O.'],
      'seal-holder U': ['O or X or T.', 'O.'],
      ...each(custodians, 'U', ['X', 'O.']),
      'tenant U': ['alone', 'O.'],
      'attacker-with-backup U': ['K or X', 'K'],
      ...each(['attacker-with-disk'], 'M', ['alone', 'O']),
      ...each(['attacker-with-disk'], 'U', ['alone', 'O']),
    },
  ],
  [
    'removing the backups of a live key affects only a thief of a backup',
    simple({}),
    simple({ backups: false }),
    { 'attacker-with-backup M': ['K', 'O.'], 'attacker-with-backup U': ['K or X', 'X'] },
  ],
  [
    'access keys in a backup let its thief use the key with the seal holder’s help',
    hsm(),
    arrange({ inKms: 'never', hsm: cluster, accessKeysInBackup: true }),
    { 'attacker-with-backup U': ['X or T', 'K or X or T'] },
  ],
  [
    'putting root under a jurisdiction lets its authority read the key alone',
    operatorsJurisdiction,
    also(operatorsJurisdiction, jurisdiction('root', 'de')),
    { 'authority:DE M': ['O.', 'alone'], 'authority:DE P': ['O.', 'alone'] },
  ],
  [
    'sealed memory makes the hosting provider need the seal holder',
    hosted,
    also(hosted, { fact: 'sealedmem', host: 'host' }),
    {
      // The provider still reads the disk, which the seal's holder opens.
      ...each(['staff', ...custodians, 'tenant'], 'M', ['O or H.', 'O or K and H.']),
      ...each(['staff', ...bystanders, 'tenant', ...thieves], 'P', ['O or H.', 'O.']),
      'seal-holder M': ['O or H.', 'H'],
      'seal-holder U': ['O or H or X or T.', 'H'],
      'hoster M': ['alone', 'K'],
      'hoster U': ['alone', 'K'],
      'hoster P': ['alone', 'O.'],
    },
  ],
];

for (const [name, before, after, expected] of flips) {
  test(name, () => {
    assert.deepEqual(changes(cellsOf(before), cellsOf(after)), expected);
  });
}

test('without backups no actor can read a deleted key, and verdicts on plaintext are unchanged', () => {
  const [before, after] = [simple({ deleted: true }), simple({ deleted: true, backups: false })].map(
    (facts) => cellsOf(facts),
  );
  for (const [cell, text] of after ?? []) {
    if (cell.endsWith(' P')) assert.equal(text, before?.get(cell));
    else assert.equal(text, 'nobody on record', cell);
  }
});

test('an expired backup holds nothing', () => {
  const { at, facts } = simple({ deleted: true });
  const until = (time: string): Facts => ({
    at,
    facts: facts.map((fact) =>
      fact.fact === 'place' && fact.place === 'backup' ? { ...fact, until: time } : fact,
    ),
  });
  assert.deepEqual(
    cellsOf(until('2026-11-24T11:59:59Z')),
    cellsOf(simple({ deleted: true, backups: false })),
  );
  assert.deepEqual(cellsOf(until('2026-11-24T12:00:01Z')), cellsOf(simple({ deleted: true })));
});
