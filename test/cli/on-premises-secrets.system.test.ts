/**
 * The secrets of HSMs on a tenant's host stay off the server's machine. The server and the office each have a
 * network namespace. The tests run in their order.
 */

import assert from 'node:assert/strict';
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { metadata } from '../../src/base/aws/shapes/lockholm.ts';
import { canCreateMachines, createTwoMachines, type Machine } from '../custody-report/two-machines.ts';
import { lockholmMain } from '../support/environment.ts';
import { waitFor } from '../support/polling.ts';
import { printedCommand } from '../support/printed-commands.ts';
import { requirePrograms } from '../support/programs.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

// Subjects: src/cli/commands/key-store src/cli/commands/hsm src/cli/commands/init src/cli/commands/status
// Subjects: src/cli/commands/admin/set src/cli/hsm-client/ src/cli/enrollment/ src/cli/doctor/ src/cloudhsm/
await requirePrograms('python-clients', 'bash', 'curl', 'script', 'unshare');
const skip = !canCreateMachines && 'needs root and iproute2, for network namespaces';
const closing = new AsyncDisposableStack();
after(() => closing.disposeAsync());

let server: Machine;
let office: Machine;
let stopServer: () => Promise<void>;
let stopHost: () => Promise<void>;
let clusterId = '';
const INIT =
  'lockholm init --as tenant-hsm-host --profile shop --provider nobody --recovery-folder usb/lockholm';
const ON_OFFICE = /# on the HSM machine 10\.0\.0\.2\b/;

/** Returns the exit code, and both outputs. */
async function attempt(machine: Machine, script: string) {
  const { code, stdout } = await machine.attempt(`exec 2>&1\n${script}`);
  return { code, output: stdout };
}

async function expectExit(machine: Machine, expected: number, script: string): Promise<string> {
  const { code, output } = await attempt(machine, script);
  assert.equal(code, expected, `${script}\n${output}`);
  return output;
}

async function startHost(): Promise<void> {
  stopHost = await office.start('serve --config lockholm-hsms/lockholm.yaml', /keeps HSMs at/);
}

async function rebootOffice(): Promise<void> {
  await stopHost();
  await startHost();
}

const awaitLocked = () =>
  waitFor('locked HSMs', async () =>
    (await office.run('lockholm key-store list --profile shop')).includes('2 of 2 HSMs locked'),
  );

const material = async (key = 'alias/papers'): Promise<string> =>
  (await attempt(office, `lockholm custody ask provider ${key} --question material --profile shop`)).output;
const secretsTag = async (): Promise<string> =>
  (
    await office.run(
      `aws cloudhsmv2 list-tags --resource-id ${clusterId} --profile shop --output text | grep secrets-on | cut -f3`,
    )
  ).trim();

/**
 * Runs a command on a terminal of the office, to which the folder `usb` looks like a disk of its own. It types
 * `answers`, and takes that disk away while the command waits for that.
 */
function withDisk(command: string, answers: string): Promise<string> {
  const program = `${process.execPath} --import ${join(import.meta.dirname, '../support/separate-disks.ts')} ${lockholmMain}`;
  return expectExit(
    office,
    0,
    `printf '${answers}' | TEST_DISKS="$PWD/usb" script -qefc '${program} ${command}' typed.log &
    until grep -qs -e 'take it away' -e 'Script done' typed.log; do sleep 0.2; done
    mv usb away; wait $!; mv away usb; rm typed.log`,
  );
}

