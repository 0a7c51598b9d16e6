import { ensureIdentity, type Identity } from '@lockholm/audit-tree/identity';
import type { ApprovedAction } from '@lockholm/audit-verifier/approvals/actions';
import { structure, text } from '@lockholm/base/aws/operator-shapes';
import { listActions } from '@lockholm/platform/service/custodians/actions';
import type { RulesRecord } from '@lockholm/platform/service/custodians/rules';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { type GateParts, loadRules } from '../gate.ts';

export type Custodians = Identity & RulesRecord & { readonly actions: readonly ApprovedAction[] };

/**
 * Returns the rules of multi-party approval, which name the custodians, and the actions that they have
 * approved. The result is JSON text, because signed requests must keep their form. Without custodians it is
 * `null`.
 */
export const describeCustodians = (parts: GateParts) =>
  operatorOperation({
    name: 'DescribeCustodians',
    input: structure({}),
    output: structure({ Custodians: text }),
    readOnly: true,
    audit: [],
    async run() {
      const stored = await loadRules(parts);
      const found: Custodians | undefined = stored && {
        ...(await ensureIdentity(parts.rows)),
        ...stored.value,
        actions: await listActions(parts.rows),
      };
      return { Custodians: JSON.stringify(found ?? null) };
    },
  });
