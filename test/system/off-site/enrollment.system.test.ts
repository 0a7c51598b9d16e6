/**
 * The commands of docs/operations/off-site-backups.md, between a server from `init` and a backup machine,
 * with the real sshd, rsync and users. Only systemctl is replaced. The tests run in their order.
 */
import assert from 'node:assert/strict';
import { realpathSync } from 'node:fs';
import { after, test } from 'node:test';
import { blockWith } from '../../support/documents.ts';
import { reservePorts } from '../../support/free-address.ts';
import { findProgram, requirePrograms, skipFile } from '../../support/programs.ts';
import { machinePath, skipWithoutLightMachines, startLightMachine } from './light-machine.ts';

// Subjects: src/cli/off-site-backup/ src/cli/commands/doctor src/cli/commands/machine/add.ts
// Subjects: packaging/lockholm-pull
await requirePrograms('bash', 'nsenter', 'rsync', 'script', 'ssh-keygen', 'unshare');
await skipFile(skipWithoutLightMachines());
await requirePrograms('sshd');
const [server, vault] = await Promise.all([startLightMachine(), startLightMachine()]);
after(() => Promise.all([server, vault].map((machine) => machine[Symbol.asyncDispose]())));

const GUIDE = 'docs/operations/off-site-backups.md';
const sshPort = await reservePorts();
const INIT = blockWith(GUIDE, 'init --as').replace('keys.example.com', `127.0.0.1:${sshPort}`);
const ADD_BACKUP = blockWith(GUIDE, 'machine add off-site-backup');
const ADD_SERVER = blockWith(GUIDE, 'machine add server');
const OURS = '--holder us --provider nobody';
const RESTRICTION = 'restrict,command="runuser -u lockholm -- rrsync -ro /mnt/backups/lockholm"';
const SSH = `ssh -p ${sshPort} -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null`;

await server.run(`
  lockholm init --listen 127.0.0.1:${sshPort + 1} --admin-listen 127.0.0.1:${sshPort + 2} \\
    --public-url https://localhost:${sshPort + 1} --backup /mnt/backups/lockholm --allow-single-disk yes --jurisdiction DE --provider nobody
  setsid runuser -u lockholm -- lockholm serve --config /etc/lockholm.yaml > server.log 2>&1 < /dev/null &
  getent passwd sshd || useradd --system sshd
  mkdir /run/sshd /var/empty
  mkdir -m 700 .ssh
  ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
  ssh-keygen -q -t ed25519 -N '' -f administrator
  tr -d '\\n' < administrator.pub > .ssh/authorized_keys
  '${realpathSync(findProgram('sshd') ?? '')}' -f /dev/null -E ~/sshd.log -h /etc/ssh/ssh_host_ed25519_key \\
    -o ListenAddress=127.0.0.1:${sshPort} -o PidFile=none -o 'SetEnv=PATH=${machinePath()}'
  lockholm admin wait`);
await vault.run(`
  mkdir -p /run/systemd/system /mnt/copies
  install /opt/lockholm/test/system/off-site/systemctl.sh /run/bin/systemctl`);

const codeIn = (output: string): string => /^ {2}([a-z-]+:\S+)$/m.exec(output)?.[1] ?? assert.fail(output);
const pointOf = (publicKey: string): string =>
  Buffer.from(publicKey.split(' ')[1] ?? '', 'base64')
    .subarray(-32)
    .toString('base64url');
const serverState = () => server.run('cat .ssh/authorized_keys /etc/lockholm.yaml');
const runsIn = async (folder: string) => (await vault.run(`ls /mnt/copies/${folder}`)).match(/\S+/g) ?? [];
const hashOf = (folder: string) => vault.run(`tar -c -C /mnt/copies ${folder} | sha256sum`);

/** Returns the parties that the running server counts as readers of the off-site backup. */
async function declaredHolders(): Promise<string[]> {
  const { Facts } = JSON.parse(await server.run('lockholm status --json 2> /dev/null || true'));
  return Facts.flatMap(({ Fact, About }: { Fact: string; About: Record<string, string> }) =>
    Fact === 'reader' && About.place === 'backup:off-site' ? About.party : [],
  );
}

