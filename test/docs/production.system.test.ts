/** Runs docs/operate/production.md from the package, under one folder. The disks and systemd are simulated; the unit's commands are real. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { root } from '../clients/environment.ts';
import { runShell, shellBlocks } from '../support/documents.ts';
import { programEnvironment } from '../support/environment.ts';
import { reservePorts } from '../support/free-address.ts';
import { requirePrograms, skipWithout } from '../support/programs.ts';
import { readmeBlock } from '../support/readme.ts';

await requirePrograms('bash', 'ssh-keygen', 'tar', 'age', 'python-clients');
const home = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-production-')));
const at = (path: string): string => join(home, path);
const read = (path: string): string => readFileSync(at(path), 'utf8');
const port = await reservePorts();
// The certificate has this address only because of --public-url.
const url = `https://127.0.0.2:${port}`;
const disks = ['server', 'mnt/seal', 'mnt/backups', 'media/safe'].map(at);
for (const folder of [...disks, at('bin')]) mkdirSync(folder, { recursive: true, mode: 0o700 });

// The README's commands install the package. Flags answer the questions of its `init`, which only shows its plan.
const install = readmeBlock('npm run package')
  .replaceAll('sudo ', '')
  .replace('npm run package', '$& -- --compression 0 --out release/')
  .replaceAll('release/', at('release/'))
  .replaceAll('/opt/lockholm', at('opt'))
  .replace('/usr/local/bin', home);
const answers = `--folder ${at('plan')} --law DE --provider nobody --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0`;
execFileSync('bash', ['-ec', `PATH=${home}:$PATH\n${install} --dry-run ${answers}`], { cwd: root });

const programs = {
  lockholm: `exec '${process.execPath}' --import '${import.meta.resolve('../support/separate-disks.ts')}' '${at('opt/dist/main.js')}' "$@"`,
  systemctl: `cd; words() { sed -n "s|^$1=.*/bin/lockholm[^ ]* ||p" server/lockholm.service; }
    if [ $1 != enable ]; then echo UnitFileState=enabled; echo MainPID=$(cat pid); exit; fi
    (lockholm $(words ExecStart) & echo $! > pid; wait; rm pid) > log 2>&1 &
    lockholm $(words ExecStartPost)`,
  loginctl: 'echo yes',
  timedatectl: 'echo yes',
};
for (const [name, script] of Object.entries(programs))
  writeFileSync(at(`bin/${name}`), `#!/bin/sh\n${script}\n`, { mode: 0o755 });

async function shell(script: string, code = 0) {
  const env = {
    ...programEnvironment,
    PATH: `${at('bin')}:${process.env.PATH}`,
    HOME: home,
    TEST_DISKS: disks.join(':'),
  };
  const run = await runShell(script, { cwd: home, env });
  assert.equal(run.code, code, run.stdout + run.stderr);
  return run;
}

async function stopService(pidFile = 'pid'): Promise<void> {
  if (existsSync(at(pidFile))) process.kill(Number(read(pidFile)));
  while (existsSync(at(pidFile))) await delay(50);
}
after(async () => {
  await stopService();
  await stopService('tenant/pid');
  rmSync(home, { recursive: true, force: true });
});

