/** What a tenant cannot declare about the provider of its HSM machine. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { tenantMachineTable } from '../../src/cloudhsm/model/machine.ts';
import { declareHsmMachine } from '../../src/cloudhsm/operations/machines/declare.ts';
import { OWN_PREMISES } from '../../src/custody-rules/jurisdictions.ts';
import { temporaryRows } from '../platform/database/temporary.ts';
import { newCall } from '../support/calls.ts';
import { NO_SIGN_IN } from '../support/no-sign-in.ts';
import { overwriteRow } from '../support/rows.ts';

const rows = await temporaryRows({ after });
await overwriteRow(rows, tenantMachineTable.name, `${FIRST_ACCOUNT}/machine`, { host: 'hsm.example' });
const call = newCall({ commit: (change) => rows.commit(change) });

const declare = async (Provider: string, Jurisdictions: string[] = []) =>
  declareHsmMachine
    .bind({ rows, live: { current: NO_SIGN_IN } }, '')
    .run({ MachineId: 'machine', Provider, Jurisdictions }, call, () => undefined);

test('a provider has no control characters, and own hardware has no jurisdictions of its own', async () => {
  const code = 'ValidationException';
  await assert.rejects(declare('two\nlines'), { code, message: /control character/ });
  await assert.rejects(declare(OWN_PREMISES, ['US']), { code, message: /Leave out Jurisdictions/ });
});

test('a ninth provider is refused, but own hardware does not count as one', async () => {
  for (let i = 1; i <= 8; i += 1) await declare(`provider ${i}`);
  await assert.rejects(declare('provider 9'), { code: 'LimitExceededException' });
  await declare(OWN_PREMISES);
});
