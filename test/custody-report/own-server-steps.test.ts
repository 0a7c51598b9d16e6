/** The steps that move data to the owner's own server never leave that data without a tested backup. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startKms } from '../support/kms.ts';
import { SERVER, Site } from './changing-site.ts';

const kms = await startKms();
after(() => kms.stop());
const site = new Site(kms).declareAll({ [SERVER]: { provider: 'Acme', providerJurisdiction: 'LU,US,DE' } });
const object = await site.putObject(await site.createKey());

for (const [who, promised, needsQuorum] of [
  ['provider', 'no', false],
  ['German government', 'only-through', true],
] as const)
  test(`against the ${who}, the new server is set up first, and its backup is tested before any deletion`, async () => {
    const { steps, after: then } = await site.ask(who, object);
    const [first = '', ...others] = steps;
    assert.equal(then?.level, promised);
    assert.match(first, /: lockholm init .*--backup /);
    assert.equal(first.includes('--seal-needs people'), needsQuorum);
    assert.doesNotMatch(others.join('\n'), /lockholm init --/);
    const beforeDeletion = steps.slice(
      0,
      steps.findIndex((step) => /delete/i.test(step)),
    );
    assert.match(beforeDeletion.join('\n'), /^Copy the data.*\n.*restore drill/m);
  });