const ports = `--listen 0.0.0.0:${port} --admin-listen 127.0.0.1:${port + 1} --volume-listen 127.0.0.1:${port + 2} --console-listen off`;
const [setUp = '', sign = '', finish = '', accept = '', newKey = '', create = '', joinServer = ''] =
  shellBlocks('docs/operate/production.md').map((block) =>
    block
      .replace(/ \/(mnt|media)\//g, ` ${home}/$1/`)
      .replace(
        'https://keys.example.com:4566',
        `${url} --folder server ${ports} --legal-orders yes --hsm-allow-list 127.0.0.0/8`,
      )
      .replaceAll('/etc/lockholm/', 'server/')
      .replaceAll(' --key ', ' --yes --key '),
  );
const init = setUp.slice(0, setUp.indexOf('\nsystemctl'));

async function problems(): Promise<readonly string[]> {
  const { Findings } = JSON.parse((await shell('lockholm doctor --json', 1)).stdout);
  return Findings.flatMap(({ Check, Level }: Record<string, string>) => (Level === 'problem' ? Check : []));
}

test('five commands and three signatures give a server on which doctor is clean', async () => {
  assert.equal((setUp + finish).match(/^\w/gm)?.length, 5);
  await shell(`for name in ana ben cho; do ssh-keygen -q -t ed25519 -N '' -f $name; done`);
  const { stdout } = await shell(setUp);
  assert.match(stdout, /copy of the seal +\S+safe\/lockholm\/seal +a security officer/);
  assert.doesNotMatch(stdout, /NOT FIT/);
  assert.deepEqual(await problems(), ['drill', 'custodians']);
  await shell(sign);
  assert.match((await shell(finish)).stdout, /The drill passed.*\nNo problems\./s);
});

test('the root access key works at the public address, and the facts were in force from the start', async () => {
  const { stdout } = await shell(
    `AWS_SHARED_CREDENTIALS_FILE=media/safe/lockholm/credentials lockholm key create first > created
    lockholm custody ask 'US government' first`,
    3,
  );
  assert.match(stdout, /^Yes, for ever\. The US government can order Acme Hosting/);
});

test('systemd accepts the unit', { skip: skipWithout('systemd-analyze') }, async () => {
  assert.doesNotMatch((await shell('systemd-analyze verify server/lockholm.service')).stderr, /lockholm/);
});

test('a repetition changes nothing, and other answers are refused', async () => {
  assert.match((await shell(init)).stdout, /nothing was changed/);
  assert.match(
    (await shell(`${init} --law FR --legal-orders no`, 2)).stderr,
    /other answers for: facts, custodians/,
  );
});

test('a finding can be accepted, and stays until the running server has the mended setting', async () => {
  assert.match((await shell(accept)).stdout, /"Clean": true.*"Level": "accepted"/s);
  await shell('lockholm admin set anonymous-requests=0');
  assert.deepEqual(await problems(), ['anonymous']);
});

test('in fifteen more, a tenant has a key in its own HSMs, an order is carried out, and the log is verified', async () => {
  let commands = 0;
  const counted = async (script: string) => {
    commands += script.match(/\blockholm /g)?.length ?? 0;
    return (await shell(script)).stdout;
  };
  // The tenant has a home of its own, and gets nothing from the operator but the one file.
  const tenant = (script: string) => counted(`mkdir -p tenant; cd tenant; export HOME=$PWD\n${script}`);
  const [host = '', useHsms = ''] = shellBlocks('docs/use/hsms-on-your-machine.md');
  const [terms = '', order = '', unpack = ''] = shellBlocks('docs/operate/legal-orders.md');
  const [open, approve, review] = order.replaceAll(' --key ', ' --yes --key ').split('\n');

  const recipient = await tenant(`${newKey}\nprintf %s "$recipient"`);
  await counted(`recipient=${recipient}\n${create}\nmv shop.join tenant/`);
  await tenant(`${joinServer}
    (${host.trim()} --listen 127.0.0.1:${await reservePorts()} & echo $! > pid; wait; rm pid; touch ended) > log 2>&1 &
    until grep -qs 'keeps HSMs at' log; do if [ -e ended ]; then cat log; exit 1; fi; sleep 0.1; done
    ${useHsms}
    export AWS_PROFILE=shop
    echo 'attack at dawn' > letter
    aws s3 mb s3://mail
    aws s3 cp letter s3://mail/2026/open
    aws s3 cp letter s3://mail/2026/closed --sse aws:kms --sse-kms-key-id alias/papers`);
  const archive = await counted(`echo warrant > warrant.pdf
    ${terms.replace('000000000000', 'shop')}
    action=$(${open} --json | sed -n 's/.*"ActionId": "\\([^"]*\\)".*/\\1/p')
    ${approve} >&2
    ${review} >&2
    ${unpack}
    age --decrypt -i court.key order-*.tar.age | tar -xO`);
  assert.equal(archive.match(/attack at dawn/g)?.length, 1);
  assert.match(archive, /refused/);
  await tenant('lockholm audit verify --profile shop');
  assert.ok(commands <= 15, `${commands} commands`);
});

test('doctor works while the server is down, and with the recovery disk in the safe', async () => {
  await stopService();
  await shell('mv media/safe/lockholm/* server/data/');
  assert.deepEqual(await problems(), ['server', 'seal', 'credentials']);
});
