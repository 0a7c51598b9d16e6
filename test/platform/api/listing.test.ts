/**
 * A listing that is streamed in pages. The tests take the client's place, so they decide when a page is read.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { accessDenied } from '../../../src/base/errors.ts';
import { HttpHead } from '../../../src/base/net/http-head.ts';
import { AwsJson } from '../../../src/platform/api/aws-json.ts';
import type { BufferedRoute, Listing, Reply } from '../../../src/platform/api/protocol.ts';
import { ownerAuthorizer } from '../../../src/platform/auth/authorizer.ts';
import { SigV4Verifier } from '../../../src/platform/auth/sigv4/verifier.ts';
import { signedHeaders } from '../auth/signing.ts';
import { accessKeyId, secret } from '../auth/world.ts';
import { startServer } from './server.ts';

/** Reads two pages, and returns a function that reads another. */
async function openListing(t: TestContext, catchUp?: () => Promise<void>) {
  const { world, notes, pipeline, close } = await startServer({}, catchUp);
  t.after(close);
  const input = { Name: '1' };
  const body = JSON.stringify(input);
  const headers = signedHeaders(
    { accessKeyId, secretAccessKey: secret },
    { time: world.clock.ms, service: 'notes', body, headers: { 'X-Amz-Target': 'Notes.Fill' } },
  );
  const head = new HttpHead('POST', '/', Object.entries(headers).flat(), '127.0.0.1', undefined);
  const protocol = new AwsJson(new SigV4Verifier(world), new Map([['Notes', notes.service()]]));
  const listing = Promise.withResolvers<Listing>();
  const route: BufferedRoute = {
    ...(protocol.route(head) as BufferedRoute),
    encodeListing(page, opened) {
      listing.resolve(opened);
      return route.encode(page);
    },
  };
  const request = {
    head,
    protocol,
    route,
    requestId: 'a',
    payloadHash: hash('sha256', body),
    read: () => input,
  };
  const first = await new Promise<Reply>((answer) =>
    pipeline.serve({ request, authenticated: () => undefined, isWanted: () => true, answer }),
  );
  assert.equal(first.status, 200);
  const next = async () => (await listing.promise).nextPage(input);
  assert.deepEqual(await next(), { Text: 'x' });
  return { world, next };
}

test('a listing ends when its access key is deactivated, even on another node', async (t) => {
  let catchUp = (): Promise<void> => Promise.resolve();
  const { world, next } = await openListing(t, () => catchUp());
  catchUp = () => world.putAccessKey(accessKeyId, 'Inactive');
  await assert.rejects(next(), { code: 'UnrecognizedClientException' });
});

test('a listing ends when its caller is denied between two pages', async (t) => {
  const { next } = await openListing(t);
  t.mock.method(ownerAuthorizer, 'authorize', () => Promise.reject(accessDenied('an explicit deny')));
  await assert.rejects(next(), { code: 'AccessDeniedException' });
});

test('a listing outlasts its signature, but not its access key', async (t) => {
  const { world, next } = await openListing(t);
  world.clock.ms += 3_600_000;
  assert.deepEqual(await next(), { Text: 'x' });
  await world.putAccessKey(accessKeyId, 'Inactive');
  await assert.rejects(next(), { code: 'UnrecognizedClientException' });
});
