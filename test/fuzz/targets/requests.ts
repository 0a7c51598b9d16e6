/** Heads, signatures and bodies, which any stranger can send. */
import { encode } from 'cborg';
import type { Shape, StructureShape } from '../../../src/base/aws/shape.ts';
import { ServiceError } from '../../../src/base/errors.ts';
import { HttpHead } from '../../../src/base/net/http-head.ts';
import { addressMatcher, clientOf } from '../../../src/base/net/trusted-proxies.ts';
import { compileForm } from '../../../src/platform/api/aws-query/decode.ts';
import { parseForm } from '../../../src/platform/api/aws-query/form.ts';
import { compileDecoder, parseBody } from '../../../src/platform/api/json/decode.ts';
import { compileBody } from '../../../src/platform/api/rpc-v2-cbor/decode.ts';
import { decodeSession } from '../../../src/platform/auth/session.ts';
import { parseAuthorization } from '../../../src/platform/auth/sigv4/authorization.ts';
import { parsePresigned } from '../../../src/platform/auth/sigv4/presigned.ts';
import { parseSignedForm } from '../../../src/platform/auth/sigv4/signed-form.ts';
import { readVectors } from '../../support/vectors.ts';
import { clientError, neverThrows, ofBytes, ofText, type Targets } from '../target.ts';

const structure = (members: Record<string, Shape>): StructureShape => ({
  type: 'structure',
  members,
  required: [],
});
const S = { type: 'string' } as const;
const members = {
  S,
  B: { type: 'blob' },
  I: { type: 'integer' },
  F: { type: 'boolean' },
  T: { type: 'timestamp' },
  List: { type: 'list', member: structure({ S }) },
} as const;
const shape = structure({ ...members, L: { type: 'long' }, Map: { type: 'map', key: S, value: S } });
const input = { S: 'text', I: 1, L: 2, F: true, List: [{ S: 'a' }], Map: { a: 'b' } };
const decodeJson = compileDecoder(shape);
const decodeQuery = compileForm(structure(members));
const decodeEc2 = compileForm(structure(members), 'ec2');
const findClient = clientOf(addressMatcher(['10.0.0.0/8']));

const FORM = 'S=a%20b&B=AAAA&I=1&F=true&T=2026-01-15T12:00:00Z';
const ALGORITHM = 'AWS4-HMAC-SHA256';
const DATE = '20260115T120000Z';
const SIGNATURE = 'a'.repeat(64);
const CREDENTIAL = 'AKIAIOSFODNN7EXAMPLE/20260115/us-east-1/s3/aws4_request';
const { token } = readVectors<{ token: string }>('session-token');

export const requestTargets: Targets = {
  'X-Forwarded-For': ofText(
    (text) => findClient(new HttpHead('GET', '/', ['x-forwarded-for', text], '10.0.0.1')),
    neverThrows,
    '192.0.2.1, ::ffff:10.0.0.3, 10.0.0.2',
  ),
  'JSON body': ofBytes(
    (body) => decodeJson(parseBody(body)),
    clientError,
    JSON.stringify({ ...input, B: 'AAAA', T: 1 }),
  ),
  'CBOR body': ofBytes(
    compileBody(shape),
    clientError,
    encode({ ...input, B: Uint8Array.of(1) }),
    Buffer.from('a16154c11a69000000', 'hex'),
  ),
  'Query body': ofText((text) => decodeQuery(parseForm(text)), clientError, `${FORM}&List.member.1.S=a`),
  'EC2 body': ofText((text) => decodeEc2(parseForm(text)), clientError, `${FORM}&List.1.S=a`),
  'Authorization header': ofText(
    (text) => parseAuthorization(text, true),
    (error) => error instanceof ServiceError && error.code === 'IncompleteSignatureException',
    `${ALGORITHM} Credential=${CREDENTIAL}, SignedHeaders=host;x-amz-date, Signature=${SIGNATURE}`,
  ),
  'presigned URL': ofText(
    (query) => parsePresigned(new HttpHead('GET', `/?${query}`, [], ''), Date.UTC(2026, 0, 15, 12)),
    clientError,
    `X-Amz-Algorithm=${ALGORITHM}&X-Amz-Credential=${CREDENTIAL}&X-Amz-Date=${DATE}&X-Amz-Expires=60&X-Amz-SignedHeaders=host&X-Amz-Signature=${SIGNATURE}`,
  ),
  'signed form': ofText(
    (text) => {
      const [algorithm = '', credential = '', date = '', signature = ''] = text.split('|');
      return parseSignedForm({ algorithm, credential, date, signature } as Parameters<
        typeof parseSignedForm
      >[0]);
    },
    clientError,
    [ALGORITHM, CREDENTIAL, DATE, SIGNATURE].join('|'),
  ),
  'session token': ofBytes(
    (claims) => decodeSession(`LKS1.${claims.toString('base64url')}`),
    neverThrows,
    Buffer.from(token.slice('LKS1.'.length), 'base64url'),
  ),
};
