import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HttpHead } from '../../../../src/base/net/http-head.ts';
import { parseAs } from '../../../../src/base/text/schema.ts';
import { signInDiscovery } from '../../../../src/server/api-process/sign-in/discovery.ts';
import { DISCOVERY_PATH, discoverySchema } from '../../../../src/server/api-process/sign-in/documents.ts';
import { NO_SIGN_IN } from '../../../support/no-sign-in.ts';

test("the document follows the settings, and its path is never left to a bucket's owner", async () => {
  let settings = NO_SIGN_IN;
  const page = signInDiscovery({
    settings: () => settings,
    region: 'us-east-1',
    readKeys: async () => ({ ca: undefined, logKey: 'log+key' }),
  });
  const get = (target: string) => page(new HttpHead('GET', target, ['Host', 'bait.keys.example.com'], '::1'));
  assert.equal((await get(`${DISCOVERY_PATH}?versionId=1`))?.status, 404);
  assert.equal(get('/.well-known/other'), undefined);
  settings = { ...NO_SIGN_IN, signIn: 'https://id.example.com', signInClient: 'lockholm' };
  assert.deepEqual(parseAs(discoverySchema, JSON.parse(String((await get(DISCOVERY_PATH))?.body))), {
    version: 1,
    issuer: 'https://id.example.com',
    clientId: 'lockholm',
    nameClaim: 'email',
    account: '000000000000',
    region: 'us-east-1',
    logKey: 'log+key',
  });
});
