/**
 * The set-up of docs/deployment/postgresql-failover.md on one machine: two nodes, Patroni and HAProxy, all
 * with TLS.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setDefaultCACertificates } from 'node:tls';
import { createSealFile } from '../../../../src/keys/seal/file/file.ts';
import { findLeader } from '../../../../tools/cluster/checker.ts';
import { Client } from '../../../../tools/cluster/client.ts';
import { bucketFlags, startLockholmStore } from '../../../support/buckets.ts';
import { lockholm } from '../../../support/command-line.ts';
import { startFaultyProxy } from '../../../support/faulty-proxy.ts';
import { reservePorts } from '../../../support/free-address.ts';
import { startHaproxy } from '../../../support/haproxy.ts';
import { createRootKey, STORE_SIZE } from '../../../support/nodes.ts';
import { waitFor, waitForSuccess } from '../../../support/polling.ts';
import { SiteServer } from '../../../tools/cluster/site.ts';
import { startPatroni } from './patroni.ts';

export type Site = Awaited<ReturnType<typeof startSite>>;

/** The default of the AWS SDK for JavaScript. */
const ATTEMPTS = 3;

/** Returns a file with a key and its certificate, which this process then trusts. */
function createCertificate(folder: string): string {
  const file = join(folder, 'tls.pem');
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${file} -out ${file}`;
  const names = '-subj /CN=site -addext subjectAltName=DNS:keys.example.com,DNS:localhost,IP:127.0.0.1';
  execFileSync('openssl', `${request} ${names}`.split(' '), { stdio: 'pipe' });
  setDefaultCACertificates([readFileSync(file, 'utf8')]);
  return file;
}

export async function startSite(started: AsyncDisposableStack) {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-patroni-'));
  started.defer(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  chmodSync(folder, 0o711);
  const certificate = createCertificate(folder);
  const store = started.adopt(await startLockholmStore(), (open) => open.stop());
  const patroni = await startPatroni(started, folder, certificate);
  const backupProxy = started.adopt(await startFaultyProxy(store.endpoint), (open) => open.stop());
  backupProxy.choose = () => undefined;
  const backup = { ...store.newPrefix(), endpoint: backupProxy.endpoint };
  const [objects, seal] = [store.newPrefix(), join(folder, 'seal')];
  createSealFile(seal);
  const created = await lockholm(['backup', 'init', backup.url, ...bucketFlags('backup', backup)]);
  assert.equal(created.code, 0, created.stderr);

  const port = await reservePorts();
  const url = patroni.urlAt(port + 1);
  const args = [
    ...['--store', url, STORE_SIZE, '--seal', seal, '--trusted-proxies', '127.0.0.1'],
    ...['--tls-cert', certificate, '--tls-key', certificate],
    ...['--objects', objects.url, ...bucketFlags('objects', objects)],
    ...['--backup', backup.url, ...bucketFlags('backup', backup)],
  ];
  const nodes = [0, 1].map((i) => new SiteServer(join(folder, `node-${i}`), port + 2 + i, args));
  const haproxy = started.use(startHaproxy({ folder, port, nodes, databases: patroni.members, certificate }));
  started.defer(async () => void (await Promise.all(nodes.map((node) => node.stop()))));
  await Promise.all(nodes.map((node) => node.start()));
  const data = nodes[0]?.data ?? '';
  const credentials = await createRootKey(data);
  const clientAt = (at: number) => new Client(`https://127.0.0.1:${at}`, credentials, ATTEMPTS);
  const client = clientAt(port);
  await waitForSuccess('HAProxy serves', () => client.kms.listKeys({}));
  return {
    ...patroni,
    url: url.replace('127.0.0.1', 'localhost'),
    nodes,
    haproxy,
    backupProxy,
    /** It calls through HAProxy. */
    client,
    /** One for each node. */
    nodeClients: nodes.map((node) => clientAt(node.port)),
    async leader(): Promise<SiteServer> {
      const found = await waitFor('a node leads', () => findLeader(nodes.map((node) => node.data)));
      return nodes.find((node) => node.data === found) ?? assert.fail();
    },
  };
}
