/**
 * Runs docs/kms/on-premises-hsms.md as printed: one company moves an existing bucket from a rented server's key
 * to HSMs in its office. The office is behind a NAT router, its user is not root, and signs in with SSO. The
 * tests run in their order.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { metadata, operations } from '../../../src/base/aws/shapes/lockholm.ts';
import { DAY_MS } from '../../../src/base/clock.ts';
import { parseSecrets } from '../../../src/cli/terminal/secrets-file.ts';
import { blockWith } from '../../support/documents.ts';
import { createNetwork, requireMachines } from '../../support/machines.ts';
import { guideBlock } from '../../support/on-premises-guide.ts';
import { printedCommand } from '../../support/printed-commands.ts';
import { requirePrograms } from '../../support/programs.ts';
import { shiftedClock } from '../../support/shifted-clock.ts';
import { startProvider } from './company/outside.ts';
import { logIn } from './hosts.ts';
import { Router } from './router.ts';

await requireMachines();
await requirePrograms('nft', 'wirefilter');
const SECRETS = '/media/secrets';
const CREDENTIAL = 'lockholm-hsms/data/server-credential';

const network = await createNetwork();
after(() => network[Symbol.asyncDispose]());
const secretsDisk = network.createDisk(64);
const router = new Router(network, 'office');
await router.start();
const provider = await startProvider(network, 'ana');
const [server, application, office] = await Promise.all([
  network.startMachine('keys'),
  network.startMachine('app'),
  router.startMachine('hsms', '{ 2220-2229 }'),
]);
await Promise.all([server.install(), office.install()]);
await office.run('useradd --create-home ana; cat > /etc/provider.pem', { input: provider.ca });
const browser = readFileSync(join(import.meta.dirname, 'company/browser.sh'), 'utf8');
await office.run('cd /usr/local/bin; cat > xdg-open; chmod +x xdg-open', { input: browser });
const ana = await logIn(office, 'ana');

let fingerprint = '';
let closingText = '';
/** Every command that the user has typed on either machine. */
const typed: string[] = [];

function commandsOf(words: string): readonly string[] {
  const block = guideBlock(words).replaceAll('OFFICE-IP', router.address).replace('FINGERPRINT', fingerprint);
  const commands = block.split('\n');
  typed.push(...commands);
  return commands;
}

const onServer = (words: string): Promise<string> => server.run(commandsOf(words).join('\n'));

/** What the user types at the questions of a command, other than Enter. */
const ANSWERS = { 'lockholm login https': 'yes\n', 'key rekey': 'yes\n' };

/** Runs a block of the guide on a terminal in the office. The user takes the disk away when asked to. */
async function inOffice(words: string): Promise<string> {
  let shown = '';
  for (const COMMAND of commandsOf(words)) {
    const [, answers = ''] = Object.entries(ANSWERS).find(([start]) => COMMAND.includes(start)) ?? [];
    await office.run('rm -f terminal.log', ana);
    const options = { ...ana, env: { ...ana.env, COMMAND }, input: `${answers}\n\n` };
    const running = office.run('script --quiet --return --flush --command "$COMMAND" terminal.log', options);
    if (/key-store (?:create|unlock)/.test(COMMAND)) {
      await Promise.race([running, office.waitFor("grep 'take it away' terminal.log", ana)]);
      await office.unmount(SECRETS);
    }
    shown += (await running).replaceAll('\r', '');
  }
  return shown;
}

async function connectDisk(): Promise<void> {
  await office.mount(secretsDisk, SECRETS);
  await office.run(`chown ana: ${SECRETS}`);
}

const readAll = (): Promise<string> =>
  application.waitFor('rm -rf read; aws s3 sync --only-show-errors s3://payroll read; diff -r written read');
const askMaterial = async (subject: string): Promise<string> =>
  (await server.attempt(`lockholm custody ask provider ${subject} --question material`)).stdout;

test('a rented server has a bucket that an application uses, and the provider can obtain its key', async () => {
  for (const path of ['/mnt/backups', '/mnt/seal', '/media/safe'])
    await server.mount(network.createDisk(), path);
  await server.run('cat > provider.pem', { input: provider.ca });
  const init = blockWith('docs/deployment/production-setup.md', '--public-url');
  const summary = await server.run(
    init.replace('--sign-in-client', '--sign-in-ca provider.pem --sign-in-client'),
  );
  [, fingerprint = ''] = /--fingerprint (\w+)/.exec(summary) ?? assert.fail(summary);
  const useRoot = /export AWS_SHARED_CREDENTIALS_FILE=.*/.exec(summary)?.[0] ?? assert.fail(summary);
  const policy = JSON.stringify({
    Version: '2012-10-17',
    Statement: { Effect: 'Allow', Action: 's3:*', Resource: '*' },
  });
  const created = await server.run(`${useRoot}
    { lockholm backup drill --seal /media/safe/lockholm/seal; aws s3 mb s3://payroll; aws iam create-user --user-name app; } >&2
    aws iam put-user-policy --user-name app --policy-name s3 --policy-document '${policy}'
    aws iam create-access-key --user-name app`);
  const { AccessKeyId, SecretAccessKey } = JSON.parse(created).AccessKey;
  await server.unmount('/media/safe');
  await application.run(
    `cat > ca.pem; mkdir .aws written
    printf '%s\\n' '[default]' region=us-east-1 endpoint_url=https://keys.example.com:4566 "ca_bundle=$PWD/ca.pem" \\
      aws_access_key_id=${AccessKeyId} aws_secret_access_key=${SecretAccessKey} > .aws/config
    head -c 100000 /dev/urandom > written/old; aws s3 sync written s3://payroll`,
    { input: await server.run('cat /var/lib/lockholm/data/tls/ca.pem') },
  );
  assert.match(await askMaterial('s3://payroll'), /material: Yes, permanently/);
});

