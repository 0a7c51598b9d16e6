import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseArn, parseIamArn } from '../../src/base/ids.ts';
import { requireValidTags } from '../../src/iam/model/validation.ts';
import { pageOfList } from '../../src/iam/operations/shared/paging.ts';

test('an ARN has six fields, of which the last may contain colons', () => {
  assert.equal(parseArn('arn:aws:s3:::bucket/a:b')?.resource, 'bucket/a:b');
  for (const text of ['arn:aws:s3::', 'urn:aws:s3:::bucket']) assert.equal(parseArn(text), undefined);
});

test('the name in an IAM ARN follows the path, but is the whole URL of an OIDC provider', () => {
  assert.equal(parseIamArn('arn:aws:iam::111122223333:role/a/b')?.name, 'b');
  assert.equal(parseIamArn('arn:aws:iam::111122223333:oidc-provider/a/b')?.name, 'a/b');
  assert.equal(parseIamArn('arn:aws:iam::aws:policy/a'), undefined);
});

test('an IAM page has a marker only if more items follow', async () => {
  const page = (Marker?: string) => pageOfList({ Marker, MaxItems: 2 }, ['d', 'b', 'a', 'c'], String);
  const { Marker, ...first } = await page();
  assert.deepEqual(first, { items: ['a', 'b'], IsTruncated: true });
  assert.deepEqual(await page(Marker), { items: ['c', 'd'], IsTruncated: false });
  await assert.rejects(page(Buffer.from('\0').toString('base64url')), { code: 'InvalidInput' });
});

test('IAM refuses duplicate and reserved tag keys in any case, and more than 50 tags', () => {
  const validate = (keys: readonly string[]) => requireValidTags(keys.map((Key) => ({ Key, Value: '' })));
  const fifty = Array.from({ length: 50 }, (_, index) => String(index));
  assert.equal(validate(fifty).length, 50);
  assert.throws(() => validate([...fifty, 'a']), { code: 'LimitExceeded' });
  assert.throws(() => validate(['a', 'A']), { code: 'InvalidInput' });
  assert.throws(() => validate(['AWS:a']), { code: 'InvalidInput' });
});
