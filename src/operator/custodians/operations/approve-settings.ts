import { structure } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { rulesTable } from '@lockholm/platform/service/custodians/rules';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { changesText, settingsText } from '../descriptions.ts';
import { loadRules, noCustodians, requireEffects } from '../gate.ts';
import { countWithdrawals } from '../held-settings.ts';
import type { CustodianParts } from '../parts.ts';

/**
 * Applies, with multi-party approval, the settings that the server has read, but holds back because they
 * differ from the approved ones.
 */
export const approveSettings = (parts: CustodianParts) =>
  operatorOperation({
    name: 'ApproveSettings',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    approval: {
      async describe() {
        const { effects, stored } = await plan(parts);
        return {
          effects,
          accounts: 'all',
          boundTo: [stored.value.serial, await countWithdrawals(parts.rows)],
        };
      },
    },
    audit: [],
    async run(_, call) {
      const { stored, settings, effects } = await plan(parts);
      // Compare the effects with the signed ones again. Two reloads could change the settings and change them
      // back between the checks in gate.ts.
      requireEffects(call.approved, effects);
      await call.commit(
        rulesTable.update(stored, { ...stored.value, settings, serial: stored.value.serial + 1 }),
      );
      await parts.adoptRules();
      return {};
    },
  });

async function plan(parts: CustodianParts) {
  const stored = await loadRules(parts);
  if (stored === undefined) throw noCustodians();
  const settings = parts.givenSettings();
  const effects = changesText(settingsText(stored.value.settings), settingsText(settings));
  if (effects.length === 0)
    throw validationError('No setting awaits approval. Change it first, and reload or restart the server.');
  return { stored, settings, effects };
}
