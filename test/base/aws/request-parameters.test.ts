import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requestParameters } from '../../../src/base/aws/request-parameters.ts';
import { operations } from '../../../src/base/aws/shapes/kms.ts';

test('request parameter names start in lower case, including in lists of structures', () => {
  const show = requestParameters(operations.TagResource.input, ['KeyId', 'Tags']);
  const Tags = [{ TagKey: 'Department', TagValue: 'IT' }];
  assert.deepEqual(show({ KeyId: 'A', Tags }), {
    keyId: 'A',
    tags: [{ tagKey: 'Department', tagValue: 'IT' }],
  });
  const untag = requestParameters(operations.UntagResource.input, ['KeyId', 'TagKeys']);
  assert.deepEqual(untag({ KeyId: 'A', TagKeys: ['Department'] }), { keyId: 'A', tagKeys: ['Department'] });
});

test('an encryption context is recorded verbatim, and unlisted parameters are omitted', () => {
  const show = requestParameters(operations.Encrypt.input, ['KeyId', 'EncryptionContext', 'DryRun']);
  const EncryptionContext = { Tenant: 'A', other: 'B' };
  assert.deepEqual(show({ KeyId: 'A', EncryptionContext, Plaintext: 'secret' }), {
    keyId: 'A',
    encryptionContext: EncryptionContext,
  });
});
