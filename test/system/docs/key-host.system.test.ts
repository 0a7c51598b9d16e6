/**
 * Runs every block of docs/deployment/key-host.md, and replaces the key host as hosts.md says. Each
 * machine is a folder, and this file takes the place of systemd. The tests of a suite run in their order.
 * test/system/platforms/life-cycle.platform.test.ts does the set-up and the loss on machines with systemd.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { DecryptCommand, EncryptCommand, KMSClient } from '@aws-sdk/client-kms';
import { createSealFile } from '../../../src/keys/seal/file/file.ts';
import { lockholm } from '../../support/command-line.ts';
import { lockholmFunction, runShell, shellBlocks } from '../../support/documents.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { reservePorts } from '../../support/free-address.ts';
import { waitFor } from '../../support/polling.ts';

// Subjects: src/server/key-host/ src/keys/hosts/ src/keys/seal/ src/cli/commands/machine
// Subjects: src/cli/commands/init src/cli/commands/seal docs/deployment/key-host.md docs/deployment/hosts.md

const root = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-key-host-page-')));
const apiPort = await reservePorts();
const [adminPort, hostPort, secondPort] = [apiPort + 1, apiPort + 2, apiPort + 3];
const at = (...path: readonly string[]): string => join(root, ...path);

/** Returns the arguments of a command line. */
const wordsOf = (line: string): string[] =>
  (line.match(/'[^']*'|\S+/g) ?? []).slice(1).map((word) => word.replaceAll("'", ''));

/** The code that the key host has printed last. */
let lastCode = '';

/** A folder with the paths of a machine. `lockholm init` installs into it, as for a user. */
class Machine {
  readonly #name: string;
  readonly #running: ChildProcess[] = [];

  constructor(name: string) {
    this.#name = name;
    this.#create();
  }

  path(path: string): string {
    return at(this.#name, path);
  }

  get #options() {
    const files = { HOME: this.path('.'), AWS_SHARED_CREDENTIALS_FILE: CREDENTIALS };
    return { cwd: this.path('.'), env: { ...programEnvironment, ...files } };
  }

  #create(): void {
    mkdirSync(this.path('mnt/seal'), { recursive: true, mode: 0o755 });
  }

  /** Runs the commands of a block, and returns their output. */
  async follow(block: string): Promise<string> {
    let output = '';
    for (const line of block.replaceAll(/\\\n +/g, '').match(/^\w.*/gm) ?? []) {
      if (line.startsWith('systemctl')) await (line.includes(' stop ') ? this.stop() : this.start());
      else if (line.startsWith('lockholm serve')) await this.#spawn(wordsOf(this.#adapt(line)));
      else output += await this.#run(line);
    }
    return output;
  }

  async #run(line: string): Promise<string> {
    const { code, stdout, stderr } = await runShell(
      `${lockholmFunction}\n${this.#adapt(line)}`,
      this.#options,
    );
    assert.equal(code, 0, `${line}\n${stdout}${stderr}`);
    lastCode = /key-host@\S+/.exec(stdout)?.[0] ?? lastCode;
    // Only a service of the system is started by `init` itself.
    if (this === keyHost && line.startsWith('lockholm init')) await this.start();
    return stdout;
  }

  #adapt(line: string): string {
    const listen = this === keyHost ? `--listen 127.0.0.1:${hostPort}` : SERVER_LISTEN;
    return line
      .replaceAll(/ \/(?=mnt|media|run)/g, ` ${this.path('.')}/`)
      .replace('/var/lib/lockholm-seal', this.path('service/seal'))
      .replace('CODE', lastCode)
      .replace('lockholm init', `$& --folder service ${line.includes('--restore') ? '' : listen}`)
      .replace('keys.example.com:4566', `127.0.0.1:${apiPort}`)
      .replace(/(?:vault\.example\.com|0\.0\.0\.0):4572/, `127.0.0.1:${secondPort}`)
      .replace('10.0.0.5', '127.0.0.1');
  }

  /** Runs a command that must exit with `code`, and returns its output. */
  async expect(code: number, line: string): Promise<string> {
    const [, input = '', command = ''] = /^(?:echo (\S+) \| )?(.*)/s.exec(this.#adapt(line)) ?? [];
    const outcome = await lockholm(wordsOf(command), { ...this.#options, ...(input && { input }) });
    assert.equal(outcome.code, code, `${line}\n${outcome.stdout}${outcome.stderr}`);
    return outcome.stdout + outcome.stderr;
  }

  /** Returns what `doctor` reports as problems, apart from those that a folder cannot avoid. */
  async problems(): Promise<string> {
    const { Findings } = JSON.parse(await this.expect(1, 'lockholm doctor --json'));
    const unavoidable = ['service', 'timer', 'clock', 'disks', 'credentials', 'data', 'swap'];
    return (Findings as Record<string, string>[])
      .filter(({ Level }) => Level === 'problem')
      .filter(({ Check = '' }) => !unavoidable.includes(Check))
      .filter(({ Detail = '' }) => !/same disk|in memory|is this machine/.test(Detail))
      .map(({ Check, Detail }) => `${Check}: ${Detail}`)
      .join('\n');
  }

  /** Runs the command of the unit that `init` has written. */
  start(): Promise<void> {
    const unit = readFileSync(this.path('service/lockholm.service'), 'utf8');
    const [, words = ''] = /^ExecStart=\S+ (.*)/m.exec(unit) ?? [];
    return this.#spawn(words.split(' '));
  }

  async #spawn(words: readonly string[]): Promise<void> {
    const child = spawn(process.execPath, [lockholmMain, ...words], this.#options);
    this.#running.push(child);
    let log = '';
    child.stderr.on('data', (chunk) => {
      log += chunk;
    });
    const [output] = await Promise.race([once(child.stdout, 'data'), once(child, 'close')]);
    assert.match(String(output), /^Lockholm/, log);
  }

  /** Stops the programs that were started last. By default those are all. */
  async stop(count = this.#running.length): Promise<void> {
    for (const child of this.#running.splice(-count)) if (child.kill()) await once(child, 'close');
  }

  /** Replaces the machine with an empty one, which has these of its disks. */
  async replace(...disks: readonly string[]): Promise<void> {
    await this.stop();
    for (const disk of disks) cpSync(this.path(disk), at('kept', disk), { recursive: true });
    rmSync(this.path('.'), { recursive: true });
    this.#create();
    for (const disk of disks) cpSync(at('kept', disk), this.path(disk), { recursive: true });
    rmSync(at('kept'), { recursive: true, force: true });
  }
}

const SERVER_LISTEN = `--allow-single-disk yes --admin-listen 127.0.0.1:${adminPort} --console-listen off`;
const CREDENTIALS = at('server/media/safe/lockholm/credentials');
const server = new Machine('server');
const keyHost = new Machine('key-host');
after(async () => {
  await server.stop();
  await keyHost.stop();
  rmSync(root, { recursive: true, force: true });
});

const blocks = shellBlocks('docs/deployment/key-host.md');
const [setUpHost, setUpServer, moveToHost, moveServer, permit, rotate, renewCopy] = blocks;
const [revokeAccess, newCode, addCode, showUses, secondHost, drillWithSecond, ...unused] = blocks.slice(7);
const lostBlock = (page: string, machine: string) =>
  shellBlocks(`docs/${page}.md`).find((block) => block.startsWith(`# On the new ${machine}\n`));

/** Runs each block on the machine that its first line names. */
async function follow(...all: readonly (string | undefined)[]): Promise<string> {
  let output = '';
  for (const block of all) {
    assert.ok(block);
    output += await (/^# .*key host\n/.test(block) ? keyHost : server).follow(block);
  }
  return output;
}

function kms(): KMSClient {
  const profile = readFileSync(CREDENTIALS, 'utf8');
  const [, accessKeyId = '', secretAccessKey = ''] =
    /key_id = (\S+)\n.*access_key = (\S+)/.exec(profile) ?? [];
  return new KMSClient({
    endpoint: `https://127.0.0.1:${apiPort}`,
    region: 'us-east-1',
    credentials: { accessKeyId, secretAccessKey },
    requestHandler: { httpsAgent: { ca: readFileSync(join(CREDENTIALS, '../ca.pem')), keepAlive: false } },
  });
}

let CiphertextBlob: Uint8Array | undefined;

async function encryptSecret(): Promise<void> {
  await server.expect(0, 'lockholm key create papers');
  const input = { KeyId: 'alias/papers', Plaintext: Buffer.from('secret') };
  ({ CiphertextBlob } = await kms().send(new EncryptCommand(input)));
}

async function assertSecretIsRead(): Promise<void> {
  await server.expect(0, 'lockholm admin wait --config service/lockholm.yaml');
  const { Plaintext = [] } = await kms().send(new DecryptCommand({ CiphertextBlob }));
  assert.equal(Buffer.from(Plaintext).toString(), 'secret');
}

const sealsOnServer = (): readonly string[] =>
  readdirSync(server.path('.'), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /^seal\b/.test(entry.name))
    .map(({ parentPath, name }) => join(parentPath, name));

const metrics = async (): Promise<string> => (await fetch(`http://127.0.0.1:${adminPort}/metrics`)).text();
const LIMIT = /protects keys, not data/;

test('the page has no block that is not run here', () => assert.deepEqual(unused, []));

describe('a new server with a key host', () => {
  test('one command sets up the key host, and repeating it changes nothing', async () => {
    assert.equal(setUpHost?.match(/^\w/gm)?.length, 1);
    assert.match(await follow(setUpHost), LIMIT);
    assert.deepEqual(readdirSync(keyHost.path('media/safe/key-host')).sort(), [
      'README.txt',
      'lockholm.yaml',
      'seal',
    ]);
    const [init = ''] = /^lockholm init.*/m.exec(setUpHost ?? '') ?? [];
    assert.match(await keyHost.expect(0, init), /nothing was changed/);
    assert.match(await keyHost.expect(2, `${init} --jurisdiction DE`), /--jurisdiction is for a server/);
  });

  test('init refuses a key host that is not there, and a seal beside one, before it writes anything', async () => {
    const [init = ''] = /^echo .*/m.exec(setUpServer?.replaceAll('\\\n', '') ?? '') ?? [];
    const elsewhere = lastCode.replace(`:${hostPort}`, `:${secondPort}`);
    assert.match(await server.expect(1, init.replace('CODE', elsewhere)), /cannot be reached/);
    assert.match(await server.expect(2, `${init} --seal /mnt/other/seal`), /cannot be combined with seal/);
    assert.ok(!existsSync(server.path('service')));
  });

  test('the server works, passes a drill, and has no seal', async () => {
    const output = await follow(setUpServer);
    assert.match(output, LIMIT);
    assert.match(output, /^ {2}lockholm backup drill\n.*The drill passed/ms);
    await encryptSecret();
    assert.deepEqual(sealsOnServer(), []);
    assert.match(
      await server.expect(0, 'lockholm status --details'),
      /^key host +127\.0\.0\.1:\d+, connected$/m,
    );
    assert.match(await metrics(), /lockholm_key_hosts\{state="available"\} 1/);
    assert.equal(await server.problems(), '');
    assert.equal(await keyHost.problems(), '');
  });

  test('a drill on the server takes neither a seal nor a share', async () => {
    assert.match(await server.expect(2, 'lockholm backup drill --seal copy'), /start a second key host/);
    assert.match(await server.expect(2, 'lockholm backup drill --share ana.key'), /must not see a share/);
  });

  test('after a rotation, doctor on the key host asks for a new copy, which a second key host proves', async () => {
    await follow(permit, rotate);
    assert.match(await keyHost.problems(), /^seal-copy: .* differs from the present seal\.$/);
    await follow(secondHost);
    const [drill = ''] = /^lockholm.*/m.exec(drillWithSecond ?? '') ?? [];
    assert.match(await server.expect(1, drill), /of generation 1, cannot decrypt the recovery point/);
    await keyHost.stop(1);
    await keyHost.expect(0, 'lockholm admin set allow-single-disk=yes');
    assert.match(await follow(renewCopy, secondHost, drillWithSecond), /The drill passed/);
    await keyHost.stop(1);
  });

  test('one command cuts the server off, and a new code resumes it', async () => {
    assert.match(await server.expect(2, 'lockholm machine revoke-access'), /Run this on its key host/);
    assert.match(await follow(showUses), /^arn:aws:kms:\S+ +ENCRYPT_DECRYPT +\S+ +used$/m);
    assert.match(await follow(revokeAccess), /^Disconnected 127\.0\.0\.1.*protects keys, not data/s);
    assert.match(await server.expect(1, 'lockholm backup drill'), /has another pre-shared key/);
    // The server learns the reason for the closed connection when it next tries to connect.
    const refused = /KeyHostUnavailable \(unready\): the key host has another/;
    await waitFor('the refusal', async () =>
      refused.test(await server.expect(1, 'lockholm status --details')),
    );
    assert.match(
      await server.expect(0, 'lockholm seal show'),
      /has another pre-shared key: run `lockholm machine code`/,
    );
    assert.match(await metrics(), /lockholm_key_hosts\{state="unavailable"\} 1/);
    assert.match(
      await server.problems(),
      /^server: The server is not ready: the key host.*\nseal: .*lockholm machine code.*$/,
    );
    await follow(newCode, addCode);
    await assertSecretIsRead();
  });

  test('access that was revoked while the key host was stopped stays revoked', async () => {
    await keyHost.stop();
    await follow(revokeAccess);
    await keyHost.start();
    assert.match(await server.expect(1, 'lockholm backup drill'), /has another pre-shared key/);
    await follow(newCode, addCode);
  });

  test('the data is read after the key host is lost, and the earlier key is not admitted', async () => {
    const earlier = readFileSync(server.path('mnt/seal/key-host-key'));
    await keyHost.replace('media/safe');
    await keyHost.follow(
      lostBlock('deployment/hosts', 'machine')?.replace('KIND', 'key-host') ?? assert.fail(),
    );
    await follow(addCode);
    assert.notDeepEqual(readFileSync(server.path('mnt/seal/key-host-key')), earlier);
    await assertSecretIsRead();
  });

  test('the data is read after the server is lost, and the new one has no seal', async () => {
    await server.replace('media/safe', 'mnt/backups');
    const restore = 'lockholm init --restore /media/safe/lockholm';
    assert.match(await server.expect(2, restore), /lockholm machine revoke-access/);
    await follow(
      revokeAccess,
      newCode,
      lostBlock('operations/recovery', 'server')?.replace(restore, 'echo CODE | $& --machine -'),
    );
    await server.follow('systemctl start lockholm\nlockholm backup promote --up-to-date');
    await assertSecretIsRead();
    assert.deepEqual(sealsOnServer(), []);
  });
});

describe('an existing server', () => {
  const [move = ''] = /^echo .*/m.exec(moveServer ?? '') ?? [];
  const seal = server.path('mnt/seal/seal');

  test('keeps its seal while it runs, and if the key host has another', async () => {
    await server.replace();
    await keyHost.replace();
    await follow(
      setUpServer
        ?.replace('echo CODE | ', '')
        .replace(/--machine .*key-host-key/, '--seal /mnt/seal/seal')
        .replace(/.*drill/, ''),
    );
    await encryptSecret();
    mkdirSync(keyHost.path('media/old/lockholm'), { recursive: true, mode: 0o700 });
    createSealFile(keyHost.path('media/old/lockholm/seal'));
    await follow(moveToHost);
    assert.match(await server.expect(1, move), /uses the data folder/);
    await server.stop();
    assert.match(await server.expect(2, move), /is not a current copy/);
    assert.ok(existsSync(seal));
  });

  test('moves its seal, and doctor reports what remains until that is done', async () => {
    await keyHost.replace('media/old');
    copyFileSync(seal, keyHost.path('media/old/lockholm/seal'));
    await follow(moveToHost);
    assert.match(await server.expect(2, move.replace(' --yes', '')), /add --yes/);
    assert.match(await follow(moveServer), LIMIT);
    await assertSecretIsRead();
    const copy = server.path('media/safe/lockholm/seal');
    assert.deepEqual(sealsOnServer(), [copy]);
    assert.match(await server.problems(), /^seal: The root key has been on a server.*\nseal-copy: Root here/);
    rmSync(copy);
    await follow(permit, rotate);
    assert.doesNotMatch(await server.problems(), /^seal/m);
    await assertSecretIsRead();
  });
});
