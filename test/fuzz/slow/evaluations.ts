/**
 * Targets that also use what they parse, such as a policy that decides a request. The cost often depends on
 * two things that one tenant controls, so such an input has a line for each.
 */
import { generateKeyPairSync, getDiffieHellman } from 'node:crypto';
import { canonicalContext } from '../../../src/base/aws/encryption-context.ts';
import { parsePublicKey, parseX509 } from '../../../src/base/crypto/untrusted.ts';
import { assertDefined } from '../../../src/base/ids.ts';
import { HttpHead } from '../../../src/base/net/http-head.ts';
import { StepBudget } from '../../../src/base/scheduling/step-budget.ts';
import { compileFilters, tagFilters } from '../../../src/ebs/operations/shared/paging.ts';
import { parsePrivateKey } from '../../../src/keys/algorithms/pkcs8.ts';
import { actionOf, parseForm } from '../../../src/platform/api/aws-query/form.ts';
import { parseLongXml, parseXml } from '../../../src/platform/api/rest-xml/xml.ts';
import { anonymousCallers } from '../../../src/platform/auth/caller-sets.ts';
import { parseAuthorization } from '../../../src/platform/auth/sigv4/authorization.ts';
import { canonicalRequest } from '../../../src/platform/auth/sigv4/canonical.ts';
import type { ServiceCall } from '../../../src/platform/service/operation.ts';
import { bounds } from '../../../src/policy/bounds.ts';
import { callerByArn } from '../../../src/policy/caller.ts';
import { compilePolicy } from '../../../src/policy/compile.ts';
import { decide } from '../../../src/policy/decide.ts';
import { parsePolicy } from '../../../src/policy/document.ts';
import { recordedRefusal } from '../../../src/policy/explain.ts';
import { normalisePolicy } from '../../../src/policy/normalise.ts';
import { limitsToCustomers } from '../../../src/policy/open-trust.ts';
import { isPublicStatement } from '../../../src/policy/public.ts';
import { findRule, parseCors } from '../../../src/s3/model/buckets/cors.ts';
import { notModified } from '../../../src/s3/model/conditions.ts';
import { parseLifecycle } from '../../../src/s3/model/lifecycle/lifecycle.ts';
import { parseRequestTarget } from '../../../src/s3/operations/shared/request.ts';
import { certificateOf, dsaKey } from '../../support/hostile-keys.ts';
import { clientError, errorNamed, neverThrows, ofBytes, ofText, type Targets } from '../target.ts';
import { s3Targets } from '../targets/s3.ts';

const ofLines = (parse: (lines: string[]) => unknown, ...seeds: readonly (readonly string[])[]) =>
  ofText(
    (text) => parse(text.split('\n')),
    (error) => clientError(error) || errorNamed('PolicyError')(error),
    ...seeds.map((lines) => lines.join('\n')),
  );

const USER = 'arn:aws:iam::111122223333:user/a';
const { principal } = assertDefined(callerByArn(USER), 'caller');
const subject = { resourceAccount: principal.account, policyIsRequired: false };
const MAX_POLICY = 32_768;

const policy = (more: object): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal: '*', Action: '*', Resource: '*', ...more }],
  });
const condition = (operator: string, value: string, key = 'a:a'): string =>
  policy({ Condition: { [operator]: { [key]: [value] } } });

/** The lines are a policy, and the values of every condition key. The first value also names the object. */
function evaluate([text = '', list = '']: string[]) {
  if (text.length > MAX_POLICY) return undefined;
  const values = list.split(',');
  const policies = { resource: compilePolicy(parsePolicy(text, 'resource'), '') };
  const request = {
    principal,
    action: 'kms:generatedatakeypairwithoutplaintext',
    resource: `arn:aws:s3:::b/${values[0]?.slice(0, 1024)}`,
    context: { get: () => values },
    budget: new StepBudget(),
  };
  const decision = decide(request, subject, policies);
  return decision.outcome === 'allowed' || recordedRefusal(decision, request, policies, false);
}

/** Does what Block Public Access, the check of trust policies and `policy who-can` do with a policy. */
function analyse([text = '']: string[]) {
  const document = parsePolicy(text, 'resource');
  const requests = { action: 's3:getobject', resource: 'arn:aws:s3:::b/a', callers: anonymousCallers };
  return [
    normalisePolicy(JSON.parse(text)),
    document.statements.map((each) => [isPublicStatement(each), limitsToCustomers(each)]),
    bounds(requests, subject, { resource: compilePolicy(document, '') }),
  ];
}

function readHead([url = '', ...lines]: string[]) {
  const headers = lines.flatMap((line) => [line.split(':', 1)[0] ?? '', line.slice(line.indexOf(':') + 1)]);
  return new HttpHead('GET', `/${url}`, headers, '');
}

function canonicalise(lines: string[], style: 'normalised' | 'encoded-once') {
  const head = readHead(lines);
  return canonicalRequest(head, parseAuthorization(head.get('authorization') ?? '', true).terms, style, '');
}
const SIGNED_HEAD = [
  'a/../b%20c?a=b&c=%41',
  'a:b  c',
  'authorization:AWS4-HMAC-SHA256 Credential=a/b/c/d/e,SignedHeaders=a;b,Signature=a',
];

