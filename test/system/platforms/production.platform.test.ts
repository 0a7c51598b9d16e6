/**
 * Runs docs/deployment/multi-tenancy.md, and the checks of troubleshooting.md, from the package, on a
 * machine with systemd and separate disks. The tenant has a second machine. The tests run in their order.
 */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { landlockAbi } from '../../../src/base/processes/landlock.ts';
import { sectionBlocks, shellBlocks } from '../../support/documents.ts';
import { createNetwork, requireMachines } from '../../support/machines.ts';
import { ADD_HOST, createStore } from '../../support/on-premises-guide.ts';
import { logIn } from './hosts.ts';

await requireMachines();
const network = await createNetwork(['age', 'awscli', 'openssh-client', 'openssl']);
after(() => network[Symbol.asyncDispose]());
const [server, tenant] = await Promise.all([network.startMachine('keys'), network.startMachine('shop')]);
await Promise.all([server.install(), tenant.install()]);
await server.mount(network.createDisk(), '/mnt/backups');
await server.mount(network.createDisk(64), '/mnt/seal');
await server.mount(network.createDisk(64), '/media/safe');
// The machines share the clock of the host, which may not be synchronised, and a test must not set it.
await server.run('cd /usr/local/bin; cat > timedatectl; chmod +x timedatectl', {
  input: '#!/bin/sh\necho yes\n',
});

const [setUp = '', sign = '', finish = '', newKey = '', create = '', joinServer = ''] = shellBlocks(
  'docs/deployment/multi-tenancy.md',
).map((block) =>
  block
    .replace('lockholm init', '$& --legal-orders yes --hsm-allow-list 10.0.0.0/8')
    .replaceAll(' --key ', ' --yes --key '),
);
const accept =
  shellBlocks('docs/operations/troubleshooting.md').find((block) => block.includes('--accept')) ?? '';
const init = setUp.slice(0, setUp.indexOf('\nsystemctl'));

async function failure(code: number, script: string) {
  const run = await server.attempt(script);
  assert.equal(run.code, code, run.stdout + run.stderr);
  return run;
}

async function problems(): Promise<readonly string[]> {
  const { Findings } = JSON.parse((await failure(1, 'lockholm doctor --json')).stdout);
  return Findings.flatMap(({ Check, Level }: Record<string, string>) => (Level === 'problem' ? Check : []));
}

test('five commands and three signatures give a server on which doctor is clean', async () => {
  assert.equal((setUp + finish).match(/^\w/gm)?.length, 5);
  await server.run(`for name in ana ben cho; do ssh-keygen -q -t ed25519 -N '' -f $name; done`);
  const output = await server.run(setUp);
  assert.match(output, /Keep one thing: the recovery folder, \S+safe\/lockholm\./);
  assert.deepEqual(await problems(), ['drill', 'custodians']);
  await server.run(sign);
  const checked = await server.run(finish);
  assert.match(checked, /The drill passed.*\nNo problems\./s);
  if (landlockAbi() > 0) assert.match(checked, /^Passed: .*\bsandbox\b/m);
});

test('the root access key works at the public address, and the facts were in force from the start', async () => {
  const { stdout } = await failure(
    3,
    `AWS_SHARED_CREDENTIALS_FILE=/media/safe/lockholm/credentials lockholm key create first > created
    lockholm custody ask 'US government' first`,
  );
  assert.match(stdout, /^Yes, permanently\. The US government can order Acme Hosting/);
});

test('a repetition changes nothing, and other answers are refused', async () => {
  assert.match(await server.run(init), /nothing was changed/);
  const inFrance = init.replace(/--jurisdiction \S+/, '--jurisdiction FR');
  const { stderr } = await failure(2, `${inFrance} --legal-orders no`);
  assert.match(stderr, /other answers for: facts, custodians/);
});

test('the timer starts with the server, and its checks pass as the user of the service', async () => {
  await server.run(`
    systemctl is-active lockholm-check.timer
    lockholm audit checkpoint
    systemctl start lockholm-check || { journalctl --unit lockholm-check >&2; false; }`);
});

test('a finding can be accepted, and stays until the running server has the corrected setting', async () => {
  assert.match(await server.run(accept), /"Clean": true.*"Level": "accepted"/s);
  await server.run('lockholm admin set anonymous-requests=0');
  assert.deepEqual(await problems(), ['anonymous']);
});

test('a weekly check that fails is a problem, until it passes', async () => {
  await failure(1, 'systemctl start lockholm-check');
  assert.deepEqual(await problems(), ['timer', 'anonymous']);
  await server.run('lockholm admin reload; systemctl start lockholm-check; lockholm doctor');
});

test('in fifteen more, a tenant has a key in its own HSMs, an order is carried out, and the log is verified', async () => {
  let commands = 0;
  const counted = (script: string): string => {
    commands += script.match(/\blockholm /g)?.length ?? 0;
    return script;
  };
  const [terms = '', order = '', unpack = ''] = sectionBlocks(
    'docs/audit/multi-party-approval.md',
    'Legal orders',
  );
  const [open, approve, review] = order.replaceAll(' --key ', ' --yes --key ').split('\n');

  const recipient = await tenant.run(counted(`${newKey}\nprintf %s "$recipient"`));
  const { stderr } = await server.attempt(counted(`recipient=${recipient}\n${create}`));
  const code = /The code is ([0-9a-f-]+)/.exec(stderr)?.[1] ?? assert.fail(stderr);
  // The tenant gets nothing from the operator but this file.
  await server.copyTo(tenant, 'shop.join');
  await tenant.run(counted(`code=${code}\n${joinServer}`));
  await tenant.run(counted(ADD_HOST), await logIn(tenant, 'root'));
  await tenant.run(
    counted(`${createStore('secrets')}
    lockholm machine list --profile shop
    export AWS_PROFILE=shop
    echo 'attack at dawn' > letter
    aws s3 mb s3://mail
    aws s3 cp letter s3://mail/2026/open
    aws s3 cp letter s3://mail/2026/closed --sse aws:kms --sse-kms-key-id alias/papers`),
  );
  const archive = await server.run(
    counted(`echo warrant > warrant.pdf
    ${terms.replace('000000000000', 'shop')}
    action=$(${open} --json | sed -n 's/.*"ActionId": "\\([^"]*\\)".*/\\1/p')
    ${approve} >&2
    ${review} >&2
    ${unpack}
    age --decrypt -i court.key order-*.tar.age | tar -xO`),
  );
  assert.equal(archive.match(/attack at dawn/g)?.length, 1);
  assert.match(archive, /refused/);
  await tenant.run(counted('lockholm audit verify --profile shop'));
  assert.ok(commands <= 15, `${commands} commands`);
});

test('doctor works while the server is down, and with the recovery disk in the safe', async () => {
  await server.run('systemctl stop lockholm; mv /media/safe/lockholm/* /var/lib/lockholm/data/');
  assert.deepEqual(await problems(), ['server', 'seal', 'credentials']);
});
