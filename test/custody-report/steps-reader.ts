/** A user who carries out the steps that `custody ask` prints, on two machines. */
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { AskCustodyResponse, CompareEncryptionResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { authorityPath } from '../../src/operator/tls/authority-files.ts';
import { shiftedClock } from '../support/shifted-clock.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { createTwoMachines, type Machine } from './two-machines.ts';

const SUBJECT = 's3://papers';
const SERVING = / serves http/;
const CODE = /key-host@[^\s']+/;
const SEPARATE_DISKS = import.meta.resolve('../support/separate-disks.ts');
export const PUBLIC = '--listen 10.0.0.1:4566 --tls auto';

/** A person with data on a server, and a second machine of their own. */
class Reader {
  readonly #server: Machine;
  readonly #own: Machine;
  /** Where the reader asks, and the flags of a tenant. */
  #desk: Machine;
  #profile = '';
  #stopServer = async () => {};
  #flags = '';
  #drill = '';
  /** The commands that `init` has printed for a seal that needs people. */
  #quorumSteps: readonly string[] = [];
  #hasMoved = false;
  readonly #advice = new Set<string>();
  readonly #values: Record<string, string>;

  constructor(server: Machine, own: Machine, disk: string) {
    [this.#server, this.#own, this.#desk] = [server, own, server];
    this.#values = {
      SERVER_ADDRESS: server.address,
      HSM_ADDRESS: own.address,
      KEY_HOST: own.address,
      KEY_FILE: 'key-host-key',
      SEAL_COPY: 'seal-copy',
      RECOVERY_FOLDER: join(disk, 'recovery'),
      SERVER_URL: `https://${own.address}:4566`,
      SEAL_FILE: 'seal/seal',
      BACKUP_FOLDER: 'backup',
      BUCKET_URL: 's3://store/own',
      BUCKET_ENDPOINT: `https://${server.address}:4566`,
      BUCKET_CREDENTIALS: join(server.home, 'data/credentials'),
      PROFILE: 'shop',
      YOUR_COUNTRY: 'DE',
      DATA_FOLDER: 'data',
      REMOVABLE_DISK: disk,
    };
  }

  async restart(flags: string): Promise<void> {
    await this.#stopServer();
    this.#flags = flags;
    const serve = `serve --config lockholm.yaml --console-listen off ${flags}`;
    this.#stopServer = await this.#server.start(serve.trim(), SERVING);
  }

  async becomeTenant(): Promise<void> {
    await this.#server.run(`lockholm account create --name shop --out ${this.#own.home}/shop.join`);
    await this.#own.run(
      'lockholm login shop.join; lockholm custody declare --profile shop --jurisdiction DE',
    );
    [this.#desk, this.#profile] = [this.#own, '--profile shop'];
  }

  storeData(): Promise<string> {
    return this.#desk.run(`echo salaries > paper
      aws s3 mb ${SUBJECT} ${this.#profile}
      aws s3 cp paper ${SUBJECT} ${this.#profile}`);
  }

  /** Follows the advice against `who` until there is none, and returns the levels on the way. */
  async follow(who: string): Promise<string> {
    const question = () => `lockholm custody ask '${who}' ${SUBJECT} ${this.#profile}`;
    const ask = async (flag: string) => {
      const { stdout, stderr } = await this.#desk.attempt(`${question()} ${flag}`);
      return stdout || assert.fail(stderr);
    };
    let answer: AskCustodyResponse = JSON.parse(await ask('--json'));
    const levels = [answer.Level];
    while (answer.After !== undefined) {
      const { Next, After } = answer;
      assert.ok(!this.#advice.has(Next), `advised twice: ${Next}`);
      this.#advice.add(Next);
      const steps = [...(await ask('--steps')).matchAll(/^ +\d+\. (.*)$/gm)].map(([, step = '']) => step);
      assert.ok(steps.length > 0 && new Set(steps).size === steps.length, steps.join('\n'));
      for (const step of steps) await this.#carryOut(this.#fillIn(step));
      if (this.#hasMoved) [this.#desk, this.#profile] = [this.#own, ''];
      answer = JSON.parse(await ask('--json'));
      assert.equal(answer.Level, After.Level, `${Next}\n${steps.join('\n')}\n${answer.Because}`);
      levels.push(answer.Level);
    }
    return levels.join(', ');
  }

  /** Runs a command where the reader asks, and returns its output whatever the exit code. */
  async type(command: string): Promise<string> {
    const { stdout, stderr } = await this.#desk.attempt(`${command} ${this.#profile}`);
    return stdout || assert.fail(stderr);
  }

  /** Asks whether the provider can obtain the key material, and returns the answer with its steps. */
  async askAboutMaterial(subject = SUBJECT) {
    const shown = await this.type(`lockholm custody ask provider ${subject} --question material --steps`);
    const [, answer] = /^\S+: provider, material: ([^:]+):/.exec(shown) ?? assert.fail(shown);
    const steps = [...shown.matchAll(/^ {2}\d+\. (.*)$/gm)].map(([, step = '']) => step);
    return { answer, steps, shown };
  }

  /** Carries out one printed step, and returns the output of its command. */
  carryOut(step: string): Promise<unknown> {
    return this.#carryOut(this.#fillIn(step));
  }

  /** Restarts the server with its clock set to this time, in milliseconds since the epoch. */
  async restartAt(time: number): Promise<void> {
    const clock = shiftedClock(join(this.#server.home, 'clock.cjs'), time - Date.now());
    Object.assign(this.#server.env, clock, { LOCKHOLM_ON_DEMAND_BACKUPS: '/' });
    await this.restart(this.#flags);
    // After a jump of the clock, the server prunes nothing until the operator confirms the time. Another
    // start then saves the wait for its next attempt.
    await this.#server.run('lockholm admin clock acknowledge --yes');
    await this.restart(this.#flags);
  }

  /** Moves the data to HSMs on the second machine, by the steps of `custody compare`. */
  async moveToOwnHsms(): Promise<void> {
    const { Options }: CompareEncryptionResponse = JSON.parse(
      await this.#desk.run('lockholm custody compare --json'),
    );
    for (const step of Options.find(({ Id }) => Id === 'own-hsms')?.Steps ?? assert.fail())
      await this.#carryOut(this.#fillIn(step));
    await this.#desk.run(`lockholm key rekey ${SUBJECT} --key NEW_KEY; lockholm admin storage erase`);
  }

  /** Reports a theft, and returns the server's list of what remains before and after a revocation. */
  async recoverKeyHost(): Promise<readonly string[]> {
    const remaining = () => this.#server.run('lockholm custody report');
    await this.#own.run('lockholm seal rotate --permit');
    await this.#server.run('lockholm seal rotate --stolen --yes || test $? = 3');
    const before = await remaining();
    const printed = await this.#own.run('lockholm machine revoke-access; lockholm machine code');
    await this.#server.run(`echo ${CODE.exec(printed)?.[0]} | lockholm machine add -`);
    await this.#server.run('until lockholm key list; do sleep 1; done');
    return [before, await remaining()];
  }

  #fillIn(step: string): string {
    return step.replace(/\b[A-Z][A-Z_\d]+\b/g, (word) => this.#values[word] ?? word);
  }

  async #carryOut(step: string): Promise<unknown> {
    if (/^[a-z]/.test(step)) return this.#desk.run(step);
    for (const [pattern, action] of this.#workByHand) {
      const found = pattern.exec(step);
      if (found) return action(found[1] ?? '');
    }
    return assert.fail(`cannot carry out: ${step}`);
  }

  readonly #workByHand: readonly (readonly [RegExp, (part: string) => unknown])[] = [
    // These are already so, or only inform.
    [
      /^(?:Install Lockholm on a machine|Copy your AWS profile|Delete any older versions|Move all of|Consider the cost|Attach that disk|The writes of all accounts wait)/,
      () => {},
    ],
    [
      /^Install Lockholm on a second machine.* as (\S+)\. /,
      (copy) => this.#own.run(`cp ../first/data/seal ${copy}`),
    ],
    [/^On the key host: (lockholm init .*)/, (init) => this.#startKeyHost(init)],
    [/^On the key host: (.*)/, (command) => this.#own.run(command)],
    [/^Make sure that it runs, and stop the server/, () => this.#stopServer()],
    [/^On the stopped server: (.*)/, (command) => this.#server.run(command)],
    [/^Start the server\.$/, () => this.restart(this.#flags)],
    [/^(?:Ask the operator to run|On the server): (.*)/, (command) => this.#server.run(command)],
    [/^Restart the server so .*: (.*)/, (flags) => this.restart(flags)],
    [/^Move the file hsms.join .*: (.*)/, (join) => this.#own.run(`mv ../first/hsms.join .; ${join}`)],
    [/^On that machine: (lockholm init .*)/, (init) => this.#startHsmHost(init)],
    [/^On .*, with the disk for the secrets connected: (.*)/, (create) => this.#createStore(create)],
    [/^Have three people each run age-keygen/, () => this.#createAgeKeys()],
    [
      /^Copy the new seal to that disk/,
      () => this.#server.run(`cp data/seal ${this.#values.REMOVABLE_DISK}`),
    ],
    [/^On your own premises, set up a server .*: (lockholm init .*)/, (init) => this.#createOwnServer(init)],
    [/^Follow all the steps that lockholm init prints/, () => this.#startOwnServer()],
    [
      /^Put the new server’s recovery folder in a safe/,
      () => this.#own.run(this.#fillIn('mv RECOVERY_FOLDER REMOVABLE_DISK/safe')),
    ],
    [/^Copy the data to the new server/, () => this.#copyData()],
    [
      /^Check that the copy is complete, and repeat the restore drill/,
      () => this.#own.run(this.#fillIn(this.#drill)),
    ],
    [
      /^Delete the data on the old server/,
      () => this.#desk.run(`aws s3 rm ${SUBJECT}/paper ${this.#profile}`),
    ],
  ];

  async #startKeyHost(init: string): Promise<void> {
    const printed = await this.#own.run(`${init} --folder service`);
    this.#values.CODE = CODE.exec(printed)?.[0] ?? assert.fail(printed);
    this.#own.env.LOCKHOLM_CONFIG = 'service/lockholm.yaml';
    await this.#own.run('lockholm admin set allow-single-disk=yes');
    await this.#own.start('serve', / keeps keys at /);
  }

  /** With `--folder`, `init` starts no service. */
  async #startHsmHost(init: string): Promise<void> {
    await this.#own.run(`${init} --folder hsms`);
    await this.#own.start('serve --config hsms/lockholm.yaml', / keeps HSMs at /);
  }

  /** Without a terminal, the command cannot wait for the disk, and prints how to record its removal. */
  async #createStore(create: string): Promise<void> {
    const printed =
      await this.#own.run(`export LOCKHOLM_CONFIG=hsms/lockholm.yaml TEST_DISKS=${this.#values.REMOVABLE_DISK}
      NODE_OPTIONS=--import=${SEPARATE_DISKS} ${create}`);
    await this.#own.run(/aws cloudhsmv2 tag-resource .*/.exec(printed)?.[0] ?? assert.fail(printed));
  }

  async #createAgeKeys(): Promise<void> {
    for (const person of [1, 2, 3]) {
      const file = join(this.#values.REMOVABLE_DISK ?? '', `${person}.key`);
      this.#values[`KEY_FILE_${person}`] = file;
      this.#values[`PUBLIC_KEY_${person}`] = (
        await this.#own.run(`age-keygen -o ${file}; age-keygen -y ${file}`)
      ).trim();
    }
  }

  /** The old server is the provider's S3 store. */
  async #createOwnServer(init: string): Promise<void> {
    assert.ok(this.#flags.includes(PUBLIC));
    await this.#server.run('aws s3 mb s3://store');
    const authority = authorityPath(join(this.#server.home, 'data'));
    const printed = await this.#own.run(
      `${init} --folder own --allow-single-disk yes --objects-ca ${authority}`,
    );
    this.#drill = /lockholm backup drill.*/.exec(printed)?.[0] ?? assert.fail(printed);
    this.#own.env.LOCKHOLM_CONFIG = 'own/lockholm.yaml';
    this.#quorumSteps = init.includes('--seal-needs people')
      ? (printed.match(/^ {2}lockholm seal .*/gm) ?? [])
      : [];
  }

  async #startOwnServer(): Promise<void> {
    await this.#own.start('serve --console-listen off', SERVING);
    if (this.#quorumSteps.length > 0) await this.#createAgeKeys();
    for (const step of this.#quorumSteps) await this.#own.run(this.#fillIn(step));
    this.#hasMoved = true;
  }

  async #copyData(): Promise<void> {
    const copy = join(this.#own.home, 'copy');
    await this.#desk.run(`aws s3 cp ${SUBJECT}/paper ${copy} ${this.#profile}`);
    await this.#own.run(`export AWS_SHARED_CREDENTIALS_FILE=${this.#values.RECOVERY_FOLDER}/credentials
      aws s3 mb ${SUBJECT}; aws s3 mv copy ${SUBJECT}/paper`);
  }
}

/** Starts a server, and declares its set-up as the console's comparison page advises. */
export async function startReader(
  closing: AsyncDisposableStack,
  flags: string,
  setUp: string,
  beforeStart = '',
): Promise<Reader> {
  const folder = await temporaryFolder();
  closing.defer(() => folder.remove());
  const [server, own] = await createTwoMachines(closing, folder.path);
  server.env.AWS_SHARED_CREDENTIALS_FILE = 'data/credentials';
  server.env.AWS_CONFIG_FILE = 'data/config';
  const disk = join(folder.path, 'removable');
  await mkdir(disk);
  await writeFile(join(server.home, 'lockholm.yaml'), '{}');
  const reader = new Reader(server, own, disk);
  await server.run(beforeStart);
  await reader.restart(flags);
  await server.run(`lockholm custody declare ${setUp}`);
  return reader;
}