/** The parsers refuse most of these kinds. OpenSSL would compute with their numbers, whatever their size. */
const keyPairs = [
  generateKeyPairSync('rsa', { modulusLength: 512 }),
  generateKeyPairSync('ec', { namedCurve: 'P-256', paramEncoding: 'explicit' }),
  generateKeyPairSync('dh', { prime: getDiffieHellman('modp5').getPrime() }),
];
const publicKeys = keyPairs.map(({ publicKey }) => publicKey.export({ format: 'der', type: 'spki' }));

export const evaluationTargets: Targets = {
  'evaluation of actions, resources and principals': ofLines(
    evaluate,
    [policy({ Action: ['kms:*a?b'] }), 'a'],
    [policy({ Resource: ['arn:aws:s3:*:*:b/*a?b'] }), 'a'],
    [policy({ Resource: [`arn:aws:s3:::b/*\${a}\${a, 'b'}`] }), 'a'],
    [policy({ Principal: { AWS: [`${USER}b`] } }), 'a'],
  ),
  'evaluation of string conditions': ofLines(
    evaluate,
    [condition('ForAnyValue:StringLike', '*a?b'), 'a'],
    [condition('StringLike', `*\${a}b`), 'a'],
    [condition('StringNotEquals', `\${a}b`), 'a'],
    [condition('StringEqualsIgnoreCase', `\${a}b`), 'a'],
    [condition('ForAllValues:StringNotEqualsIgnoreCase', 'b'), 'a'],
    [condition('ArnLike', `arn:*:*:*:*:*\${a}b`), USER],
  ),
  'evaluation of other conditions': ofLines(
    evaluate,
    [condition('NumericEquals', '1.5'), '2'],
    [condition('DateEquals', '2030-01-01T00:00:00Z'), '2031-01-01T00:00:00.1Z,2031'],
    [condition('IpAddress', '10.0.0.0/8'), '11.0.0.1,11.0.0.2'],
    [condition('IpAddress', '1::/64'), '::2,::3'],
    [condition('BinaryEquals', 'AAAA'), 'BBBB'],
    [condition('Bool', 'true'), 'false'],
  ),
  'analysis of a policy': ofLines(
    analyse,
    [condition('StringLike', 'repo:a/*', 'issuer.example:sub')],
    [condition('IpAddress', '11.0.0.0/16', 'aws:SourceIp')],
    [condition('ArnLike', USER, 'aws:SourceArn')],
    [policy({ Resource: [`arn:aws:s3:::b/*\${a}`] })],
  ),
  'evaluation of CORS rules': ofLines(
    ([xml = '', origin = '', names = '']) => [
      findRule(parseCors(parseXml(Buffer.from(xml), 'a')), {
        origin,
        method: 'GET',
        headers: names.split(','),
      }),
    ],
    [
      '<a><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>a*</AllowedOrigin>' +
        '<AllowedHeader>a*b</AllowedHeader><AllowedHeader>*</AllowedHeader></CORSRule></a>',
      'a',
      'a',
    ],
  ),
  'EC2 filters': ofLines(
    ([tag = '', ...filters]) =>
      compileFilters(
        tagFilters,
        { budget: new StepBudget() } as ServiceCall,
        filters.slice(0, 10_000).map((line) => ({ Name: 'tag-value', Values: line.split(',') })),
      )({ Tags: Array(50).fill({ Key: 'a', Value: tag.slice(0, 256) }) }),
    ['a', '*a', '*a?b'],
  ),
  'long lifecycle configuration': ofBytes(
    async (body) => parseLifecycle(await parseLongXml(body, 'a')),
    clientError,
    ...['lifecycle rules', 'lifecycle transitions'].flatMap(
      (name) => assertDefined(s3Targets[name], name).seeds,
    ),
  ),
  'canonical encryption context': ofLines(
    (names) => canonicalContext(Object.fromEntries(names.slice(0, 10_000).map((name) => [name, 'a']))),
    ['a', 'b'],
  ),
  'Query body without a signature': ofText(
    (form) => actionOf(form) && parseForm(form, 'unsigned'),
    clientError,
    'a.1.b=c%20d&Action=A',
  ),
  'head of a signed request': ofLines((lines) => canonicalise(lines, 'normalised'), SIGNED_HEAD),
  'head of a signed request to S3': ofLines((lines) => canonicalise(lines, 'encoded-once'), SIGNED_HEAD),
  'head of a conditional request': ofLines(
    (lines) => {
      const head = readHead(lines);
      return [parseRequestTarget(head), notModified(head, { etag: 'a', modified: 0 }, 0)];
    },
    ['b/a', 'host:b.s3.localhost', 'if-match:"b", "a"', 'if-none-match:W/"b"'],
    ['b/a', 'if-modified-since:Thu, 15 Jan 2026 12:00:00 GMT'],
  ),
  'private key of any kind': ofBytes(
    (der) => [parsePrivateKey(der)?.asymmetricKeyDetails],
    neverThrows,
    dsaKey(64),
    ...keyPairs.map(({ privateKey }) => privateKey.export({ format: 'der', type: 'pkcs8' })),
  ),
  'public key or certificate of any kind': ofBytes(
    (der) => [parsePublicKey(der)?.asymmetricKeyDetails, parseX509(der)?.subject],
    neverThrows,
    ...publicKeys.flatMap((key) => [key, certificateOf(key)]),
  ),
};
