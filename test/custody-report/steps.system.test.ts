/**
 * Advice ends: from a laptop, a rented server and a provider's tenant, carrying out the steps that
 * `custody ask` prints reaches the promised level, and no advice is given twice. A printed step that this
 * test cannot carry out fails it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requirePrograms } from '../support/programs.ts';
import { PUBLIC, startReader } from './steps-reader.ts';
import { canCreateMachines } from './two-machines.ts';

await requirePrograms('python-clients', 'bash', 'age');
const options = { skip: !canCreateMachines && 'needs root and iproute2, for network namespaces' };

test(
  'on a laptop with HSMs elsewhere, following the advice against a thief comes to an end',
  options,
  async () => {
    await using closing = new AsyncDisposableStack();
    const reader = await startReader(closing, '', '--self-hosted yes --jurisdiction DE --provider nobody');
    await reader.storeData();
    assert.equal(await reader.follow('US government'), 'no');
    await reader.moveToOwnHsms();
    assert.equal(await reader.follow('root-attacker'), 'until-revoked');
    assert.match(await reader.follow('stolen-server'), /only-through$/);
  },
);

test('the advice against an attacker moves existing data under a key host', options, async () => {
  await using closing = new AsyncDisposableStack();
  const reader = await startReader(closing, '', '--self-hosted yes --jurisdiction DE --provider nobody');
  await reader.storeData();
  assert.equal(await reader.follow('root-attacker'), 'permanently, until-revoked');
  assert.equal(await reader.follow('US government'), 'no');
  assert.equal(await reader.follow('stolen-server'), 'until-revoked');
  const [before, after] = await reader.recoverKeyHost();
  assert.match(before ?? '', /pre-shared key of 10\.0\.0\.2/);
  assert.doesNotMatch(after ?? '', /pre-shared key of/);
});

test('on a rented server, following the advice against a government comes to an end', options, async () => {
  await using closing = new AsyncDisposableStack();
  const setUp = '--self-hosted yes --jurisdiction DE --provider Acme --provider-jurisdiction US';
  const reader = await startReader(closing, PUBLIC, setUp);
  await reader.storeData();
  assert.equal(await reader.follow('US government'), 'permanently, no');
  assert.equal(await reader.follow('provider'), 'no');
});

test(
  'for a provider’s tenant, following the advice against an attacker and the provider comes to an end',
  options,
  async () => {
    await using closing = new AsyncDisposableStack();
    const reader = await startReader(closing, PUBLIC, '--self-hosted no --jurisdiction US --provider nobody');
    await reader.becomeTenant();
    await reader.storeData();
    assert.equal(await reader.follow('root-attacker'), 'permanently, until-revoked');
    assert.equal(await reader.follow('provider'), 'until-revoked, no');
    assert.equal(await reader.follow('US government'), 'no');
  },
);
