import assert from 'node:assert/strict';
import { createHmac, hash } from 'node:crypto';
import { after, before, describe, test } from 'node:test';
import { ServiceError } from '../../../src/base/errors.ts';
import { HttpHead } from '../../../src/base/net/http-head.ts';
import { encodeBinding } from '../../../src/keys/engine/protocol/binding.ts';
import { accessKeyBinding } from '../../../src/platform/auth/access-keys.ts';
import { parseAuthorization } from '../../../src/platform/auth/sigv4/authorization.ts';
import { canonicalRequest, stringToSign } from '../../../src/platform/auth/sigv4/canonical.ts';
import { SigV4Verifier } from '../../../src/platform/auth/sigv4/verifier.ts';
import { headOf, signedHeaders, type ToSign } from './signing.ts';
import { accessKeyId, account, openWorld, secret, type World } from './world.ts';

const credentials = { accessKeyId, secretAccessKey: secret };
const bodyHash = hash('sha256', '{}', 'hex');
const MISMATCH =
  'The request signature we calculated does not match the signature you provided. ' +
  'Check your AWS Secret Access Key and signing method. Consult the service documentation for details.';
const UNKNOWN_TOKEN = 'The security token included in the request is invalid.';
const REPEATED = { Authorization: 'AWS4-HMAC-SHA256 Credential=a' };