describe('a store in the office', { skip }, () => {
  before(async () => {
    const folder = await temporaryFolder();
    closing.defer(() => folder.remove());
    [server, office] = await createTwoMachines(closing, folder.path);
    writeFileSync(
      join(server.home, 'lockholm.yaml'),
      'listen: 10.0.0.1:4566\ntls: auto\nconsole-listen: off\nrecovery-folder: safe\nhsm-allow-list: [10.0.9.0/24]\n',
    );
    stopServer = await server.start('serve --config lockholm.yaml', /https:\/\/10.0.0.1:4566/);
    await server.run(`lockholm admin wait
      lockholm custody declare --self-hosted yes --jurisdiction DE --provider Acme --provider-jurisdiction US
      lockholm account create --name shop --out shop.join; lockholm login shop.join --trust-sender`);
    copyFileSync(join(server.home, 'shop.join'), join(office.home, 'shop.join'));
    await office.run(
      `lockholm login shop.join --trust-sender; lockholm custody declare --jurisdiction DE --profile shop`,
    );
  });

  test('init prints the command that allows its address, and that command keeps the other networks', async () => {
    await server.run(printedCommand(await expectExit(office, 1, INIT), 'admin set'));
    assert.match(
      readFileSync(join(server.home, 'lockholm.yaml'), 'utf8'),
      /hsm-allow-list: 10.0.9.0\/24,10.0.0.2$/m,
    );
    await expectExit(server, 2, 'lockholm admin set hsm-allow-list+=10.0.7.1 hsm-allow-list+=10.0.7.2');
    await office.run(INIT);
    await startHost();
  });

  test('the store is not created from the server', async () => {
    const output = await expectExit(
      server,
      2,
      'lockholm key-store create vault --hsms-on 10.0.0.2 --secrets here --profile shop',
    );
    assert.match(output, /Run the command on 10\.0\.0\.2\./);
    assert.ok(!readdirSync(server.home).includes('here'));
  });

  test('Enter keeps manual unlock, and the command records the disconnection of the disk', async () => {
    const output = await withDisk('key-store create vault --profile shop', '\\n\\n');
    assert.match(output, /anyone who steals the machine 10\.0\.0\.2/);
    assert.doesNotMatch(output, /tag-resource/);
    [clusterId = ''] = /cluster-\w+/.exec(output) ?? [];
    assert.equal(await secretsTag(), 'elsewhere');
    await office.run('lockholm key create papers --key-store vault --profile shop');
    assert.match(await material(), /material: No/);
    await office.run(`cp usb/lockholm/${clusterId}.txt ${server.home}/copy.txt`);
  });

  test('after a reboot, status, the key list and KMS name the office', async () => {
    await rebootOffice();
    await awaitLocked();
    const status = (await attempt(server, 'lockholm status')).output;
    const advice = status.split('\n').filter((line) => / (?:key-store|hsm) unlock /.test(line));
    assert.ok(
      advice.length >= 3 &&
        advice.every((line) => ON_OFFICE.test(line) || line.includes('on the HSM machine')),
      status,
    );
    assert.doesNotMatch(status, /--secrets/);
    assert.match(await office.run('lockholm key-store list --profile shop'), ON_OFFICE);
    const encrypt =
      'AWS_MAX_ATTEMPTS=1 aws kms encrypt --key-id alias/papers --plaintext AAAA --profile shop';
    await waitFor('the error', async () => ON_OFFICE.test((await attempt(office, encrypt)).output));
  });

  const commands = () => [
    ...['unlock', 'drill', 'restore'].map(
      (name) => `lockholm key-store ${name} vault --secrets copy.txt --profile shop`,
    ),
    // A user who is not the operator cannot use the server's socket.
    'lockholm key-store drill vault --secrets copy.txt --profile shop --data none',
    'lockholm key-store drill vault --secrets copy.txt --profile shop --data none --secrets-on elsewhere',
    'lockholm key-store unlock vault --secrets missing.txt --secrets-on elsewhere --profile shop',
    'lockholm hsm unlock --hsm 10.0.0.2:2221 --trust-anchor data/tls/ca.pem',
    `lockholm hsm user list --cluster-id ${clusterId} --trust-anchor data/tls/ca.pem --password-file copy.txt`,
    `lockholm hsm pkcs11 --cluster-id ${clusterId} --trust-anchor data/tls/ca.pem --stdio`,
    'lockholm hsm info --hsm 10.0.0.2:2221 --trust-anchor copy.txt',
  ];

  test('the server’s machine refuses the secrets, and the answer stays No', async () => {
    for (const command of commands())
      assert.match(await expectExit(server, 2, command), /Run the command on 10\.0\.0\.2\./, command);
    assert.match(await material(), /material: No/);
  });

  test('a machine that cannot reach the HSMs names their address, and does not call them locked', async () => {
    // The HSMs do not listen on the loopback address.
    const unlock = 'XDG_STATE_HOME=other lockholm key-store unlock vault --hsms-on 127.0.0.1 --profile shop';
    const output = await expectExit(office, 1, unlock);
    assert.match(output, /cannot reach hsm-\w+: 127\.0\.0\.1:2221: connect ECONNREFUSED/);
    assert.doesNotMatch(output, /locked/i);
  });

  test('an unlock from the disk leaves the tag as it was', async () => {
    assert.match(
      await withDisk('key-store unlock vault --profile shop', '\\n'),
      /CONNECTED.*is disconnected/s,
    );
    assert.equal(await secretsTag(), 'elsewhere');
  });

  test('a disconnected disk does not clear the record of another copy', async () => {
    await office.run(
      `cp ${server.home}/copy.txt .; lockholm key-store unlock vault --secrets copy.txt --profile shop`,
    );
    for (const _ of [1, 2])
      assert.match(
        await withDisk('key-store unlock vault --secrets usb/lockholm --profile shop', '\\n'),
        /tag-resource/,
      );
    assert.equal(await secretsTag(), 'hsms');
    await office.run(
      `rm copy.txt; aws cloudhsmv2 tag-resource --resource-id ${clusterId} --tag-list Key=lockholm:secrets-on,Value=elsewhere --profile shop`,
    );
  });

  test('a store with automatic unlock comes back unattended, without the profile, and the answer is No', async () => {
    await withDisk('key-store create auto --profile shop', 'yes\\n\\n');
    await office.run('lockholm key create auto --key-store auto --profile shop; mv .aws aws');
    await rebootOffice();
    await office.run('mv aws .aws');
    const encrypt = 'AWS_MAX_ATTEMPTS=1 aws kms encrypt --key-id alias/auto --plaintext AAAA --profile shop';
    await waitFor('the key', async () => (await attempt(office, encrypt)).code === 0);
    assert.match(await material('alias/auto'), /material: No/);
  });

  test('the host’s credential cannot make it one of the server’s machines', async () => {
    await server.run('lockholm admin set hsm-allow-list+=10.0.0.1 --reload');
    const { credential } = JSON.parse(
      readFileSync(join(office.home, 'lockholm-hsms/data/server-credential'), 'utf8'),
    );
    const reply =
      await office.run(`curl --silent --cacert ${server.home}/data/tls/ca.pem https://10.0.0.1:4566 \\
      -H 'Authorization: Bearer ${credential}' -H 'X-Amz-Target: ${metadata.targetPrefix}.ReportHsmMachine' \\
      -H 'Content-Type: application/x-amz-json-1.1' -d '{"Endpoint":{"Address":"10.0.0.1","Port":2220}}'`);
    assert.match(reply, /ValidationException.*address of the server/);
  });

  test('a cluster from a backup has the same secrets, so the server’s machine refuses them for it too', async () => {
    const aws = 'aws --profile shop --output text cloudhsmv2';
    const ready = `${aws} describe-backups --filters clusterIds=${clusterId},states=READY --query 'Backups[0].BackupId'`;
    await waitFor('a backup', async () => (await office.run(ready)).startsWith('backup-'));
    const restored = await office.run(
      `${aws} create-cluster --source-backup-id $(${ready}) --hsm-type hsm2m.medium --subnet-ids subnet-0000000a --query Cluster.ClusterId`,
    );
    const restore = `lockholm key-store restore ${restored.trim()} --secrets copy.txt --profile shop`;
    assert.match(await expectExit(server, 2, restore), /Run the command on 10\.0\.0\.2\./);
  });

  test('if the exposure cannot be recorded, the command continues, prints the record, and exits with 3', async () => {
    const deny =
      '{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"cloudhsm:TagResource","Resource":"*"}}';
    const policy = '--user-name administrator --policy-name untagged --profile shop';
    await server.run(`aws iam put-user-policy ${policy} --policy-document '${deny}'`);
    await awaitLocked();
    const output = await expectExit(
      server,
      3,
      'lockholm key-store unlock vault --secrets copy.txt --expose-secrets --profile shop',
    );
    assert.match(output, /not recorded.*Value=server.*CONNECTED/s);
    await server.run(`aws iam delete-user-policy ${policy}`);
    assert.match(await material(), /material: No/);
    await server.run(/aws cloudhsmv2 tag-resource .*Value=server/.exec(output)?.[0] ?? '');
    assert.match(await material(), /material: Yes/);
  });

  test('with --expose-secrets, the exposure is recorded even if the secrets then prove unreadable', async () => {
    await expectExit(
      server,
      2,
      'lockholm key-store drill auto --secrets missing.txt --expose-secrets --profile shop',
    );
    assert.match(await material('alias/auto'), /material: Yes/);
  });

  test('doctor reports a host that uses its profile, and its command gives the host a credential', async () => {
    const doctor = async () => (await attempt(office, 'lockholm doctor')).output;
    assert.doesNotMatch(await doctor(), /uses the profile/);
    await office.run('rm lockholm-hsms/data/server-credential');
    await rebootOffice();
    const findings = await doctor();
    assert.match(findings, /The service uses the profile shop/);
    await office.run(
      `sed -i 's/shop/other/' .aws/config .aws/credentials; ${printedCommand(findings, 'init --as')} --profile other`,
    );
    assert.doesNotMatch(await doctor(), /uses the profile|--profile shop/);
    assert.match(await doctor(), /does not need the access key \w+ of the profile other/);
  });

  test('beside a stopped server, hsm commands refuse remote HSMs, and the override prints the record', async () => {
    await stopServer();
    const info = 'lockholm hsm info --hsm 10.0.0.2:2221 --trust-anchor copy.txt';
    assert.match(await expectExit(server, 2, info), /server on this machine is not running/);
    const { output } = await attempt(server, `${info} --cluster-id ${clusterId} --expose-secrets`);
    assert.match(output, new RegExp(`not recorded.*tag-resource .*${clusterId}.*Value=server`, 's'));
  });
});
