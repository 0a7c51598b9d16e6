/** A server with a custom key store, whose HSMs a test can lose in various ways. */

import assert from 'node:assert/strict';
import { existsSync, lstatSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { cp, mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { SECRETS_TAG } from '../../../src/base/aws/secrets-tag.ts';
import * as cloudhsm from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import * as kms from '../../../src/base/aws/shapes/kms.ts';
import { ApiClient, ApiFailure } from '../../../src/cli/client/api-client.ts';
import { loadProfile } from '../../../src/cli/client/api-profile.ts';
import { freeAddress, reservePorts } from '../../support/free-address.ts';
import { type HeartbeatReceiver, startHeartbeatReceiver } from '../../support/heartbeat-receiver.ts';
import { type HsmMachine, spawnHsmMachine, startHsmMachine, withHsmsAt } from '../../support/hsm-machine.ts';
import { waitFor } from '../../support/polling.ts';
import { type Followed, runPrinted } from '../../support/printed-commands.ts';
import { startProcess, type TestServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

export const PLACES = ['the server', 'the operator’s host', 'a tenant’s host'] as const;
export type Place = (typeof PLACES)[number];

export interface StoreKey {
  readonly id: string;
  readonly ciphertext: Uint8Array | undefined;
}

const PLAINTEXT = 'papers';

export class Site {
  readonly place: Place;
  readonly hasBackup: boolean;
  readonly heartbeat: HeartbeatReceiver;
  clusterId = '';
  readonly #folder: Awaited<ReturnType<typeof temporaryFolder>>;
  #listen = '';
  #hostListen = '';
  #hsmPort = 0;
  #server: TestServer | undefined;
  #logged = () => '';
  #host: HsmMachine | undefined;
  #api: ApiClient | undefined;

  private constructor(
    place: Place,
    hasBackup: boolean,
    folder: Awaited<ReturnType<typeof temporaryFolder>>,
    heartbeat: HeartbeatReceiver,
  ) {
    this.heartbeat = heartbeat;
    this.place = place;
    this.hasBackup = hasBackup;
    this.#folder = folder;
  }

  /** Starts a server, and creates the key store `vault` for the account `shop`. */
  static async start(place: Place, hasBackup: boolean): Promise<Site> {
    const site = new Site(place, hasBackup, await temporaryFolder(), await startHeartbeatReceiver());
    await site.#setUp().catch((error: unknown) => site.stop().then(() => Promise.reject(error)));
    return site;
  }

  async #setUp(): Promise<void> {
    [this.#listen, this.#hostListen, this.#hsmPort] = [
      await freeAddress(),
      await freeAddress(),
      await reservePorts(),
    ];
    await Promise.all(['home', 'private'].map((name) => mkdir(this.path(name))));
    await writeFile(this.path('server.yaml'), 'hsm-allow-list: [127.0.0.1]\nadmin-listen: 127.0.0.1:0\n');
    if (this.hasBackup) await this.succeed('lockholm backup init repository');
    if (this.place === 'the operator’s host') await this.startHost();
    await this.startServer();
    await this.succeed('lockholm account create --name shop --out shop.join --data server');
    await this.succeed('lockholm login shop.join');
    this.#api = new ApiClient(await loadProfile({ data: this.path('server'), profile: 'shop' }, this.#env));
    if (this.place === 'a tenant’s host') {
      await this.succeed(`lockholm init --as tenant-hsm-host --profile shop ${this.initFlags}`);
      await this.startHost();
    }
    await this.succeed('lockholm key-store create vault --secrets home/lockholm-secrets');
    this.clusterId = (await this.store()).CloudHsmClusterId ?? '';
    // No loss affects that folder.
    const TagList = [{ Key: SECRETS_TAG, Value: 'elsewhere' }];
    await this.api.call(cloudhsm, 'TagResource', { ResourceId: this.clusterId, TagList });
  }

  path(...names: string[]): string {
    return join(this.#folder.path, ...names);
  }

  get #env() {
    return {
      HOME: this.path('home'),
      AWS_PROFILE: 'shop',
      AWS_CONFIG_FILE: this.path('home', 'config'),
      AWS_SHARED_CREDENTIALS_FILE: this.path('home', 'credentials'),
    };
  }

  get api(): ApiClient {
    return this.#api ?? assert.fail('the site has not started');
  }

  /** The flags with which the tenant has set up its host. */
  get initFlags(): string {
    return `--provider nobody --listen ${this.#hostListen}`;
  }

  /** The flags with which `lockholm hsm` logs in as the administrator. */
  get asAdmin(): string {
    return `--key-store vault --user admin --password-file home/lockholm-secrets/${this.clusterId}.txt`;
  }

  /**
   * The folder that is reverted or lost with the HSMs' machine. On the server, it has only the HSMs' files.
   */
  get machineFolder(): string {
    if (this.place === 'the server') return this.path('server-hsm-files');
    return this.place === 'a tenant’s host' ? this.path('home', 'lockholm-hsms') : this.path('host');
  }

  /** The folder with the files of the CloudHSM backups. */
  get backupsFolder(): string {
    if (this.place === 'the server') return this.path('server', 'hsm-backups');
    return join(this.machineFolder, this.place === 'a tenant’s host' ? 'data' : '', 'hsm-backups');
  }

  /** The log of the server's last run. */
  get serverLog(): string {
    return this.#logged();
  }

  get isHostRunning(): boolean {
    return this.#host !== undefined;
  }

  run(command: string): Promise<Followed> {
    return runPrinted(command, { cwd: this.#folder.path, env: this.#env });
  }

  async succeed(command: string): Promise<string> {
    const { code, output } = await this.run(command);
    assert.equal(code, 0, `${command}\n${output}`);
    return output;
  }

  /** Runs an operator's command on the server. */
  operate(words: string): Promise<Followed> {
    return this.run(`lockholm ${words} --data server`);
  }

  administer(words: string): Promise<Followed> {
    const files = 'AWS_SHARED_CREDENTIALS_FILE=server/credentials AWS_CONFIG_FILE=server/config';
    return this.run(`export ${files}; lockholm ${words} --profile default`);
  }

  async startServer(): Promise<void> {
    const hsmPort = this.#hsmPort;
    // The server has its own copy of the host's key, which a loss of the host does not affect.
    const keyFile = this.path('hsm-host-key');
    if (this.place === 'the operator’s host') await cp(this.#host?.keyFile ?? assert.fail(), keyFile);
    const args = [
      ...['--config', this.path('server.yaml'), '--seal', this.path('private', 'seal')],
      ...(this.hasBackup ? ['--backup', this.path('repository')] : []),
      ...(this.place === 'the operator’s host'
        ? withHsmsAt({ ...(this.#host ?? assert.fail()), keyFile, hsmPort })
        : ['--hsm-port', String(hsmPort)]),
    ];
    this.#server = await startProcess({
      data: this.path('server'),
      listen: this.#listen,
      args,
      env: this.heartbeat.env,
      isUnready: true,
    });
    this.#logged = this.#server.logged;
  }

  async stopServer(): Promise<void> {
    await this.#server?.stop();
    this.#server = undefined;
  }

  async startHost(): Promise<void> {
    const folder = this.machineFolder;
    this.#host =
      this.place === 'a tenant’s host'
        ? await spawnHsmMachine(['serve', '--config', join(folder, 'lockholm.yaml')], folder, this.#env)
        : await startHsmMachine(folder, this.#hostListen, { backupTarget: { kind: 'server' } });
  }

  /** Stops whatever runs the HSMs, and waits until the server has noticed. */
  async stopMachine(): Promise<void> {
    if (this.place === 'the server') return this.stopServer();
    await this.#host?.stop();
    this.#host = undefined;
    await this.awaitHsms('the loss of the machine', ({ StateCode }) => StateCode === 'MACHINE_UNAVAILABLE');
  }

  /** Starts whatever runs the HSMs, and waits until each HSM has reported. */
  async startMachine(): Promise<void> {
    await (this.place === 'the server' ? this.startServer() : this.startHost());
    await this.awaitHsms(
      'the start of the HSMs',
      ({ StateCode }) => StateCode !== 'MACHINE_UNAVAILABLE' && StateCode !== 'STARTING',
    );
  }

  async hsms(): Promise<readonly cloudhsm.Hsm[]> {
    const Filters = { clusterIds: [this.clusterId] };
    return (await this.api.call(cloudhsm, 'DescribeClusters', { Filters })).Clusters?.[0]?.Hsms ?? [];
  }

  /** Waits until `isDone` holds for every HSM. `prompt` runs before each look. */
  async awaitHsms(what: string, isDone: (hsm: cloudhsm.Hsm) => boolean, prompt?: () => Promise<unknown>) {
    await waitFor(what, async () => {
      await prompt?.();
      return (await this.hsms()).every(isDone);
    });
  }

  async store(): Promise<kms.CustomKeyStoresListEntry> {
    return (await this.api.call(kms, 'DescribeCustomKeyStores', {})).CustomKeyStores?.[0] ?? assert.fail();
  }

  /** Returns the folder of an HSM's files. */
  hsmFolder(hsmId = ''): string {
    const names = readdirSync(this.machineFolder, { recursive: true, encoding: 'utf8' });
    const log =
      names.find((name) => name.endsWith(join(hsmId, 'log'))) ?? assert.fail(`${hsmId} has no files`);
    return dirname(join(this.machineFolder, log));
  }

  /** Flips a bit in the middle of an HSM's log of users and keys. */
  alter(hsmId: string | undefined): void {
    const path = join(this.hsmFolder(hsmId), 'log');
    const bytes = readFileSync(path);
    const middle = bytes.length >> 1;
    writeFileSync(path, bytes.with(middle, (bytes[middle] ?? 0) ^ 1), { flag: 'r+' });
  }

  /** Replaces the folder `to` with a copy of `from`. */
  async copy(from: string, to: string): Promise<void> {
    await rm(to, { recursive: true, force: true });
    await cp(from, to, {
      recursive: true,
      filter: (path) => existsSync(path) && !lstatSync(path).isSocket(),
    });
  }

  async createKey(): Promise<StoreKey> {
    const request = {
      Origin: 'AWS_CLOUDHSM',
      CustomKeyStoreId: (await this.store()).CustomKeyStoreId,
    } as const;
    const id = (await this.api.call(kms, 'CreateKey', request)).KeyMetadata?.KeyId ?? '';
    const { CiphertextBlob } = await this.api.call(kms, 'Encrypt', {
      KeyId: id,
      Plaintext: Buffer.from(PLAINTEXT),
    });
    return { id, ciphertext: CiphertextBlob };
  }

  async decrypts({ id, ciphertext }: StoreKey): Promise<boolean> {
    try {
      const { Plaintext } = await this.api.call(kms, 'Decrypt', { KeyId: id, CiphertextBlob: ciphertext });
      return String(Plaintext) === PLAINTEXT;
    } catch (error) {
      if (error instanceof ApiFailure) return false;
      throw error;
    }
  }

  /** Makes a CloudHSM backup, as the daily job does, and returns its id. */
  async backUp(): Promise<string> {
    const { code, output } = await this.operate(`hsm backup --cluster-id ${this.clusterId}`);
    assert.equal(code, 0, output);
    return /backup-\w+/.exec(output)?.[0] ?? assert.fail(output);
  }

  async stop(): Promise<void> {
    await Promise.all([this.stopServer(), this.#host?.stop()]);
    await Promise.all([this.#folder.remove(), this.heartbeat[Symbol.asyncDispose]()]);
  }
}
