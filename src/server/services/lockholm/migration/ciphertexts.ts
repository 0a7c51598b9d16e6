/**
 * AdoptCiphertext and ListAdoptedCiphertexts, which `lockholm migrate` uses. Adopting records a local
 * replacement for a ciphertext from the KMS that is being migrated from, so that applications can still
 * decrypt the old one. See docs/internals/decisions/migration.md.
 */

import { assertDefined } from '../../../../base/ids.ts';
import { tagCondition } from '../../../platform/auth/tag-conditions.ts';
import { noResource } from '../../../platform/service/resolvers.ts';
import { adopt, arnOf, findAdopted, findOwnKey, hashCiphertext } from '../../kms/index.ts';
import { operation } from '../operation.ts';

export const adoptCiphertext = operation('AdoptCiphertext', {
  // The call is authorized without the key policy, so that only the account's administrators can grant the
  // action.
  async on({ CiphertextBlob }, call, { rows }, action) {
    const key = await findOwnKey(rows, call, CiphertextBlob);
    const resource = key === undefined ? '*' : arnOf(key.value);
    const conditions = (name: string) =>
      tagCondition(name, { resource: key?.value.tags, added: undefined, removed: undefined });
    return { resolved: () => key, targets: [{ action, resource, account: call.account, conditions }] };
  },
  accepts: 'all',
  readOnly: false,
  audit: [],
  async run({ SourceCiphertextBlob: old, CiphertextBlob: ciphertext }, call, key, { rows }) {
    call.record.additionalEventData = { sourceCiphertextHash: hashCiphertext(old) };
    await call.commit(await adopt(rows, key, { old, ciphertext }));
    return { KeyId: arnOf(assertDefined(key, 'key').value) };
  },
});

export const listAdoptedCiphertexts = operation('ListAdoptedCiphertexts', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: [],
  async run({ Hashes }, { account, budget }, _, { rows }) {
    const Adopted = [];
    for (const Hash of Hashes) {
      await budget.nextItem();
      const found = await findAdopted(rows, account, Hash);
      if (found !== undefined) Adopted.push({ Hash, KeyId: found.keyId });
    }
    return { Adopted };
  },
});
