import { structure } from '@lockholm/base/aws/operator-shapes';
import { getLastRestore, restoreTable } from '@lockholm/platform/auth/suspension/restore-record';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';

/**
 * Records the operator's statement that the declared facts are complete, after a restore that may lack some.
 * Like a declaration, it needs no approval.
 */
export const confirmDeclarations = ({ rows }: { readonly rows: Rows }) =>
  operatorOperation({
    name: 'ConfirmDeclarations',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    audit: [],
    async run(_, call) {
      const stored = await getLastRestore(rows);
      if (!stored?.value.mayLackFacts) return {};
      const { mayLackFacts: _confirmed, ...restore } = stored.value;
      await call.commit(restoreTable.update(stored, restore));
      return {};
    },
  });
