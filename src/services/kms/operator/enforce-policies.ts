import { enforcementFrom, openEnforcement } from '../../../platform/auth/enforcement.ts';
import { scanAll } from '../../../platform/database/scan-all.ts';
import { operatorOperation } from '../../../platform/service/operator/operation.ts';
import { flag, listOf, structure, text, type ValueOf } from '../../../platform/service/operator/shapes.ts';
import { arnOf, keyTable } from '../key.ts';
import { alwaysAllows } from '../key-access.ts';
import type { Kms } from '../kms.ts';

export type EnforcedPolicies = ValueOf<typeof output>;

const output = structure({
  /** Whether policies now apply to the root users of accounts. */
  Enforced: flag,
  /** Whether they did before. */
  WereEnforced: flag,
  Refusing: listOf(structure({ KeyArn: text, Actions: listOf(text) })),
});

/** The actions for which applications and administrators may have relied on a root access key. */
const ACTIONS = ['kms:Encrypt', 'kms:Decrypt', 'kms:GenerateDataKey', 'kms:DescribeKey', 'kms:PutKeyPolicy'];

/** Makes policies apply to root users too. If a key would then refuse its root user, this requires `Accept`. */
export const enforcePolicies = ({ rows }: Kms) =>
  operatorOperation({
    name: 'EnforcePolicies',
    input: structure({ Accept: flag }, ['Accept']),
    output,
    readOnly: false,
    approval: 'none',
    audit: ['Accept'],
    async run({ Accept = false }, call) {
      const { isOn: WereEnforced } = await openEnforcement(rows);
      const Refusing: { KeyArn: string; Actions: string[] }[] = [];
      for await (const { value: key } of scanAll(rows, keyTable, '')) {
        const allows = alwaysAllows(key);
        const refused = ACTIONS.filter((action) => !allows(action));
        if (key.manager === 'CUSTOMER' && refused.length > 0)
          Refusing.push({ KeyArn: arnOf(key), Actions: refused });
      }
      const Enforced = WereEnforced || Accept || Refusing.length === 0;
      if (Enforced && !WereEnforced) await call.commit(enforcementFrom(call.time));
      return { Enforced, WereEnforced, Refusing };
    },
  });

declare module '../../../platform/service/operator/api.ts' {
  interface OperatorApi extends ApiOf<typeof enforcePolicies> {}
}