/** Runs a command in a terminal. Each answer is typed when its prompt has appeared. */
const inTerminal = (command: string, answers: Readonly<Record<string, string>>): string => `
  : > screen
  { ${Object.entries(answers)
    .map(
      ([prompt, answer]) =>
        `until grep -qE '${prompt}|Script done' screen; do sleep 0.05; done; echo '${answer}'`,
    )
    .join('\n')}
  } | script --quiet --return --flush --command '${command}' screen | tr -d '\\r'`;

let vaultCode = '';
let serverCode = '';

test('init refuses a server, an option in place of a host, and a missing disk', async () => {
  assert.match(await server.run(INIT, { code: 2 }), /needs a machine that no server can access/);
  await vault.run('lockholm init --as off-site-backup --server=-oProxyCommand=id --folder /mnt', { code: 2 });
  await vault.run(INIT.replace('/mnt/copies', '/mnt/missing'), { code: 2 });
  await vault.run(`${INIT} --dry-run; ! getent passwd lockholm-pull && [ -z "$(ls /mnt/copies)" ]`);
});

test('init can be repeated, and doctor reports the unfinished enrollment', async () => {
  vaultCode = codeIn(await vault.run(INIT));
  assert.equal(codeIn(await vault.run(INIT)), vaultCode);
  assert.equal(await vault.run('ls /mnt/copies'), 'lockholm\n');
  assert.match(await vault.run('lockholm doctor', { code: 1 }), /^ {2}lockholm machine add server$/m);
});

