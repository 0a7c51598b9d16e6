/** The process that reaches a repository follows NODE_EXTRA_CA_CERTS, as the API process does. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { repositoryProcess } from '../../src/backup/repository/access.ts';
import { NO_PROXIES } from '../../src/base/net/proxy.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { waitFor } from '../support/polling.ts';
import { certificateFor } from '../support/xks-proxy.ts';

// Own process: it changes the environment.

test('a CA that is added to the file is trusted without a restart', { timeout: 60_000 }, async (t) => {
  const folder = await temporaryFolder(t);
  const extra = join(folder, 'extra.pem');
  const credentials = join(folder, 'credentials');
  writeFileSync(extra, certificateFor('other.test').cert);
  writeFileSync(credentials, '[default]\naws_access_key_id = a\naws_secret_access_key = b\n');
  const certificate = certificateFor('localhost');
  const store = createServer(certificate, (_request, reply) =>
    reply.writeHead(403).end('<Error><Code>AccessDenied</Code></Error>'),
  );
  await once(store.listen(0, 'localhost'), 'listening');
  const endpoint = `https://localhost:${(store.address() as AddressInfo).port}`;
  const settings = {
    url: 's3://bucket',
    endpoint,
    region: 'us-east-1',
    proxies: NO_PROXIES,
    ca: null,
    credentials,
  };
  process.env.NODE_EXTRA_CA_CERTS = extra;
  const child = repositoryProcess({
    path: settings.url,
    bucket: settings,
    key: { generation: 1, key: randomBytes(32).toString('base64') },
  });
  t.after(() => {
    child.kill();
    store.close().closeAllConnections();
  });

  const outcome = () => child.call('list', ['points']).then(String, String);
  const [first] = [outcome(), await once(store, 'tlsClientError')];
  writeFileSync(extra, certificate.cert);
  let seen = await first;
  await waitFor('the new CA to be trusted', async () => {
    if (seen.includes('self-signed')) seen = await outcome();
    return !seen.includes('self-signed');
  });
  assert.match(seen, /refused GET .*403/);
});
