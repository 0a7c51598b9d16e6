/** The table of `custody compare`, for deployments and answers that a new server does not have. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { CompareEncryptionResponse, Rating } from '../../src/base/aws/shapes/lockholm.ts';
import { formatComparison } from '../../src/custody-report/present/terminal.ts';
import { compareEncryption } from '../../src/custody-report/reporter/compare.ts';
import { startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { declare, sourcesOf } from './collected.ts';

const kms = await startKms();
after(() => kms.stop());

const account = '000000000000';
await overwriteRow(kms.rows, 'account', account, { id: account, name: 'default' });

const rentedIn = (...countries: readonly string[]) =>
  compareEncryption(
    sourcesOf(kms, {
      declared: [
        declare('selfhosted', { account }),
        declare('jurisdiction', { party: 'operator', jurisdiction: 'DE' }),
        declare('party', { party: 'Acme Hosting', kind: 'host-provider', owner: 'Acme Hosting' }),
        declare('provider', { party: 'Acme Hosting', host: 'this' }),
        ...countries.map((jurisdiction) => declare('jurisdiction', { party: 'Acme Hosting', jurisdiction })),
      ],
    }),
  );

const textOf = (found: CompareEncryptionResponse): string =>
  formatComparison(found, 200, false, { isTenant: false, completeCommand: (command) => command });

const rented = await rentedIn('US', 'DE');

test('the comparison for a rented server fits a screen, and ends with a command', () => {
  const text = textOf(rented);
  const lines = text.split('\n');
  assert.ok(lines.length <= 24 && lines.every(({ length }) => length <= 100), text);
  assert.match(text, /^Lockholm on your own machine +No +No +Can obtain +Can obtain +Can obtain$/m);
  assert.match(text, /^Next: lockholm custody ask 'US government' option:default-key --steps$/m);
});

test('governments with the same answers share a column, which names them all', async () => {
  const text = textOf(await rentedIn('US', 'FR', 'DE'));
  assert.match(text, /^Default encryption( +Can obtain){5}$/m);

  for (const name of ['US', 'French', 'German'])
    assert.match(text.split('Default')[0] ?? '', new RegExp(` ${name}\\b`));
});

test('no cell, and no omitted assumption, makes an answer look safer than it is', () => {
  const cases: readonly (readonly [Partial<Rating>, RegExp])[] = [
    [
      { Level: 'until-revoked', Obtain: 'not-known', Use: 'yes' },
      /^Default encryption +Can use, may obtain$/m,
    ],
    [{ Level: 'until-revoked', Obtain: 'no', Use: 'no' }, /^Default encryption +Sees data$/m],
    [{ Level: 'only-through', Answer: 'Only through Acme' }, /^Default encryption +With help$/m],
    [{ Level: 'not-known' }, /^Default encryption +Not known$.*Treat\s"Not\sknown"\sas/ms],
  ];
  for (const [change, wanted] of cases) {
    const text = textOf({
      ...rented,
      Parties: rented.Parties.slice(0, 1),
      Options: rented.Options.map((option) => ({
        ...option,
        Ratings: option.Ratings.slice(0, 1).map((rating) => ({ ...rating, ...change })),
      })),
      Supposed: [...rented.Supposed, 'Unbroken-hardware-is-assumed.'],
    });
    assert.match(text, wanted);
    assert.match(text, /Unbroken-hardware-is-assumed/);
  }
});
