import { hash } from 'node:crypto';
import { flag, structure } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import { RULES_ROW, rulesTable } from '@lockholm/platform/service/custodians/rules';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { checkPendingDelays } from '../../orders/checks.ts';
import { changesText, rulesText, settingsText } from '../descriptions.ts';
import { loadRules, requireEffects } from '../gate.ts';
import type { CustodianParts } from '../parts.ts';

interface Input {
  readonly Rules: string;
  readonly First: boolean;
}

const newRules = async ({ Rules }: Input) =>
  (await import('@lockholm/audit-verifier/approvals/rules-file')).parseRules(Rules);

/**
 * Appoints the first custodians (the people who must approve sensitive operations), or replaces the rules
 * that name them. No operation removes the rules.
 */
export const putRules = (parts: CustodianParts) =>
  operatorOperation({
    name: 'PutRules',
    input: structure({ Rules: { type: 'string', max: 16 * 1024 }, First: flag }),
    output: structure({}),
    readOnly: false,
    approval: {
      newRules,
      describe: async (input) => ({
        effects: (await plan(input, parts)).effects,
        accounts: 'all',
        boundTo: [],
      }),
    },
    audit: ['First'],
    async run(input, call) {
      const { stored, rules, settings, effects } = await plan(input, parts);
      // Compare the effects with the signed ones again. Two reloads could change the settings and change them
      // back between the checks in gate.ts.
      requireEffects(call.approved, effects);
      await call.commit(
        rulesTable.upsert(RULES_ROW, stored, {
          rules,
          settings,
          hash: hash('sha256', canonicalJson(rules), 'hex'),
          serial: (stored?.value.serial ?? 0) + 1,
          established: stored?.value.established ?? call.time,
          changed: call.time,
        }),
      );
      await parts.adoptRules();
      return {};
    },
  });

async function plan(input: Input, parts: CustodianParts) {
  if (parts.isDev)
    throw validationError(
      'This data folder was created with --dev, which accepts any signature. Custodians could not protect it.',
    );
  const stored = await loadRules(parts);
  if (input.First && stored)
    throw validationError('This server has custodians. To change their rules: lockholm custodians set');
  if (!input.First && !stored)
    throw validationError('This server has no custodians. Use: lockholm custodians set');
  const rules = await newRules(input);
  await checkPendingDelays(parts.rows, rules);
  const settings = stored?.value.settings ?? parts.givenSettings();
  const effects = stored
    ? changesText(rulesText(stored.value.rules), rulesText(rules))
    : ['Appoint custodians. This cannot be undone.', ...rulesText(rules), ...settingsText(settings)];
  if (effects.length === 0) throw validationError('These rules are in force already.');
  return { stored, rules, settings, effects };
}
