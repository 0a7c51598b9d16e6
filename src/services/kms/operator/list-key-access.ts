import type { Operation } from '../../../core/call.ts';
import { Directory } from '../../../platform/auth/directory/directory.ts';
import { operatorOperation } from '../../../platform/service/operator/operation.ts';
import { listOf, structure, text, type ValueOf } from '../../../platform/service/operator/shapes.ts';
import { arnOf } from '../key.ts';
import { keyAccess } from '../key-access.ts';
import type { Kms } from '../kms.ts';
import { findNamedKey } from './find-key.ts';

export type ListedKeyAccess = ValueOf<typeof output>;

const output = structure({
  KeyArn: text,
  Access: listOf(structure({ Principal: text, Conditions: listOf(text) })),
});
const action = { type: 'string', pattern: 'kms:[A-Za-z0-9]+' } as const;

/** Lists the principals that could perform an action on a key, and the conditions that their requests must meet. */
export const listKeyAccess = (kms: Kms): Operation =>
  operatorOperation({
    name: 'ListKeyAccess',
    input: structure({ Action: action, Key: text }),
    output,
    readOnly: true,
    audit: ['Action', 'Key'],
    async run({ Action, Key }, call) {
      const { value: key } = await findNamedKey(Key, kms);
      call.record.resources.push(arnOf(key));
      return { KeyArn: arnOf(key), Access: await keyAccess(key, Action, kms, new Directory(kms.rows)) };
    },
  });
