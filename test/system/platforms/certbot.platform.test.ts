/**
 * Gets and renews a certificate with the certbot command of docs/deployment/tls-and-proxies.md. The CA is
 * Pebble, which validates the challenges at a Knot DNS server. The test needs no root, so it replaces /etc
 * with a temporary folder, and the group `lockholm` with its own group.
 */
// Subjects: src/operator/tls/
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { connect } from 'node:tls';
import { S3 } from '@aws-sdk/client-s3';
import { createFetch } from '../../../src/base/net/fetch.ts';
import { DIRECT } from '../../../src/base/net/outgoing.ts';
import { read } from '../../architecture/source.ts';
import { blockWith, runShell } from '../../support/documents.ts';
import { reservePorts } from '../../support/free-address.ts';
import { createProviderTls } from '../../support/login.ts';
import { waitFor, waitForSuccess } from '../../support/polling.ts';
import { sdkSettings, startProductionServer } from '../../support/production-server.ts';
import { requirePrograms } from '../../support/programs.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

await requirePrograms('bash', 'certbot', 'knotd', 'pebble');

const GUIDE = 'docs/deployment/tls-and-proxies.md';
const HOST = 'keys.test';
const port = await reservePorts();
const [dnsPort, acmePort, managementPort] = [port + 1, port + 2, port + 3];
const closing = new AsyncDisposableStack();
after(() => closing.disposeAsync());
const cwd = closing.adopt(await temporaryFolder(), ({ remove }) => remove()).path;
const pebbleTls = await createProviderTls(join(cwd, 'pebble-ca'));

const write = (file: string, content: string) => writeFileSync(join(cwd, file), content, { mode: 0o600 });

function startService(program: string, args: readonly string[], env = {}): void {
  const child = spawn(program, args, { cwd, env, stdio: ['ignore', 'ignore', 'inherit'] });
  const closed = once(child, 'close');
  closing.defer(async () => {
    child.kill();
    await closed;
  });
}

/** Serves the zone, and writes the file with which certbot may update it (RFC 2136). */
function startDns(): void {
  const secret = randomBytes(32).toString('base64');
  write(`${HOST}.zone`, '@ 60 SOA ns hostmaster 1 60 60 60 1\n@ 60 NS ns\nns 60 A 127.0.0.1\n');
  write(
    'knot.conf',
    `server:
  listen: 127.0.0.1@${dnsPort}
  rundir: ${cwd}
database:
  storage: ${cwd}
key:
  - id: certbot
    algorithm: hmac-sha256
    secret: ${secret}
acl:
  - id: certbot
    key: certbot
    action: [query, update]
zone:
  - domain: ${HOST}
    storage: ${cwd}
    acl: certbot
`,
  );
  const settings = { server: '127.0.0.1', port: dnsPort, name: 'certbot', secret, algorithm: 'HMAC-SHA256' };
  const lines = Object.entries(settings).map(([name, value]) => `dns_rfc2136_${name} = ${value}\n`);
  mkdirSync(join(cwd, 'etc/letsencrypt'), { recursive: true });
  write('etc/letsencrypt/dns.ini', lines.join(''));
  startService('/usr/sbin/knotd', ['--config', 'knot.conf']);
}

/** Resolves with the root certificate, which Pebble creates at each start. */
async function startPebble(): Promise<string> {
  write('pebble.pem', pebbleTls.cert + pebbleTls.key);
  const pebble = {
    listenAddress: `127.0.0.1:${acmePort}`,
    managementListenAddress: `127.0.0.1:${managementPort}`,
    certificate: 'pebble.pem',
    privateKey: 'pebble.pem',
  };
  write('pebble.json', JSON.stringify({ pebble }));
  // By default, Pebble delays validations and rejects nonces at random.
  const env = { PATH: process.env.PATH, PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '0' };
  startService('pebble', ['-config', 'pebble.json', '-dnsserver', `127.0.0.1:${dnsPort}`], env);
  const send = createFetch({ ...DIRECT, ca: readFileSync(pebbleTls.caFile, 'utf8') });
  return (await waitForSuccess('Pebble', () => send(`https://localhost:${managementPort}/roots/0`))).text();
}

const localize = (commands: string): string =>
  commands
    .replaceAll('keys.example.com', HOST)
    .replaceAll('/etc/', `${cwd}/etc/`)
    .replace('-g lockholm', `-g ${process.getgid?.()}`);

/** Runs a `certbot` command against Pebble, without questions or pauses. */
async function runCertbot(command: string): Promise<void> {
  const flags = [
    `--server https://localhost:${acmePort}/dir --config-dir etc/letsencrypt --work-dir work --logs-dir logs`,
    '--non-interactive --agree-tos --register-unsafely-without-email',
    '--dns-rfc2136-propagation-seconds 0 --no-random-sleep-on-renew',
  ];
  const env = { PATH: '/usr/bin:/bin', HOME: cwd, REQUESTS_CA_BUNDLE: pebbleTls.caFile };
  const { code, stdout, stderr } = await runShell(`${localize(command)} ${flags.join(' ')}`, { cwd, env });
  assert.equal(code, 0, stdout + stderr);
}

const inGuide = (pattern: RegExp): string => pattern.exec(read(GUIDE))?.[0] ?? assert.fail(`${pattern}`);
const installed = (file: string): string => join(cwd, 'etc/lockholm/tls', file);
const installedSerial = (): string =>
  new X509Certificate(readFileSync(installed('fullchain.pem'))).serialNumber;

startDns();
const ca = await startPebble();

async function servedSerial(): Promise<string | undefined> {
  const socket = connect({ host: '127.0.0.1', port, servername: HOST, ca });
  await once(socket, 'secureConnect');
  const serial = socket.getPeerX509Certificate()?.serialNumber;
  socket.destroy();
  return serial;
}

test("the server uses certbot's certificate, and loads a renewed one without a restart", async () => {
  const server = closing.adopt(
    await startProductionServer(`--public-url https://${HOST}:${port} --listen 127.0.0.1:${port}`),
    ({ stop }) => stop(),
  );
  await runCertbot(blockWith(GUIDE, 'certbot certonly').replace(/^useradd .*\n/, ''));
  assert.equal(statSync(installed('privkey.pem')).mode & 0o777, 0o640);
  const configured = await server.run(localize(inGuide(/admin set tls=off tls-cert=.*/)));
  assert.equal(configured.code, 0, configured.stderr);
  await server.restart();

  // The SDK puts the bucket in the host name, which needs the wildcard.
  const s3 = new S3(sdkSettings(`https://${HOST}:${port}`, ca, server.credentials));
  await s3.createBucket({ Bucket: 'records' });
  s3.destroy();

  const first = await servedSerial();
  await runCertbot(inGuide(/certbot renew --dry-run/));
  assert.equal(installedSerial(), first);

  await runCertbot('certbot renew --force-renewal');
  assert.notEqual(installedSerial(), first);
  await waitFor('the renewed certificate', async () => (await servedSerial()) === installedSerial());
});
