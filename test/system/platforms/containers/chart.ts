/**
 * A cluster for the Helm chart, with PostgreSQL, TLS and a bucket, and the folder of a reader of
 * docs/deployment/kubernetes.md. Importing this file starts all that, in namespaces of the test's own.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { KMSClient } from '@aws-sdk/client-kms';
import { GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { parse, stringify } from 'yaml';
import { read, root } from '../../../architecture/source.ts';
import { lockholmFunction, shellBlocks } from '../../../support/documents.ts';
import { lockholmMain } from '../../../support/environment.ts';
import { NEXT_VERSION } from '../../../support/next-version.ts';
import { POSTGRES_PASSWORD, sql, startPostgres } from '../../../support/postgres.ts';
import { requireNamespaces } from '../../../support/programs.ts';
import { clientSettings, decrypt, encryptUnderNewKey } from './clients.ts';
import { builtImages, nextImage, PUSHED_IMAGE } from './images.ts';
import { startKubernetes } from './kubernetes.ts';
import { enterNamespaces, MACHINE_ADDRESS } from './namespaces.ts';
import { shell, startDaemon } from './shell.ts';

await requireNamespaces(
  'iptables',
  'cni-plugins',
  'podman',
  'mmdebstrap',
  'micromamba',
  'containerd',
  'etcd',
  'kube-apiserver',
  'kubectl',
  'helm',
  'coredns',
  'openssl',
  'postgres',
  'softhsm2-util',
);
const images = await builtImages();
const next = await nextImage(images.lockholm);
await enterNamespaces();

export const GUIDE = 'docs/deployment/kubernetes.md';
export const [INSTALL = '', UPGRADE = '', RENEW = '', SIGN_IN = ''] = shellBlocks(GUIDE);
export const HELM_INSTALL = /^helm install .*/m.exec(INSTALL)?.[0] ?? '';
/** Kubernetes would try to pull an image with the tag `latest`. */
export const NEXT_IMAGE = `localhost/next:${NEXT_VERSION}`;
export const PODS = ['lockholm-0', 'lockholm-1'];
export const folder = mkdtempSync(join(tmpdir(), 'reader-'));
export const run = (script: string) => shell(`${lockholmFunction}\n${script}`, folder);
export const inFolder = (name: string) => readFileSync(join(folder, name), 'utf8');
symlinkSync(join(root, 'packaging'), join(folder, 'packaging'));

const NEW_CERTIFICATE = 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes';
/** Writes NAME.crt and NAME.key, for every name under example.com. */
export const issueCertificate = (name: string) =>
  run(`${NEW_CERTIFICATE} -CA ca.pem -CAkey ca.key -subj /CN=${name} -keyout ${name}.key -out ${name}.crt \\
    -addext 'subjectAltName=DNS:*.example.com' -addext basicConstraints=CA:FALSE`);
await run(`${NEW_CERTIFICATE} -subj /CN=authority -keyout ca.key -out ca.pem`);
await Promise.all([issueCertificate('tls'), issueCertificate('backend')]);
const ca = inFolder('ca.pem');

await Promise.all([startKubernetes([images.lockholm, images.pause, next]), startDatabase(), startBucket()]);
await shell(`ctr --namespace k8s.io images tag localhost/lockholm:latest ${PUSHED_IMAGE} ${PUSHED_IMAGE}-next
  ctr --namespace k8s.io images tag localhost/next:latest ${NEXT_IMAGE}
  kubectl label namespace default pod-security.kubernetes.io/enforce=restricted`);

/** Serves db.example.com to pods, only with TLS. */
async function startDatabase(): Promise<void> {
  const postgres = await startPostgres();
  after(() => postgres.destroy());
  await sql(postgres.url, 'CREATE DATABASE lockholm');
  await postgres.stop();
  const rules = 'host all all 127.0.0.1/32 scram-sha-256\nhostssl all all all scram-sha-256\n';
  await postgres.start({
    listen_addresses: '*',
    hba_file: postgres.writeFile('rules', rules),
    ssl: 'on',
    ssl_cert_file: postgres.writeFile('tls.crt', inFolder('backend.crt')),
    ssl_key_file: postgres.writeFile('tls.key', inFolder('backend.key')),
  });
  await run(`iptables -t nat -A PREROUTING -p tcp --dport 5432 -j REDIRECT --to-port ${postgres.port}
    echo ${POSTGRES_PASSWORD} > password`);
}

