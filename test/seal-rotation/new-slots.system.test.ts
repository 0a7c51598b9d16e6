import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { sealOperations } from '../../src/seal-rotation/operations/seal.ts';
import { startOperator } from '../support/operator.ts';
import { describedSeal, slotState } from '../support/seal.ts';
import { twoOfThree } from './commands.ts';

const sealChanges = { effects: [], announce: async () => undefined };
const operator = await startOperator({
  more: ({ rows, server }) =>
    sealOperations({
      rows,
      sealChanges,
      seal: server.seal,
      checkRows: async () => undefined,
      findAuthorityProblem: async () => undefined,
      findLastCopies: async () => undefined,
      isRestoredCopy: async () => false,
    }),
});
after(() => operator.stop());

const [ana, ben, cho] = twoOfThree.Holders;
const refusals = {
  'gives one recipient two shares': [
    { Holders: [ana, ben, { ...cho, Recipient: ana?.Recipient }] },
    /of cho is listed twice/,
  ],
  'repeats a recipient in capitals': [
    { Holders: [ana, ben, { ...cho, Recipient: ana?.Recipient.toUpperCase() }] },
    /recipient/i,
  ],
  'lists a name twice': [{ Holders: [ana, ben, { ...cho, Name: 'ana' }] }, /of ana is listed twice/],
  'has an invalid recipient': [
    { Holders: [ana, ben, { ...cho, Recipient: 'age1abc' }] },
    /of cho is not a public key/,
  ],
  'is declared off the disk': [{ OffDisk: true }, /Only a command or pkcs11 slot/],
  'one custodian can open': [{ Threshold: 1 }, /threshold/i],
  'needs more shares than it has': [{ Threshold: 4 }, /at most the number of share holders/],
} as const;

for (const [flaw, [change, error]] of Object.entries(refusals))
  test(`a quorum that ${flaw} is refused`, () =>
    assert.rejects(operator.call('AddSealSlot', { ...twoOfThree, ...change }), error));

test('only a quorum has a threshold', () =>
  assert.rejects(
    operator.call('AddSealSlot', { Kind: 'command', Threshold: 2 }),
    /Only a quorum has share holders/,
  ));

/** Returns the sentences that custodians would approve. */
async function effectsOf(
  operation: string,
  input = {},
  { Slots = [slotState('file')], isCopy = false } = {},
) {
  const parts = {
    rows: operator.rows,
    sealChanges,
    seal: describedSeal('seal', { Slots }),
    checkRows: async () => undefined,
    findAuthorityProblem: async () => undefined,
    findLastCopies: async () => undefined,
    isRestoredCopy: async () => isCopy,
  };
  const { approval } = sealOperations(parts).find(({ name }) => name === operation) ?? assert.fail();
  assert.ok(approval !== 'none');
  return (await approval.describe(input)).effects.join(' ');
}

test('custodians are told who gains or loses the means to open the seal', async () => {
  assert.match(
    await effectsOf('AddSealSlot', twoOfThree),
    /2 of ana, ben, cho can open it.*share of cho to age1/,
  );
  assert.match(
    await effectsOf('AddSealSlot', { Kind: 'pkcs11', OffDisk: true }),
    /device and the PIN.*disks is not enough/,
  );
  assert.match(
    await effectsOf('RemoveSealSlot', { Id: 'file' }),
    /lets anyone who can read the seal open it/,
  );
  assert.match(await effectsOf('RotateSeal'), /Replace the root key of generation 1/);
});

test('the removal of an unknown slot is refused with the slots that exist', () =>
  assert.rejects(effectsOf('RemoveSealSlot', { Id: 'other' }), /no slot other. The seal has: file/));

test('a seal with eight slots takes a replacement, but no ninth', async () => {
  const Slots = [slotState('file'), ...Array.from({ length: 7 }, () => slotState('quorum'))];
  assert.match(await effectsOf('AddSealSlot', { Kind: 'file' }, { Slots }), /Remove the present slot file/);
  await assert.rejects(effectsOf('AddSealSlot', { Kind: 'command' }, { Slots }), /at most 8 slots/);
});

test('a restored copy does not change its seal', () =>
  assert.rejects(effectsOf('RotateSeal', {}, { isCopy: true }), /lockholm recover first/));
