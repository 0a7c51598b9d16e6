import { structure, text } from '../../../../base/aws/operator-shapes.ts';
import type { ApprovedAction } from '../../../../verify/approvals/actions.ts';
import { ensureIdentity, type Identity } from '../../../log-tree/identity.ts';
import { listActions } from '../../../platform/service/custodians/actions.ts';
import type { RulesRecord } from '../../../platform/service/custodians/rules.ts';
import { operatorOperation } from '../../../platform/service/operator/operation.ts';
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