/** Serves s3.example.com, from another Lockholm. */
async function startBucket(): Promise<void> {
  writeFileSync(join(folder, 'bucket.yaml'), 'buckets: [{name: lockholm}]');
  const files = { data: 'store', init: 'bucket.yaml', 'tls-cert': 'backend.crt', 'tls-key': 'backend.key' };
  const flags = Object.entries(files).map(([flag, name]) => `--${flag}=${join(folder, name)}`);
  startDaemon(process.execPath, [lockholmMain, 'serve', `--listen=${MACHINE_ADDRESS}:443`, ...flags]);
  await run('lockholm admin wait --data store --timeout 240; cp store/credentials .');
}

/**
 * Writes the guide's values, with its lines for a private authority, for two pods that fit on a small
 * machine.
 */
export function writeValues(changes: object = {}): void {
  const [values, more] = [...read(GUIDE).matchAll(/^```yaml\n([^`]*)```$/gm)].map(([, text]) =>
    parse(text ?? ''),
  );
  const merged = {
    ...values,
    database: { ...values.database, ...more.database },
    settings: { ...values.settings, ...more.settings },
    files: { 'ca.pem': ca },
    replicas: PODS.length,
    resources: { requests: { cpu: '100m' } },
  };
  writeFileSync(join(folder, 'values.yaml'), stringify({ ...merged, ...changes }));
}
writeValues();

let accessKey = '';

/** Runs a script that installs the chart, and keeps the access key that it prints. */
export async function install(script: string): Promise<void> {
  accessKey = await run(script);
}

export const addressOf = (name: string) =>
  run(
    name === 'service'
      ? 'kubectl get service lockholm --output jsonpath={.spec.clusterIP}'
      : `kubectl get pod ${name} --output jsonpath={.status.podIP}`,
  );
export const tls = { ca, servername: 'lockholm.example.com' };

/** Returns the settings of a client with the SDK's default retries, for a pod or for `service`. */
export const settingsFor = async (name: string) => ({
  ...clientSettings(`https://${await addressOf(name)}:4566`, accessKey),
  requestHandler: { httpsAgent: tls },
});

export async function clientsOf(name: string) {
  const settings = await settingsFor(name);
  return { kms: new KMSClient(settings), s3: new S3Client(settings) };
}
type Clients = Awaited<ReturnType<typeof clientsOf>>;

/** The ciphertext of each acknowledged write, by the text that is also the name and content of its object. */
const written = new Map<string, Uint8Array | undefined>();

export async function write({ kms, s3 }: Clients): Promise<void> {
  const text = crypto.randomUUID();
  const ciphertext = await encryptUnderNewKey(kms, text);
  await s3.send(new PutObjectCommand({ Bucket: 'orders', Key: text, Body: text }));
  written.set(text, ciphertext);
}

export async function assertEachPodReadsAll(): Promise<void> {
  for (const { kms, s3 } of await Promise.all(PODS.map(clientsOf)))
    for (const [text, ciphertext] of written) {
      assert.equal(await decrypt(kms, ciphertext), text);
      const { Body } = await s3.send(new GetObjectCommand({ Bucket: 'orders', Key: text }));
      assert.equal(await Body?.transformToString(), text);
    }
}

/** Writes through the Service before, during and after `event`. By default, no call may fail. */
export async function underWriter(event: () => Promise<unknown>, writeOnce = write): Promise<void> {
  const service = await clientsOf('service');
  let isOver = false;
  const writing = async () => {
    for (; !isOver; await sleep(200)) await writeOnce(service);
    await writeOnce(service);
  };
  await Promise.all([
    writing(),
    event().finally(() => {
      isOver = true;
    }),
  ]);
}

export const podsField = (path: string) => run(`kubectl get pods --output 'jsonpath={.items[*].${path}}'`);