describe('incorrectly signed requests', () => {
  let world: World;
  before(async () => {
    world = await openWorld();
    await world.putAccessKey('AKIAINACTIVE', 'Inactive');
    world.engine.secrets.set('AKIAINACTIVE', secret);
  });
  after(() => world.close());

  const authenticate = async (head: HttpHead, payloadHash = bodyHash) =>
    new SigV4Verifier(world).authenticate(head, 'kms', payloadHash);
  const sign = (request: Partial<ToSign> = {}, signer = credentials): Record<string, string> =>
    signedHeaders(signer, { time: world.clock.ms, ...request });
  const refused = async (head: HttpHead, code: string, message: string): Promise<void> =>
    assert.rejects(authenticate(head), (error) => {
      assert.ok(error instanceof ServiceError);
      assert.deepEqual([error.code, error.wireMessage?.split('\n\nThe Canonical')[0]], [code, message]);
      return true;
    });
  const withAuthorization = (edit: (text: string) => string): HttpHead => {
    const headers = sign();
    return headOf({ ...headers, Authorization: edit(headers.Authorization ?? '') });
  };

  test('a correctly signed request is accepted', async () => {
    const { caller, region } = await authenticate(headOf(sign()));
    assert.deepEqual(
      { ...caller, region },
      {
        type: 'Root',
        account: '111122223333',
        arn: 'arn:aws:iam::111122223333:root',
        principalId: '111122223333',
        operatorCredential: accessKeyId,
        accessKeyId,
        region: 'eu-central-1',
      },
    );
  });

  test('a missing Authorization header, another scheme and a presigned URL count as unsigned', async () => {
    const none = sign();
    delete none.Authorization;
    for (const head of [
      headOf(none),
      headOf({ ...none, Authorization: 'Basic YTpi' }),
      headOf(none, '/?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Signature=00'),
    ]) {
      await refused(head, 'MissingAuthenticationTokenException', 'Missing Authentication Token');
    }
  });

  test('a second authorization, in a header or in the query, is refused', async () => {
    const lines = [...Object.entries(sign()), ...Object.entries(REPEATED)].flat();
    const twice = new HttpHead('POST', '/', lines, '127.0.0.1');
    await refused(
      twice,
      'IncompleteSignatureException',
      'The request has more than one Authorization header.',
    );
    await refused(
      headOf(sign(), '/?X-Amz-Algorithm=AWS4-HMAC-SHA256'),
      'InvalidSignatureException',
      "Found both 'X-Amz-Algorithm' as a query-string param and 'Authorization' as HTTP header.",
    );
  });

  test('another algorithm is refused', () =>
    refused(
      withAuthorization((text) => text.replace('AWS4-HMAC-SHA256', 'AWS4-HMAC-SHA512')),
      'IncompleteSignatureException',
      "Unsupported AWS 'algorithm': 'AWS4-HMAC-SHA512'.",
    ));

  test('a field without equals sign, and missing fields, are refused', async () => {
    const malformed = 'AWS4-HMAC-SHA256 Credential, SignedHeaders=host, Signature=00';
    await refused(
      withAuthorization(() => malformed),
      'IncompleteSignatureException',
      "'Credential' not a valid key=value pair (missing equal-sign) in Authorization header " +
        `(hashed with SHA-256 and encoded with Base64): '${hash('sha256', malformed, 'base64')}'.`,
    );
    const header = 'AWS4-HMAC-SHA256 Foo=Bar';
    await refused(
      headOf({ host: 'localhost', Authorization: header }),
      'IncompleteSignatureException',
      "Authorization header requires 'Credential' parameter. Authorization header requires 'Signature' parameter. " +
        "Authorization header requires 'SignedHeaders' parameter. Authorization header requires existence of " +
        "either a 'X-Amz-Date' or a 'Date' header. (Hashed with SHA-256 and encoded with Base64) Authorization=" +
        hash('sha256', header, 'base64'),
    );
  });

  test('a credential without five parts is refused', () =>
    refused(
      withAuthorization((text) => text.replace('/aws4_request', '')),
      'IncompleteSignatureException',
      'Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term, ' +
        `got '${accessKeyId}/20261124/eu-central-1/kms'`,
    ));

  test('wrong Region, service, terminator and date in the scope are reported together', () =>
    refused(
      withAuthorization((text) =>
        text.replace('20261124/eu-central-1/kms/aws4_request', '20261123/Nowhere/s3/aws5_request'),
      ),
      'InvalidSignatureException',
      "Credential should be scoped to a valid region, not 'Nowhere'. " +
        "Credential should be scoped to correct service: 'kms'. " +
        "Credential should be scoped with a valid terminator: 'aws4_request', not 'aws5_request'. " +
        'Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP: ' +
        "'20261123' != '20261124', from '20261124T120000Z'.",
    ));

  test('a Region name that is too long is refused', () => {
    const name = `eu-${'a'.repeat(40)}-1`;
    return refused(
      withAuthorization((text) => text.replace('eu-central-1', name)),
      'InvalidSignatureException',
      `Credential should be scoped to a valid region, not '${name}'.`,
    );
  });

  test('a Region that is not served is refused', async () => {
    const verifier = new SigV4Verifier({ ...world, regions: new Set(['us-east-1']) });
    assert.throws(() => verifier.authenticate(headOf(sign()), 'kms', bodyHash), {
      code: 'InvalidSignatureException',
      wireMessage: "Credential should be scoped to a valid region, not 'eu-central-1'.",
    });
  });

  test('an invalid date is refused', () =>
    refused(
      headOf({ ...sign(), 'X-Amz-Date': '2026-11-24T12:00:00Z' }),
      'IncompleteSignatureException',
      "Date must be in ISO-8601 'basic format'. Got '2026-11-24T12:00:00Z'. " +
        'See http://en.wikipedia.org/wiki/ISO_8601',
    ));

  test('a Date header stands in for X-Amz-Date', async () => {
    // botocore writes the zone as -0000.
    for (const zone of ['GMT', '-0000', '+0000']) {
      const headers = {
        host: 'localhost',
        date: new Date(world.clock.ms).toUTCString().replace('GMT', zone),
      };
      const { terms } = parseAuthorization(`${fieldsFor('date;host')}, Signature=0`, true);
      await authenticate(
        await signedByHand(
          headers,
          'date;host',
          canonicalRequest(headOf(headers), terms, 'normalised', bodyHash),
        ),
      );
    }
  });

  const fieldsFor = (names: string): string =>
    `AWS4-HMAC-SHA256 Credential=${accessKeyId}/20261124/eu-central-1/kms/aws4_request, SignedHeaders=${names}`;
  /** A request whose signature is over this canonical request. */
  const signedByHand = async (headers: Record<string, string>, names: string, canonical: string) => {
    const text = stringToSign('20261124T120000Z', '20261124/eu-central-1/kms/aws4_request', canonical);
    const binding = encodeBinding(accessKeyBinding(accessKeyId, { account }));
    const scope = { date: '20261124', region: 'eu-central-1', service: 'kms' };
    const { key } = await world.engine.call('signingKey', { binding, token: Buffer.of(), ...scope });
    const signature = createHmac('sha256', key).update(text).digest('hex');
    return headOf({ ...headers, Authorization: `${fieldsFor(names)}, Signature=${signature}` });
  };

  test('a signed declaration of a hash that the body does not have is refused', async () => {
    const headers = {
      host: 'localhost',
      'x-amz-content-sha256': 'UNSIGNED-PAYLOAD',
      'x-amz-date': '20261124T120000Z',
    };
    const names = Object.keys(headers).join(';');
    const { terms } = parseAuthorization(`${fieldsFor(names)}, Signature=0`, true);
    const canonical = canonicalRequest(headOf(headers), terms, 'normalised', bodyHash);
    await refused(await signedByHand(headers, names, canonical), 'InvalidSignatureException', MISMATCH);
  });

  test('an empty field is skipped, and an empty path counts as a slash', async () => {
    await authenticate(withAuthorization((text) => text.replace(',', ', ,')));
    await authenticate(headOf(sign(), ''));
  });

  test('the signing key is passed on only for a body in signed chunks', async () => {
    const streaming = 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD';
    const head = headOf(sign({ headers: { 'X-Amz-Content-Sha256': streaming } }));
    assert.ok((await authenticate(head, streaming)).chunkSeed);
    assert.equal((await authenticate(headOf(sign()))).chunkSeed, undefined);
  });

  test('white space in values is accepted as the SDKs sign it', async () => {
    const voila = Buffer.from('voilà').toString('latin1');
    for (const [sent, signed] of [
      [voila, voila],
      ['\u00a0a\u00a0', '\u00a0a\u00a0'],
      [' a  b ', 'a b'],
      // The SDKs for JavaScript, Java and Python, then the one for Go.
      ['a\t \tb', 'a b'],
      ['a\tb  c', 'a\tb c'],
    ] as const) {
      const headers = { host: 'localhost', 'x-amz-date': '20261124T120000Z', 'x-amz-meta-a': sent };
      const names = 'host;x-amz-date;x-amz-meta-a';
      const canonical = (value: string): string =>
        `POST\n/\n\nhost:localhost\nx-amz-date:20261124T120000Z\nx-amz-meta-a:${value}\n\n${names}\n${bodyHash}`;
      await authenticate(await signedByHand(headers, names, canonical(signed)));
      await refused(
        await signedByHand(headers, names, canonical(`${signed}.`)),
        'InvalidSignatureException',
        MISMATCH,
      );
    }
  });

  test('a clock skew of 15 minutes is accepted, and one second more is refused', async () => {
    const at = (offset: number) => headOf(sign({ time: world.clock.ms + offset }));
    await authenticate(at(-900_000));
    await authenticate(at(900_000));
    await refused(
      at(-901_000),
      'InvalidSignatureException',
      'Signature expired: 20261124T114459Z is now earlier than 20261124T114500Z (20261124T120000Z - 15 min.)',
    );
    await refused(
      at(901_000),
      'InvalidSignatureException',
      'Signature not yet current: 20261124T121501Z is still later than 20261124T121500Z ' +
        '(20261124T120000Z + 15 min.)',
    );
  });

  test('unsigned Host and x-amz-... headers are refused', async () => {
    const unsign = (name: string) => withAuthorization((text) => text.replace(new RegExp(`${name};?`), ''));
    const told = (name: string) => `'${name}' must be a 'SignedHeader' in the AWS Authorization.`;
    await refused(unsign('host'), 'InvalidSignatureException', told("Host' or ':authority"));
    for (const name of ['x-amz-target', 'x-amz-date']) {
      const headers = sign();
      const Authorization = (headers.Authorization ?? '').replace(`${name};`, '').replace(`;${name},`, ',');
      await refused(headOf({ ...headers, Authorization }), 'InvalidSignatureException', told(name));
    }
    await refused(
      headOf({ ...sign(), 'X-Amz-Added': 'a' }),
      'InvalidSignatureException',
      told('x-amz-added'),
    );
  });

  test('a path that is signed as it is sent is accepted only by a service that expects that', async () => {
    const path = '/bucket//a%20b/../c';
    const policies = new Map([['s3', { path: 'encoded-once' as const }]]);
    const verifier = new SigV4Verifier(world, policies);
    const head = headOf(sign({ service: 's3', path }), path);
    assert.equal((await verifier.authenticate(head, 's3', bodyHash)).caller.account, account);
    const standard = async () => new SigV4Verifier(world).authenticate(head, 's3', bodyHash);
    await assert.rejects(standard, { summary: MISMATCH });
  });

  test('an unknown host, and two Host headers, are refused', async () => {
    const verifier = new SigV4Verifier({ ...world, hosts: new Set(['localhost']) });
    await verifier.authenticate(headOf(sign({ host: 'localhost:4566' })), 'kms', bodyHash);
    assert.throws(() => verifier.authenticate(headOf(sign({ host: 'elsewhere' })), 'kms', bodyHash), {
      wireMessage: MISMATCH,
    });
    const twice = new HttpHead('POST', '/', [...Object.entries(sign()).flat(), 'Host', 'b'], '');
    await refused(twice, 'InvalidSignatureException', MISMATCH);
  });

  test('an altered body, and unsigned payloads, are refused', async () => {
    const other = hash('sha256', '{ }', 'hex');
    await assert.rejects(authenticate(headOf(sign()), other), { summary: MISMATCH });
    for (const declared of [other, 'UNSIGNED-PAYLOAD', 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD']) {
      const head = headOf(sign({ headers: { 'X-Amz-Content-Sha256': declared } }));
      await refused(head, 'InvalidSignatureException', MISMATCH);
    }
    await authenticate(headOf(sign({ headers: { 'X-Amz-Content-Sha256': bodyHash } })));
  });

  test('an unknown or inactive access key, and an invalid session token, are refused', async () => {
    for (const id of ['AKIANOBODY', 'AKIAINACTIVE']) {
      const head = headOf(sign({}, { ...credentials, accessKeyId: id }));
      await refused(head, 'UnrecognizedClientException', UNKNOWN_TOKEN);
    }
    const withToken = headOf(sign({ headers: { 'X-Amz-Security-Token': 'token' } }));
    await refused(withToken, 'UnrecognizedClientException', UNKNOWN_TOKEN);
  });

  test('a wrong secret, and malformed signatures, are refused', async () => {
    await refused(
      headOf(sign({}, { ...credentials, secretAccessKey: 'wrong' })),
      'InvalidSignatureException',
      MISMATCH,
    );
    for (const edit of [
      (text: string) => text.toUpperCase(),
      (text: string) => text.slice(1),
      (text: string) => `${text}00`,
      () => 'x',
    ]) {
      await refused(
        withAuthorization((text) => text.replace(/[0-9a-f]{64}$/, edit)),
        'InvalidSignatureException',
        MISMATCH,
      );
    }
  });
});
