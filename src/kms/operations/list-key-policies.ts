import { onKey } from '../operation.ts';
import { pageOf } from './shared/paging.ts';

/**
 * Lists the names of a key's policies. Every key has exactly one, `default`. Source: KMS API reference,
 * "ListKeyPolicies".
 */
export const listKeyPolicies = onKey('ListKeyPolicies', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'any',
  readOnly: true,
  audit: ['KeyId', 'Limit', 'Marker'],
  async run(input, _call, { value: key }) {
    const limits = { default: 100, max: 1000 };
    const { items, ...rest } = await pageOf(
      ['default'],
      `policies of ${key.id}`,
      input,
      limits,
      (name) => name,
    );
    return { PolicyNames: items, ...rest };
  },
});