test('a hostile code changes nothing on the server, and is not shown', async () => {
  const before = await serverState();
  const administrator = await server.run('cat administrator.pub');
  for (const input of [
    `${vaultCode}\n${administrator}`,
    `${vaultCode} \u001b[2J" hostile`,
    `volume-host@127.0.0.1:1/${'A'.repeat(22)}`,
    vaultCode.replace('off-site-backup', 'server'),
  ])
    assert.match(
      await server.run(`${ADD_BACKUP} ${OURS}`, { code: 2, input }),
      /^lockholm: That is not a code from the backup machine\. [\w ":-]+\. Nothing was changed\.\n$/,
    );
  const input = `off-site-backup:${pointOf(administrator)}`;
  assert.match(
    await server.run(`${ADD_BACKUP} ${OURS}`, { code: 2, input }),
    /already has other permissions/,
  );
  await server.run('lockholm machine add -', { code: 2, input: vaultCode });
  assert.equal(await serverState(), before);
});

test('no access is granted without the holder, the provider and their jurisdictions', async () => {
  const before = await serverState();
  for (const [flags, message] of [
    ['--holder us', /--provider </],
    ['--holder nobody --provider nobody', /--holder is not valid/],
    ['--holder us --provider Acme', /--provider-jurisdiction </],
    ['--holder us --holder-jurisdiction CH --provider nobody', /--holder-jurisdiction needs/],
  ] as const)
    assert.match(await server.run(`${ADD_BACKUP} ${flags}`, { code: 2, input: vaultCode }), message);
  assert.equal(await serverState(), before);
});

test('own hardware counts the operator as a holder, even if a company administers it', async () => {
  const flags = '--holder Bank --holder-jurisdiction CH --provider nobody --config other.yaml';
  await server.run(`cp /etc/lockholm.yaml other.yaml\n${ADD_BACKUP} ${flags}`, { code: 1, input: vaultCode });
  assert.match(await server.run('cat other.yaml'), /fact: reader, .*party: holder of the off-site backup/);
});

test('root does not use a configuration file or a backup path that another user controls', async () => {
  const before = await serverState();
  await server.run(`
    install -d -o lockholm /mnt/service
    install -o lockholm /etc/lockholm.yaml owned.yaml
    cp /etc/lockholm.yaml /mnt/service/inside.yaml
    # The service's user has moved its folders away, so that they seem to have no owner.
    sed 's|^data:.*|data: /mnt/service/data|; s|^backup:.*|backup: /mnt/service/backup|' /etc/lockholm.yaml > moved.yaml
    ln -s /var/lib /mnt/linked
    sed 's|^backup:.*|backup: /mnt/linked/lockholm-seal|' /etc/lockholm.yaml > linked.yaml`);
  for (const [config, message] of [
    ['owned.yaml', /owned\.yaml belongs to another user/],
    ['/mnt/service/inside.yaml', /\/mnt\/service belongs to another user/],
    ['moved.yaml', /\/mnt\/service belongs to another user/],
    ['linked.yaml', /could read \/var\/lib\/lockholm-seal\/seal/],
  ] as const)
    assert.match(
      await server.run(`${ADD_BACKUP} ${OURS} --config ${config}`, { code: 2, input: vaultCode }),
      message,
    );
  assert.equal(await serverState(), before);
});

test('no access is granted unless the running server has loaded the declaration', async () => {
  const before = await serverState();
  const script = `cp /etc/lockholm.yaml other.yaml\n${ADD_BACKUP} ${OURS} --config other.yaml`;
  assert.match(await server.run(script, { code: 1, input: vaultCode }), /no access was granted/);
  assert.equal(await serverState(), before);
});

test('the server prompts for the code and the holders, and declares them in the recovery folder too', async () => {
  const output = await server.run(
    inTerminal(ADD_BACKUP, {
      'Code from': vaultCode,
      'Who administers': 'us',
      'rents out or houses': 'Acme',
      jurisdiction: 'US',
    }),
  );
  serverCode = codeIn(output);
  assert.deepEqual(await declaredHolders(), ['holder of the off-site backup', 'Acme']);
  await server.run(`
    grep 'fact: jurisdiction, party: Acme, jurisdiction: US' /etc/lockholm.yaml
    cmp /etc/lockholm.yaml /var/lib/lockholm-recovery/lockholm.yaml
    ${SSH} -i administrator root@127.0.0.1 true`);
  const [type, key] = (await vault.run('cat ~lockholm-pull/.ssh/id_ed25519.pub')).split(' ');
  assert.equal(
    await server.run('tail -n +2 .ssh/authorized_keys'),
    `${RESTRICTION} ${type} ${key} lockholm-off-site-backup\n`,
  );
});

test('a hostile code changes nothing on the backup machine, and gives the server no access', async () => {
  const state = () => vault.run('cat /etc/lockholm-pull.conf*; ls -AR . ~lockholm-pull');
  const before = await state();
  for (const input of [`${serverCode}\nFOLDER=/etc`, serverCode.replace('server', 'off-site-backup')])
    await vault.run(ADD_SERVER, { code: 2, input });
  await vault.run(`${ADD_BACKUP} ${OURS}`, {
    code: 2,
    input: serverCode.replace('server', 'off-site-backup'),
  });
  assert.equal(await state(), before);
});

test('another host key is refused, even if the SSH configuration accepts any', async () => {
  await vault.run("echo 'StrictHostKeyChecking no' > /etc/ssh/ssh_config");
  await vault.run(ADD_SERVER, { code: 1, input: vaultCode.replace('off-site-backup', 'server') });
  assert.match(await vault.run('cat /run/systemd/system/log'), /Host key verification failed/);
  assert.match(await vault.run('lockholm doctor', { code: 1 }), /has no good pull.*last pull failed/s);
});

test('the right code completes the enrollment with a first pull, whose age doctor reports', async () => {
  await vault.run(inTerminal(ADD_SERVER, { 'Code from': serverCode }));
  const [run, ...others] = await runsIn('lockholm');
  assert.deepEqual(others, []);
  const output = await vault.run(blockWith(GUIDE, 'lockholm doctor'));
  assert.match(output, new RegExp(`last good pull ended \\d+ minutes? ago: /mnt/copies/lockholm/${run}`));
});

test('the configuration file of that pull pins the server’s host key', async () => {
  const [, key = ''] = (await server.run('cat /etc/ssh/ssh_host_ed25519_key.pub')).split(' ');
  assert.equal(
    await vault.run('cat /etc/lockholm-pull.conf'),
    `SOURCE=root@127.0.0.1:\nSSH_PORT=${sshPort}\nHOST_KEY=${key}\nFOLDER=/mnt/copies/lockholm\n`,
  );
});

test('the key of the backup machine can only read the repository', async () => {
  const asPuller = 'cd /; runuser -u lockholm-pull --';
  const rsync = `${asPuller} rsync -e '${SSH}'`;
  await vault.run(`${rsync} root@127.0.0.1:repository.json`);
  for (const script of [
    `${asPuller} ${SSH} root@127.0.0.1 cat /etc/passwd`,
    `${asPuller} ${SSH} -W 127.0.0.1:${sshPort} root@127.0.0.1`,
    `${rsync} root@127.0.0.1:../../../var/lib/lockholm-seal/seal`,
    `${rsync} /etc/passwd root@127.0.0.1:`,
  ])
    await vault.run(`if (${script}); then exit 1; fi`);
});

test('another server never gets a folder that has runs', async () => {
  const input = vaultCode.replace('off-site-backup', 'server');
  assert.match(await vault.run(ADD_SERVER, { code: 2, input }), /init --as off-site-backup/);
});

test('a configuration without HOST_KEY uses known_hosts, and doctor reports its age', async () => {
  const [type, key] = (await server.run('cat /etc/ssh/ssh_host_ed25519_key.pub')).split(' ');
  await server.run("sed -i 's/lockholm-off-site-backup$/lockholm-pull@vault/' .ssh/authorized_keys");
  await vault.run(`
    echo 'Port ${sshPort}' > /etc/ssh/ssh_config
    echo '[127.0.0.1]:${sshPort} ${type} ${key}' > ~lockholm-pull/.ssh/known_hosts
    printf 'SOURCE=root@127.0.0.1:\\nFOLDER=/mnt/copies/lockholm\\nDAYS=45\\n' > /etc/lockholm-pull.conf
    sed -i 's/=daily/=hourly/' /etc/systemd/system/lockholm-pull.timer
    cd /mnt/copies/lockholm
    mv * "$(date -u -d '3 days ago' +%Y%m%dT%H%M%SZ)"
    mkdir "$(date -u -d '1 hour ago' +%Y%m%dT%H%M%SZ).damaged"`);
  assert.match(await vault.run('lockholm doctor', { code: 1 }), /^PROBLEM last-pull: .* 3 days ago/m);
  await server.run(`
    AWS_SHARED_CREDENTIALS_FILE=/var/lib/lockholm-recovery/credentials lockholm key create new-point
    for _ in $(seq 100); do
      if [[ $(lockholm status --json) == *'"IncompletePoints": 0'* ]]; then break; fi
    done`);
  await vault.run('systemctl start lockholm-pull || cat /run/systemd/system/log; lockholm doctor');
});

test('known holders are not enough: the server must also load a new jurisdiction, and drop --off-site-since', async () => {
  const enrollWithCopy = async (flags: string) => {
    const script = `cp /etc/lockholm.yaml other.yaml\n${ADD_BACKUP} ${flags} --config other.yaml`;
    assert.match(await server.run(script, { code: 1, input: vaultCode }), /no access was granted/);
  };
  await enrollWithCopy('--holder us --provider Acme --provider-jurisdiction CN');
  await server.run('lockholm custody declare --off-site-since "$(date -u +%FT%TZ)"');
  await enrollWithCopy(OURS);
});

test('enrolling again uses a new folder, and keeps the earlier runs, settings and holders', async () => {
  const [runs, keys] = [await hashOf('lockholm'), await server.run('cat .ssh/authorized_keys')];
  assert.match(await serverState(), /fact: pruned/);
  await vault.run('systemctl disable --now lockholm-pull.timer');
  const input = codeIn(await vault.run(INIT));
  await vault.run('grep -x FOLDER=/mnt/copies/lockholm /etc/lockholm-pull.conf');
  const flags = '--holder Bank --holder-jurisdiction CH --provider Bank --provider-jurisdiction CH';
  const output = await server.run(`${ADD_BACKUP} ${flags}`, { input });
  assert.match(await vault.run(ADD_SERVER, { input: codeIn(output) }), /stay in \/mnt\/copies\/lockholm /);

  assert.equal((await runsIn('lockholm-2')).length, 1);
  assert.equal(await hashOf('lockholm'), runs);
  await vault.run(`
    grep -x DAYS=45 /etc/lockholm-pull.conf
    grep hourly /etc/systemd/system/lockholm-pull.timer
    lockholm doctor`);
  assert.equal(await server.run('cat .ssh/authorized_keys'), keys);
  assert.deepEqual(await declaredHolders(), ['holder of the off-site backup', 'Acme', 'Bank']);
  assert.doesNotMatch(await serverState(), /fact: pruned/);
  assert.match(await server.run('lockholm custody report --json || true'), /"Bank"/);
});
