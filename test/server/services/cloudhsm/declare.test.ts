/** What a tenant cannot declare about the provider of its HSM machine. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OWN_HARDWARE } from '../../../../src/custody/laws.ts';
import { declareHsmMachine } from '../../../../src/server/services/cloudhsm/machines/declare.ts';
import { tenantMachineTable } from '../../../../src/server/services/cloudhsm/machines/machine.ts';
import { overwriteRow } from '../../../support/rows.ts';
import { memoryRows } from '../../backup/in-memory.ts';

const rows = memoryRows();
await overwriteRow(rows, tenantMachineTable.name, 'account/machine', { host: 'hsm.example' });
const call = { account: 'account', caller: { type: 'Root' }, time: 1, commit: rows.commit };

const declare = async (Provider: string, Laws: string[] = []) =>
  declareHsmMachine
    .bind({ rows } as never, '')
    .run({ MachineId: 'machine', Provider, Laws }, call as never, () => undefined);

test('a provider has no control characters, and own hardware has no laws of its own', async () => {
  const code = 'ValidationException';
  await assert.rejects(declare('two\nlines'), { code, message: /control character/ });
  await assert.rejects(declare(OWN_HARDWARE, ['US']), { code, message: /Leave out Laws/ });
});

test('a ninth provider is refused, but own hardware does not count as one', async () => {
  for (let i = 1; i <= 8; i += 1) await declare(`provider ${i}`);
  await assert.rejects(declare('provider 9'), { code: 'LimitExceededException' });
  await declare(OWN_HARDWARE);
});
