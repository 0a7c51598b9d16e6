import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StructureShape } from '../../../src/base/aws/shape.ts';
import { ServiceError } from '../../../src/base/errors.ts';
import { HttpHead } from '../../../src/base/net/http-head.ts';
import { compileForm } from '../../../src/platform/api/aws-query/decode.ts';
import { compileResult } from '../../../src/platform/api/aws-query/encode.ts';
import { actionOf, parseForm } from '../../../src/platform/api/aws-query/form.ts';
import { serviceInSignature } from '../../../src/platform/api/service-in-signature.ts';

/** Every type that the models of IAM and STS have. */
const shape: StructureShape = {
  type: 'structure',
  members: {
    UserName: { type: 'string' },
    MaxItems: { type: 'integer' },
    Force: { type: 'boolean' },
    Since: { type: 'timestamp' },
    Document: { type: 'blob' },
    Tags: {
      type: 'list',
      member: {
        type: 'structure',
        members: { Key: { type: 'string' }, Value: { type: 'string' } },
        required: ['Key'],
      },
    },
    Summary: { type: 'map', key: { type: 'string' }, value: { type: 'integer' } },
  },
  required: [],
};
const read = (form: string) => compileForm(shape)(parseForm(form));

test('a form is decoded by the input shape, and other fields are ignored', () => {
  const form = [
    'Action=TagUser&Version=2010-05-08',
    'UserName=J%C3%BCrgen+%26+co%2B',
    'MaxItems=12&Force=true&Since=2026-01-02T03:04:05Z&Document=AAE%3D',
    'Tags.member.10.Key=last&Tags.member.2.Key=b&Tags.member.2.Value=&Tags.member.1.Key=a',
    'Summary.entry.1.key=Users&Summary.entry.1.value=3&Unknown.member.1=x',
  ].join('&');
  assert.equal(actionOf(form), 'TagUser');
  assert.deepEqual(read(form), {
    UserName: 'Jürgen & co+',
    MaxItems: 12,
    Force: true,
    Since: Date.parse('2026-01-02T03:04:05Z'),
    Document: Buffer.from([0, 1]),
    Tags: [{ Key: 'a' }, { Key: 'b', Value: '' }, { Key: 'last' }],
    Summary: { Users: 3 },
  });
  assert.deepEqual(read('Tags='), { Tags: [] });
  assert.deepEqual(read(''), {});
});

test('a form that does not fit its shape is a client error', () => {
  const bad = [
    'UserName=%ff',
    'UserName=%',
    'UserName.a=b',
    'MaxItems=1.5',
    'MaxItems=99999999999999999999',
    'Force=maybe',
    'Since=soon',
    'Document=*',
    'Tags.member.x.Key=a',
    'Tags.member.0.Key=a',
    'Summary.entry.1.key=a',
    `UserName${'.a'.repeat(10_000)}=b`,
  ];
  for (const form of bad)
    assert.throws(
      () => read(form),
      (error) => error instanceof ServiceError && error.fault === 'client',
      form.slice(0, 40),
    );
});

test('a response has a result, or only a request id', () => {
  const answered = { head: new HttpHead('POST', '/', [], ''), requestId: 'id-1' };
  const write = (output: StructureShape | null, value: unknown) => {
    const { body } = compileResult('GetUser', output, 'urn:x')(value);
    return typeof body === 'string' ? body : body(answered);
  };
  const metadata = '<ResponseMetadata><RequestId>id-1</RequestId></ResponseMetadata>';
  const head = '<?xml version="1.0" encoding="UTF-8"?>\n<GetUserResponse xmlns="urn:x">';
  assert.equal(write(null, undefined), `${head}${metadata}</GetUserResponse>`);
  const value = {
    UserName: 'a<b',
    Force: false,
    Since: Date.parse('2026-01-02T03:04:05.678Z'),
    Tags: [{ Key: 'a', Value: 'b' }, { Key: 'c' }],
    Summary: { Users: 3 },
  };
  assert.equal(
    write(shape, value),
    `${head}<GetUserResult><UserName>a&lt;b</UserName><Force>false</Force><Since>2026-01-02T03:04:05Z</Since>` +
      '<Tags><member><Key>a</Key><Value>b</Value></member><member><Key>c</Key></member></Tags>' +
      `<Summary><entry><key>Users</key><value>3</value></entry></Summary></GetUserResult>${metadata}</GetUserResponse>`,
  );
});

test('the service comes from the credential scope, in the header or the query', () => {
  const scope = 'AKIA/20260102/us-east-1/sts/aws4_request';
  const header = ['authorization', `AWS4-HMAC-SHA256 Credential=${scope}, SignedHeaders=host, Signature=0`];
  assert.equal(serviceInSignature(new HttpHead('POST', '/', header, '')), 'sts');
  for (const credential of [scope, encodeURIComponent(scope)]) {
    const target = `/?Action=GetCallerIdentity&X-Amz-Credential=${credential}&X-Amz-Date=x`;
    assert.equal(serviceInSignature(new HttpHead('GET', target, [], '')), 'sts');
  }
  assert.equal(serviceInSignature(new HttpHead('GET', '/?X-Amz-Credential=a', [], '')), undefined);
});
