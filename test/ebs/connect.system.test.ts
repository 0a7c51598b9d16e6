/** `lockholm volume connect` with stock NBD clients, and the guide that describes it. */
import assert from 'node:assert/strict';
import { execFile, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { after, test } from 'node:test';
import { TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { filesIn } from '../backup/site.ts';
import { succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmFunction, runShell, shellBlocks } from '../support/documents.ts';
import { lockholmMain } from '../support/environment.ts';
import { freeAddress } from '../support/free-address.ts';
import { be, NbdClient, optionBytes, READ, requestBytes, WRITE } from '../support/nbd-client.ts';
import { needsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { killProcesses } from '../support/processes.ts';
import { requirePrograms } from '../support/programs.ts';
import { clientEnvironment } from '../system/clients/environment.ts';
import { startVolumeSite } from './direct/site.ts';

await requirePrograms('python-clients', 'bash', 'openssl', 'qemu-img', 'nbdcopy', 'fio', 'e2fsck');
// The command keeps its first endpoint, so the server must return at the same address.
const site = await startVolumeSite([`--listen=${await freeAddress()}`]);
after(() => site[Symbol.asyncDispose]());
const MIB = 2 ** 20;
const env = () => ({ ...clientEnvironment(site.server()), HOME: site.path('home') });
const run = (program: string, ...args: string[]) =>
  promisify(execFile)(program, args, { cwd: site.path('') });
const killHost = () => killProcesses(site.server().pid, 'volume-host/main');
const canMount =
  process.getuid?.() === 0 && existsSync('/dev/fuse') && spawnSync('losetup', ['--find']).status === 0;

const attach = (VolumeId: string) =>
  site.ec2('AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' });

async function attached(input: object = {}): Promise<string> {
  const id = await site.newVolume({ Encrypted: true, ...input });
  await attach(id);
  return id;
}

async function serve(id: string, ...args: string[]) {
  const child = spawn(process.execPath, [lockholmMain, 'volume', 'connect', id, '--json', ...args], {
    env: env(),
  });
  const exited = once(child, 'close').then(([code]) => code);
  let notices = '';
  child.stderr.on('data', (chunk) => {
    notices += chunk;
  });
  const [printed] = await Promise.race([once(child.stdout, 'data'), exited.then(() => assert.fail(notices))]);
  const { Socket: path, Uri: uri } = JSON.parse(printed) as Record<'Socket' | 'Uri', string>;
  const shown = (text: string) => waitFor(`the notice "${text}"`, async () => notices.includes(text));
  return {
    child,
    path,
    uri,
    exited,
    shown,
    [Symbol.asyncDispose]: async () => void (child.kill() && (await exited)),
  };
}

async function listen(onConnection: (socket: Socket) => void) {
  const server = createServer((socket) => onConnection(socket.on('error', () => undefined)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => void server.close(),
  };
}

/** Forwards connections to the volume host, and cuts each after it has carried `limit()` bytes. */
async function unreliableNetwork(VolumeId: string, limit: () => number) {
  const { Port } = JSON.parse(succeeded(await site.call('lockholm:GetVolumeConnection', { VolumeId })));
  const cuts = { count: 0 };
  const server = await listen((near) => {
    const far = connect(Port, '127.0.0.1').on('error', () => undefined);
    let left = limit();
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('close', () => to.destroy()).pipe(to);
      from.on('data', ({ length }) => {
        left -= length;
        if (left > 0 || from.destroyed) return;
        cuts.count += 1;
        from.destroy();
      });
    }
  });
  return { ...server, cuts };
}

test('fio verifies its writes although the network keeps failing', async () => {
  const id = await attached();
  using network = await unreliableNetwork(id, () => 6 * MIB);
  await using served = await serve(id, '--address', network.address);
  const job = ['--rw=randwrite', '--bsrange=512-64k', '--iodepth=8', '--size=24m', '--verify=crc32c'];
  await run('fio', '--name=volume', '--ioengine=nbd', `--uri=${served.uri}`, ...job);
  assert.ok(network.cuts.count > 4);
});

test('a read that is always cut off fails, and the connection stays usable', async () => {
  const id = await attached();
  using network = await unreliableNetwork(id, () => MIB);
  await using served = await serve(id, '--address', network.address);
  using nbd = await NbdClient.open(served.path);
  assert.equal((await nbd.request(READ, 0, 8 * MIB)).error, 5);
  assert.deepEqual(await nbd.read(0, 2), Buffer.alloc(2));
});

test(
  'a client outlasts a kill of the host and a restart of the server, and sees growth when it reopens',
  needsOneServer("kills the server's own volume host"),
  async () => {
    const id = await attached();
    await using served = await serve(id);
    assert.equal(statSync(served.path).mode & 0o777, 0o600);
    using nbd = await NbdClient.open(served.path);
    const data = randomBytes(32 * MIB);
    const writing = nbd.write(0, data);
    killHost();
    await writing;
    await site.ec2('ModifyVolume', { VolumeId: id, Size: 2 });
    await site.server().stop();
    const reading = nbd.read(0, data.length);
    await served.shown('requests wait');
    await site.use('data');
    assert.ok((await reading).equals(data));
    const { stdout } = await run('qemu-img', 'info', '--output=json', served.uri);
    assert.equal(JSON.parse(stdout)['virtual-size'], 2 ** 31);
  },
);

test(
  'with a disabled key, requests wait after a restart until it is enabled',
  needsOneServer("kills the server's own volume host"),
  async () => {
    const KeyId = await site.newKey();
    await using served = await serve(await attached({ KmsKeyId: KeyId }));
    using nbd = await NbdClient.open(served.path);
    await site.kms('DisableKey', { KeyId });
    await nbd.write(0, Buffer.from('kept'));
    killHost();
    await served.shown('InvalidKMSKey.InvalidState');
    const reading = nbd.read(0, 4);
    await site.kms('EnableKey', { KeyId });
    assert.equal(`${await reading}`, 'kept');
  },
);

test('a client of an ended attachment never writes to the next one', async () => {
  const VolumeId = await attached();
  await using served = await serve(VolumeId);
  using nbd = await NbdClient.open(served.path);
  served.child.kill('SIGSTOP');
  await site.ec2('DetachVolume', { VolumeId });
  using next = await site.attach(VolumeId);
  const refused = assert.rejects(nbd.request(WRITE, 0, Buffer.from('late')), /the connection is closed/);
  served.child.kill('SIGCONT');
  await refused;
  assert.equal(await served.exited, 1);
  await served.shown('was detached while it was in use');
  assert.deepEqual(await next.read(0, 4), Buffer.alloc(4));
  assert.ok(!existsSync(served.path));
});

test('old clients are served, and one that breaks the protocol loses only its own connection', async () => {
  await using served = await serve(await attached());
  using old = await NbdClient.greet(served.path);
  old.socket.write(optionBytes(1));
  assert.equal((await old.receive(10)).readBigUInt64BE(), 2n ** 30n);
  for (const bytes of [Buffer.alloc(28), requestBytes(WRITE, 0, 2 ** 31)]) {
    using bad = await NbdClient.open(served.path);
    bad.socket.write(bytes);
    assert.equal((await bad.rest()).length, 0);
  }
  assert.equal((await old.request(READ, 2 ** 30, 1)).error, 22);
  await old.write(0, Buffer.from('fine'));
});

test('a socket is replaced only if its process is gone, and errors say what to do', async () => {
  const id = await site.newVolume();
  const failure = async (...args: string[]) => {
    const { code, stderr } = await lockholm(['volume', 'connect', id, ...args], { env: env() });
    assert.equal(code, 1);
    return stderr;
  };
  assert.match(await failure('--background'), /^lockholm: IncorrectState: .* aws ec2 attach-volume\.\n$/);
  await attach(id);
  assert.match(await failure('--address', '127.0.0.1:1'), /ECONNREFUSED.*--address/);
  assert.match(await failure('--socket', site.path('credentials')), /exists/);
  assert.match(await failure('--socket', site.path('absent/disk.sock')), /There is no folder/);
  await using first = await serve(id);
  assert.match(await failure(), /is being served already/);
  first.child.kill('SIGKILL');
  await first.exited;
  await using second = await serve(id);
  await site.ec2('DetachVolume', { VolumeId: id });
  assert.equal(await second.exited, 0);
});

test('a server with a trusted certificate instead of the key is refused', async () => {
  const key = site.path('key.pem');
  const cert = site.path('cert.pem');
  const names = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=IP:127.0.0.1,DNS:localhost'];
  await run(
    'openssl',
    'req',
    '-x509',
    '-newkey',
    'ed25519',
    '-nodes',
    '-keyout',
    key,
    '-out',
    cert,
    ...names,
  );
  let received = 0;
  using impostor = await listen(async (socket) => {
    socket.write('NBDMAGICIHAVEOPT\0\x03');
    while (socket.read(20) === null) await once(socket, 'readable');
    socket.write(Buffer.concat([be(8, 0x3e889045565a9n), be(4, 5), be(4, 1), be(4, 0)]));
    const secure = new TLSSocket(socket, {
      isServer: true,
      key: readFileSync(key),
      cert: readFileSync(cert),
    });
    secure
      .on('error', () => undefined)
      .on('data', ({ length }) => {
        received += length;
        secure.destroy();
      });
  });
  const { stderr } = await lockholm(['volume', 'connect', await attached(), '--address', impostor.address], {
    env: { ...env(), NODE_EXTRA_CA_CERTS: cert },
  });
  assert.equal(received, 0);
  assert.match(stderr, /does not have the attachment's key/);
});

test('a mounted ext4 is clean and complete after kills of the host', {
  skip:
    (!canMount && 'needs root, FUSE and loop devices') ||
    needsOneServer("kills the server's own volume host").skip,
}, async () => {
  await using served = await serve(await attached());
  const cwd = site.path('ext4');
  mkdirSync(cwd);
  writeFileSync(`${cwd}/file`, randomBytes(MIB));
  const script = `
    mkdir fuse mnt
    nbdfuse fuse/disk '${served.uri}' &
    until [ -e fuse/disk ]; do sleep 0.1; done
    trap 'umount -l mnt fuse 2> /dev/null || true' EXIT
    mkfs.ext4 -q fuse/disk 256M
    mount -o loop,errors=remount-ro fuse/disk mnt
    n=0
    until [ -e stop ]; do cp file mnt/$((n++ % 100)); sync -f mnt; touch wrote-$n; done
    umount mnt
    e2fsck -fn fuse/disk
    mount -o loop,ro fuse/disk mnt
    for each in mnt/[0-9]*; do cmp file $each; done`;
  let isRunning = true;
  const ran = runShell(script, { cwd, env: env() }).finally(() => {
    isRunning = false;
  });
  for (let kills = 0, n = 2; kills < 3 && isRunning; kills++) {
    await waitFor(`write ${n}`, async () => !isRunning || existsSync(`${cwd}/wrote-${n}`));
    killHost();
    while (existsSync(`${cwd}/wrote-${n}`)) n++;
    n += 3;
  }
  writeFileSync(`${cwd}/stop`, '');
  const { code, stdout, stderr } = await ran;
  assert.equal(code, 0, stdout + stderr);
});

test('the commands of the guide work, and leave no plaintext in the data folder', async () => {
  const blocks = shellBlocks('docs/storage/ebs-volumes.md').filter(
    (block) => !block.includes('aws ebs ') && (canMount || !block.includes('mount ')),
  );
  const other = await lockholm(['account', 'create', '--json', '--data', site.server().data]);
  // The guide relies on the default of a new account, which this site has turned off.
  await site.ec2('EnableEbsEncryptionByDefault', {});
  const cwd = site.path('guide');
  mkdirSync(cwd);
  const { code, stdout, stderr } = await runShell([lockholmFunction, ...blocks].join('\n'), {
    cwd,
    env: { ...env(), LOCKHOLM_DATA: site.server().data, OTHER_ACCOUNT: JSON.parse(other.stdout).AccountId },
  });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /mount -o loop.*Images are identical/s);
  await waitFor('the removal of the socket', async () => !existsSync(`${cwd}/disk.sock`));
  for (const [name, text] of await filesIn(site.server().volumes))
    assert.doesNotMatch(text, /attack at dawn|lost\+found/, name);
  assert.doesNotMatch(stderr + site.server().logged(), /ExperimentalWarning/);
});