test('eight commands re-encrypt the bucket under a key in the office', async () => {
  await connectDisk();
  await onServer('admin set');
  await inOffice('--recovery-folder');
  const created = await inOffice('key-store create');
  assert.match(created, /The disk is disconnected/);
  closingText = await inOffice('key rekey');
  assert.equal(printedCommand(closingText, 'admin storage'), guideBlock('storage erase'));
  await onServer('storage erase');
  assert.equal(typed.length, 8, typed.join('\n'));
  assert.ok(
    typed.every((command) => /^lockholm [^&;|]+$/.test(command)),
    typed.join('\n'),
  );
  assert.doesNotMatch(created + closingText, /^ *aws /m);

  await application.run('echo new > written/new; aws s3 cp written/new s3://payroll');
  await readAll();
  assert.match(await askMaterial('s3://payroll/new'), /material: No/);
  await server.run('lockholm status --check');
});

test('after a reboot of the server, the keys work without a command', async () => {
  await server.reboot();
  await readAll();
});

test('after a reboot of the office, status names it, and the guide unlocks the HSMs', async () => {
  await office.reboot();
  const status = await server.waitFor('{ lockholm status --check || true; } | grep -A 20 HsmsLocked');
  assert.match(status, new RegExp(`key-store unlock .*# on the HSM machine ${router.address}`));
  assert.doesNotMatch(status, /--secrets/);
  assert.match((await office.attempt('lockholm doctor', ana)).stdout, /key-store unlock/);
  await connectDisk();
  assert.match(await inOffice('key-store unlock'), /CONNECTED.*The disk is disconnected/s);
  await readAll();
  await server.waitFor('lockholm status --check');
  // The machines share the clock of the test's host, which may not be synchronised.
  await office.run('lockholm doctor --accept clock', ana);
});

test('no disk of the server has a secret of the HSMs, and the office has none either', async () => {
  await connectDisk();
  const { password, unlockCode, recoveryKey } =
    parseSecrets(await office.run(`cat ${SECRETS}/lockholm/cluster-*.txt`)) ?? {};
  assert.ok(password && unlockCode && recoveryKey);
  const input = [password, unlockCode, recoveryKey].join('\n');
  const search =
    'grep -rlFf - --devices=skip /etc /home /media /mnt /root /run /tmp /var 2> /dev/null || true';
  assert.match(await office.run(search, { input }), /^(?:\/media\/secrets\/.*\n)+$/);
  assert.equal(await server.run(search, { input }), '');
  await office.unmount(SECRETS);
});

test('the office keeps no credential but the host’s, which only reports', async () => {
  assert.notEqual((await office.attempt('lockholm machine list --profile keys-administrators', ana)).code, 0);
  assert.equal(
    await office.run('grep -rli -e refreshToken -e secretAccessKey -e secret_access_key . || true', ana),
    '',
  );
  const { credential, ca } = JSON.parse(await office.run(`cat ${CREDENTIAL}`, ana));
  const targets = [
    ...Object.keys(operations).map((name) => `${metadata.targetPrefix}.${name}`),
    'TrentService.ListKeys',
  ];
  const accepted = await application.run(
    `cat > ca.pem
    for target in ${targets.join(' ')}; do
      curl --silent --fail --output /dev/null --cacert ca.pem https://keys.example.com:4566 --data '{}' \\
        -H 'Authorization: Bearer ${credential}' -H 'Content-Type: application/x-amz-json-1.1' -H "X-Amz-Target: $target" &&
        echo "$target" || true
    done`,
    { input: ca },
  );
  assert.equal(accepted, `${metadata.targetPrefix}.ReportHsmMachine\n`);
});

/** Restarts the server with its clock set to this time, in milliseconds since the epoch. */
async function restartServerAt(time: number): Promise<void> {
  const script = join(network.folder, 'clock.cjs');
  shiftedClock(script, time - Date.now());
  await server.run('cat > /usr/lib/clock.cjs', { input: readFileSync(script, 'utf8') });
  await server.run(`mkdir -p /etc/systemd/system/lockholm.service.d
    printf '%s\\n' '[Service]' 'Environment="NODE_OPTIONS=--require /usr/lib/clock.cjs"' > /etc/systemd/system/lockholm.service.d/clock.conf
    systemctl daemon-reload; systemctl restart lockholm`);
  // After a jump of the clock, the server prunes nothing until the operator confirms the time. Another start
  // saves the wait for its next attempt. `admin wait` would refuse the certificate, which is from the future.
  await server.waitFor('lockholm admin clock acknowledge --yes');
  await server.run('systemctl restart lockholm');
}

test('on the date that key rekey printed, the answer for the bucket is No', async () => {
  const [, date = ''] = /^On ([\d-]+) \(UTC\)/m.exec(closingText) ?? assert.fail(closingText);
  assert.match(await askMaterial('s3://payroll'), /material: Yes/);
  // The retention counts from the next daily snapshot, so the server must run on that day too.
  const snapshots = 'find /mnt/backups -path "*/snapshots/*" -prune';
  const before = await server.run(snapshots);
  await restartServerAt(Date.now() + DAY_MS + 60_000);
  await server.waitFor(`[ "$(${snapshots})" != "$BEFORE" ]`, { env: { BEFORE: before.trim() } });
  await restartServerAt(Date.parse(date));
  await server.waitFor(
    '{ lockholm custody ask provider s3://payroll --question material || true; } | grep "material: No,"',
  );
});
