/**
 * The Helm chart on a kubelet, with PostgreSQL, TLS and a bucket, by the commands of
 * docs/deployment/kubernetes.md.
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { test } from 'node:test';
import { connect } from 'node:tls';
import { IAM } from '@aws-sdk/client-iam';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import { parse, parseAllDocuments } from 'yaml';
import { lockholmVersion } from '../../../src/base/files/version.ts';
import { read } from '../../architecture/source.ts';
import { policyOf } from '../../support/any-service.ts';
import { waitForSuccess } from '../../support/polling.ts';
import {
  addressOf,
  assertEachPodReadsAll,
  clientsOf,
  folder,
  GUIDE,
  HELM_INSTALL,
  INSTALL,
  inFolder,
  install,
  issueCertificate,
  PODS,
  podsField,
  RENEW,
  run,
  SIGN_IN,
  settingsFor,
  tls,
  UPGRADE,
  underWriter,
  write,
  writeValues,
} from './containers/chart.ts';
import { PUSHED_IMAGE } from './containers/images.ts';
import { attempt } from './containers/shell.ts';

async function assertRefused(flags: string, expected: RegExp): Promise<void> {
  const { code, stderr } = await attempt(
    `${HELM_INSTALL.replace('install lockholm', 'install other')} ${flags}`,
    folder,
  );
  assert.equal(code, 1, flags);
  assert.match(stderr, expected);
}

test('the chart passes the linter, has the version of the program, and renders without a cluster', async () => {
  await run('helm lint --strict packaging/helm/lockholm --values values.yaml');
  assert.equal(parse(read('packaging/helm/lockholm/Chart.yaml')).appVersion, lockholmVersion());
  await run('helm template lockholm packaging/helm/lockholm --values values.yaml');
});

test('admin-peers names a headless Service with the admin port of the pods', async () => {
  const rendered = await run('helm template keys packaging/helm/lockholm --values values.yaml');
  const { metadata, spec } = parseAllDocuments(rendered)
    .map((document) => document.toJS())
    .find((each) => each?.spec?.clusterIP === 'None');
  const peers = /LOCKHOLM_ADMIN_PEERS\s+value: "(.*)"/.exec(rendered)?.[1];
  assert.equal(peers, `${metadata.name}:${spec.ports[0].port}`);
});

test('s3-domain defaults to the host name of public-url', async () => {
  const domainWith = async (values: string) =>
    /LOCKHOLM_S3_DOMAIN\s+value: "(.*)"/.exec(
      await run(`helm template lockholm packaging/helm/lockholm --values values.yaml --set '${values}'`),
    )?.[1];
  const address = 'settings.public-url=https://keys.test:4566';
  assert.equal(await domainWith('settings.s3-domain={a.test,b.test}'), 'a.test,b.test');
  assert.equal(await domainWith(address), 'lockholm.example.com');
  assert.equal(await domainWith(`${address},settings.s3-domain=`), 'keys.test');
  assert.equal(await domainWith('settings.public-url=https://192.0.2.1,settings.s3-domain='), '');
});

test('the proxy and extra CAs reach the pods, and a password only through a Secret', async () => {
  const template = (flags: string) =>
    `helm template lockholm packaging/helm/lockholm --values values.yaml ${flags}`;
  const plain = await run(
    template("--set 'proxy.https=http://proxy.test:3128,proxy.bypass={.svc,10.0.0.0/8}'"),
  );
  assert.match(plain, /LOCKHOLM_HTTPS_PROXY\s+value: "http:\/\/proxy.test:3128"/);
  assert.match(plain, /LOCKHOLM_PROXY_BYPASS\s+value: ".svc,10.0.0.0\/8"/);
  const secret = await run(template('--set proxy.secret=proxy --set-file extraCaCertificates=ca.pem'));
  assert.match(secret, /LOCKHOLM_HTTPS_PROXY\s+valueFrom/);
  assert.match(secret, /"extra-ca-certificates.pem":"-----BEGIN.*name: SSL_CERT_FILE/s);
  await assertRefused('--set proxy.https=http://ana:password@proxy.test', /must have no password/);
});

test('an installation is refused before its Secrets exist, unless they are declared to come later', async () => {
  await assertRefused(
    '',
    /sealSecret needs the Secret lockholm-seal, which does not exist in the namespace default/,
  );
  await run(`${HELM_INSTALL} --dry-run=server --set checkSecrets=false`);
});

test('two pods become ready, and each reads what the other wrote', async () => {
  await install(INSTALL);
  const pods = await Promise.all(PODS.map(clientsOf));
  await pods[0]?.s3.send(new CreateBucketCommand({ Bucket: 'orders' }));
  for (const pod of pods) await write(pod);
  await assertEachPodReadsAll();
  assert.equal(await podsField('status.containerStatuses[0].restartCount'), '0 0');
});

test('`helm install` names a wrong value, or a missing Secret, key or file', async () => {
  for (const [value, expected] of [
    ['image=', /set image/],
    ['tls.secret=', /set tls.secret/],
    ['database.url=', /set database.url/],
    ['database.url=postgres://a:b@db/c', /must not contain the password/],
    ['database.size=', /set database.size/],
    ['database.size=100', /such as 100GiB/],
    ['replica=2', /replica is not a value of this chart/],
    ['database.secret=other', /database.secret is not a value of this chart/],
    ['settings.seal=/data/seal', /settings.seal is set by the chart/],
    ['settings.bakup=s3://a/b', /settings.bakup is not a setting/],
    ['settings.objects-endpoint=', /set settings.objects-endpoint/],
    ['settings.init=/etc/lockholm/init.yaml', /settings.init names \S+, but files has no init.yaml/],
    ['database.url=postgres://a@db/c?sslrootcert=/etc/lockholm/db.pem', /sslrootcert .* files has no db.pem/],
    [
      'settings.web-identity-keys[0].file=/etc/lockholm/cluster.json',
      /keys\[0\].file .* files has no cluster.json/,
    ],
    ['settings.backup-ca=/secrets/extra/backup/ca', /extraSecrets does not list backup/],
    [
      'settings.backup-ca=/secrets/extra/lockholm-objects/ca',
      /needs the key ca in the Secret lockholm-objects/,
    ],
    ['settings.machines[0].key=/run/lockholm/private/host', /needs the key host in the Secret lockholm-seal/],
    ['tls.secret=other', /tls.secret needs the Secret other/],
    ['sealSecret=lockholm-tls', /needs the key seal in the Secret lockholm-tls/],
    ['database.passwordKey=other', /needs the key other in the Secret lockholm-database/],
  ] as const)
    await assertRefused(`--set '${value}'`, expected);
});

test('the notes of an installation without a bucket say why S3 is refused', async () => {
  const notes = await run(`${UPGRADE.trim()} --dry-run=server --set settings.objects=null`);
  assert.match(notes, /S3 answers NotImplemented until settings.objects names a bucket/);
});

test('a deleted pod comes back, and no write through the Service fails or is lost', async () => {
  await underWriter(async () => {
    await run('kubectl delete pod lockholm-0');
    await waitForSuccess('the pod to be ready', () =>
      run('kubectl wait --for condition=Ready pod/lockholm-0'),
    );
  });
  await assertEachPodReadsAll();
});

test('`helm upgrade` replaces both pods, and no write through the Service fails or is lost', async () => {
  const image = `${PUSHED_IMAGE}-next`;
  writeValues({ image });
  await underWriter(() => run(UPGRADE));
  assert.equal(await podsField('spec.containers[0].image'), `${image} ${image}`);
  await assertEachPodReadsAll();
  assert.doesNotMatch(await run('kubectl exec lockholm-0 -- lockholm status --json'), /NodeLost/);
});

test('the pods use a renewed certificate without a restart', async () => {
  await issueCertificate('tls');
  const { serialNumber } = new X509Certificate(inFolder('tls.crt'));
  await run(RENEW);
  for (const host of await Promise.all(PODS.map(addressOf)))
    await waitForSuccess('the renewed certificate', async () => {
      const socket = connect({ ...tls, host, port: 4566 });
      await once(socket, 'secureConnect');
      const served = socket.getPeerX509Certificate();
      socket.destroy();
      assert.equal(served?.serialNumber, serialNumber);
    });
  assert.equal(await podsField('status.containerStatuses[0].restartCount'), '0 0');
  await assertEachPodReadsAll();
});

test("each pod accepts a service account's token once the cluster's keys are in the values", async () => {
  const values = parse(inFolder('values.yaml'));
  const added = parse(/^```yaml\n(settings:\n {2}web-identity-keys:[^`]*)/m.exec(read(GUIDE))?.[1] ?? '');
  writeValues({ ...values, settings: { ...values.settings, ...added.settings } });
  await run(SIGN_IN);
  const [{ issuer }] = added.settings['web-identity-keys'];
  const iam = new IAM(await settingsFor('service'));
  const provider = await iam.createOpenIDConnectProvider({ Url: issuer, ClientIDList: ['lockholm'] });
  const AssumeRolePolicyDocument = policyOf({
    Effect: 'Allow',
    Action: 'sts:AssumeRoleWithWebIdentity',
    Principal: { Federated: provider.OpenIDConnectProviderArn },
  });
  const { Role } = await iam.createRole({ RoleName: 'pods', AssumeRolePolicyDocument });
  const WebIdentityToken = await run('kubectl create token default --audience lockholm');
  const input = { RoleArn: Role?.Arn, RoleSessionName: 'pod', WebIdentityToken };
  for (const name of PODS)
    await waitForSuccess('the role to be assumed', async () =>
      new STS(await settingsFor(name)).assumeRoleWithWebIdentity(input),
    );
});
