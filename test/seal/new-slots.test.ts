import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { sealOperations } from '../../src/seal/operations/seal.ts';
import { startOperator } from '../support/operator.ts';
import { twoOfThree } from './commands.ts';

const operator = await startOperator({
  more: ({ rows, server }) => sealOperations({ rows, seal: server.seal, isRestoredCopy: async () => false }),
});
after(() => operator.stop());

const [ana, ben, cho] = twoOfThree.Custodians;
const refusals = {
  'gives one recipient two shares': [
    { Custodians: [ana, ben, { ...cho, Recipient: ana?.Recipient }] },
    /of cho is listed twice/,
  ],
  'repeats a recipient in capitals': [
    { Custodians: [ana, ben, { ...cho, Recipient: ana?.Recipient.toUpperCase() }] },
    /recipient/i,
  ],
  'lists a name twice': [{ Custodians: [ana, ben, { ...cho, Name: 'ana' }] }, /of ana is listed twice/],
  'one custodian can open': [{ Threshold: 1 }, /threshold/i],
  'needs more shares than it has': [{ Threshold: 4 }, /at most the number of custodians/],
} as const;

for (const [flaw, [change, error]] of Object.entries(refusals))
  test(`a quorum that ${flaw} is refused`, () =>
    assert.rejects(operator.call('AddSealSlot', { ...twoOfThree, ...change }), error));
