/** An issuer can name any host for its keys, but the server connects only to listed ones. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { Server } from 'node:net';
import { after, test } from 'node:test';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { checkIssuer } from '../../../src/cli/setup/server/issuer-check.ts';
import { terminal } from '../../../src/cli/terminal/prompt.ts';
import { IssuerKeys } from '../../../src/iam/sts/requests/issuer-keys.ts';
import { testDependencies } from '../../../src/operator/dependencies.ts';
import { findStartWarnings } from '../../../src/server/supervisor/check.ts';
import { loadSettings } from '../../../src/settings/settings.ts';
import { newClusterKey } from '../../support/oidc-issuer.ts';
import { certificateFor } from '../../support/xks-proxy.ts';

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return Object(server.address()).port;
}

const certificate = certificateFor('localhost');
const defaults = getCACertificates();
setDefaultCACertificates([certificate.cert]);
after(() => setDefaultCACertificates(defaults));

const { jwk } = await newClusterKey('1');
let connections = 0;
const keyHost = createTlsServer(certificate, (_, reply) => reply.end(JSON.stringify({ keys: [jwk] })));
keyHost.on('connection', () => {
  connections += 1;
});
const keysUrl = `https://localhost:${await listen(keyHost)}/keys`;
const provider = createServer(({ url = '' }, reply) => {
  if (url.startsWith('/moved')) reply.writeHead(302, { location: keysUrl }).end();
  else reply.end(JSON.stringify({ issuer, jwks_uri: keysUrl }));
});
const issuer: string = `http://127.0.0.1:${await listen(provider)}`;

const settingsWith = (flags: Readonly<Record<string, string>>) =>
  loadSettings({ flags, env: {}, cwd: import.meta.dirname });

for (const [setting, flags] of [
  ['web-identity-issuers', { webIdentityIssuers: issuer }],
  ['sign-in', { signIn: issuer, signInClient: 'a' }],
] as const)
  test(`the keys of ${setting} are fetched from another host only while it is listed`, async () => {
    const keys = new IssuerKeys(Date);
    const load = async (settings: typeof unlisted, url = issuer) =>
      (await keys.fetch(settings, url))({ alg: 'ES256', kid: '1' }, { payload: '', signature: '' });
    const unlisted = settingsWith(flags);
    const before = connections;
    await assert.rejects(load(unlisted), /add its host to the setting issuer-key-hosts/);
    await assert.rejects(load(unlisted, `${issuer}/moved`), /status 302/);
    const [warning] = await findStartWarnings(unlisted);
    const [, issuerKeyHosts = ''] = /set issuer-key-hosts: \[(.*)\]/.exec(warning?.advice ?? '') ?? [];
    assert.equal(warning?.isInUse, true);
    assert.match((await testDependencies(unlisted))[0]?.Problem ?? '', /issuer-key-hosts: \[localhost\]/);
    if (setting === 'sign-in')
      await assert.rejects(checkIssuer(unlisted, terminal), /--issuer-key-hosts localhost/);
    assert.equal(connections, before);

    const listed = settingsWith({ ...flags, issuerKeyHosts });
    await load(listed);
    await checkIssuer(listed, terminal);
    assert.deepEqual(await findStartWarnings(listed), []);
    await assert.rejects(load(unlisted), /issuer-key-hosts/);
  });

test('serve --check does not pass if it cannot read an issuer or the database', async () => {
  const moved = { webIdentityIssuers: `${issuer}/moved` };
  const stopped = { store: 'postgres://a@127.0.0.1:1/a' };
  for (const flags of [moved, stopped]) {
    const [warning, ...others] = await findStartWarnings(settingsWith(flags));
    assert.match(warning?.advice ?? '', /were not checked/);
    assert.deepEqual([warning?.isInUse, others], [true, []]);
  }
});
