/** The installations whose machines the platform tests destroy, and what their tenant stores. */

import assert from 'node:assert/strict';
import type { Disk } from '../../support/disks.ts';
import type { Run } from '../../support/documents.ts';
import type { Machine, Network } from '../../support/machines.ts';
import { waitFor } from '../../support/polling.ts';
import { Host } from './hosts.ts';
import { TAG_SECRETS_ELSEWHERE } from './secrets.ts';

const RECOVERY = '/media/safe/lockholm';
const TENANT_FILES = ['.aws', '/srv/ca.pem'];
const FACTS = `--jurisdiction DE --provider nobody --recovery-folder ${RECOVERY}`;

export abstract class Site {
  protected readonly network: Network;
  /** The machine of the tenant's programs. It is never lost, and keeps the copies of the tenant's secrets. */
  tenant!: Machine;
  /** The key store in which the next key is created. */
  protected store = 'vault';
  protected readonly safe: Disk;
  #writes = 0;

  constructor(network: Network) {
    this.network = network;
    this.safe = network.createDisk(64);
  }

  abstract setUp(): Promise<void>;
  /** The server, or its nodes. */
  abstract get servers(): readonly [Machine, ...Machine[]];

  /** The machine on which the operator runs commands. */
  protected get operator(): Machine {
    return this.servers[0];
  }

  protected async start(name: string): Promise<Machine> {
    const machine = await this.network.startMachine(name);
    await machine.install();
    return machine;
  }

  /** Gives the tenant the first account's profile, under the names `default` and `shop`. */
  protected async giveProfile(ca: string): Promise<void> {
    const [profile = '', certificate = ''] = await Promise.all(
      [`${RECOVERY}/credentials`, ca].map((path) => this.operator.run(`cat ${path}`)),
    );
    const own = `${profile.replace(/^ca_bundle.*\n/m, '')}ca_bundle = /srv/ca.pem\n`;
    await this.tenant.run('cat > /srv/ca.pem', { input: certificate });
    await this.tenant.run('mkdir -p .aws; cat > .aws/credentials', {
      input: own + own.replace('[default]', '[shop]'),
    });
    await this.tenant.run('aws s3 mb s3://papers');
  }

  /**
   * Stores an object, and waits until the backup has it. Then creates a key in the HSMs and uses it, without
   * waiting.
   */
  async write(): Promise<void> {
    const n = ++this.#writes;
    await this.tenant.run(`
      head -c 200000 /dev/urandom > object-${n}
      aws s3 cp --quiet object-${n} s3://papers --sse aws:kms`);
    await this.awaitBackup('NewestPoint');
    await this.tenant.run(`
      lockholm key create key-${n} --key-store ${this.store}
      aws kms encrypt --key-id alias/key-${n} --plaintext $(printf 'secret ${n}' | base64) \\
        --query CiphertextBlob --output text > ciphertext-${n}`);
  }

  /** Waits until the backup has everything up to now, by one of the times in its status. */
  protected async awaitBackup(time: 'NewestPoint' | 'VolumesAsOf'): Promise<void> {
    const since = Date.now();
    // An idle server writes a point only once a minute, but a new key is saved at once.
    await this.tenant.run('aws kms create-key');
    const backup = async () => JSON.parse(await this.operator.run('lockholm status --json || true')).Backup;
    const isSaved = async () => {
      const seen = await backup();
      return seen.IncompletePoints === 0 && Date.parse(seen[time]) >= since;
    };
    await waitFor(`a backup with a later ${time}`, isSaved, { pauseMs: 500, describe: backup });
  }

  /** Tries once to use the newest key in the HSMs. */
  decryptNewest(): Promise<Run> {
    return this.tenant.attempt(
      `AWS_MAX_ATTEMPTS=1 aws kms decrypt --ciphertext-blob $(cat ciphertext-${this.#writes})`,
    );
  }

  async readAll(): Promise<void> {
    await this.tenant.waitFor(`
      rm -rf read
      aws s3 sync --quiet s3://papers read
      for n in $(seq ${this.#writes}); do
        cmp object-$n read/object-$n
        text=$(aws kms decrypt --ciphertext-blob $(cat ciphertext-$n) --query Plaintext --output text | base64 -d)
        [ "$text" = "secret $n" ]
      done`);
  }
}

/** A server with custodians, and with HSMs on its own machine. */
export class SingleServer extends Site {
  server!: Machine;
  #backup!: Disk;

  get servers() {
    return [this.server] as const;
  }

  async setUp(): Promise<void> {
    this.#backup = this.network.createDisk();
    this.tenant = await this.start('shop');
    await this.tenant.run(`for name in ana ben cho; do ssh-keygen -q -t ed25519 -N '' -f $name; done`);
    await this.#startServer();
    await this.server.run(`
      lockholm init --public-url https://keys.example.com:4566 --seal /mnt/seal/seal --backup /mnt/backups/lockholm \\
        ${FACTS} --custodians ana.pub,ben.pub,cho.pub
      systemctl enable --now lockholm
      for name in ana ben cho; do lockholm custodians approve /etc/lockholm/custodians.json --key $name --yes; done
      lockholm custodians run /etc/lockholm/custodians.json`);
    await this.giveProfile(`${RECOVERY}/ca.pem`);
    await this.tenant.copyTo(this.server, ...TENANT_FILES);
    await this.server.run('lockholm key-store create vault --profile shop --secrets lockholm-secrets');
    await this.server.copyTo(this.tenant, 'lockholm-secrets');
    await this.tenant.run(TAG_SECRETS_ELSEWHERE);
  }

  async #startServer(): Promise<void> {
    this.server = await this.start('keys');
    await this.server.mount(this.network.createDisk(64), '/mnt/seal');
    await this.server.mount(this.#backup, '/mnt/backups');
    await this.server.mount(this.safe, '/media/safe');
    // The custodians sign on this machine, so that the test need not carry the request around.
    await this.tenant.copyTo(this.server, '{ana,ben,cho}*');
  }

  async replaceServer(): Promise<Machine> {
    await this.server.destroy();
    await this.#startServer();
    return this.server;
  }

  /**
   * The tenant brings its profile and its secrets. The saved profile of the cluster was lost with the
   * machine.
   */
  async asTenantOnServer(script: string): Promise<void> {
    await this.tenant.copyTo(this.server, ...TENANT_FILES, 'lockholm-secrets');
    await this.server.run(script);
  }
}

/** A server with a key host. Its tenant can add an HSM host of its own. */
export class WithKeyHost extends Site {
  readonly keyHost = new Host(this.network, 'key-host', 'vault');
  readonly tenantHost = new Host(this.network, 'tenant-hsm-host', 'own');

  get servers() {
    return [this.tenant] as const;
  }

  async setUp(): Promise<void> {
    const [server] = await Promise.all([this.start('api'), this.keyHost.start()]);
    this.tenant = server;
    await server.mount(this.network.createDisk(64), '/mnt/seal');
    await server.mount(this.network.createDisk(), '/mnt/backups');
    await server.mount(this.safe, '/media/safe');
    const [code] = await this.keyHost.setUp(this.servers);
    await server.run(`
      echo ${code} | lockholm init --public-url https://api.example.com:4566 --machine - --key-file /mnt/seal/key-host-key \\
        --backup /mnt/backups/lockholm ${FACTS} --self-hosted yes --hsm-allow-list 10.0.0.0/8
      systemctl enable --now lockholm
      lockholm backup drill`);
    // The machines share the clock of the host, which may not be synchronised.
    await server.run('lockholm doctor --accept clock');
    await this.giveProfile(`${RECOVERY}/ca.pem`);
    await server.run('lockholm key-store create vault --profile shop --secrets lockholm-secrets');
    await this.tenant.run(TAG_SECRETS_ELSEWHERE);
  }

  /** Gives the user of the tenant's host its profile, and these files of the tenant's home folder. */
  async equipTenantHost(...files: readonly string[]): Promise<void> {
    await this.tenant.copyTo(this.tenantHost.machine, '/srv/ca.pem');
    const archive = await this.tenant.run(`tar -c .aws ${files.join(' ')} | base64`);
    await this.tenantHost.run('base64 --decode | tar -x', archive);
  }

  async addTenantHost(): Promise<void> {
    await this.tenantHost.start();
    await this.equipTenantHost();
    await this.tenantHost.setUp([]);
    this.store = 'own';
    await this.tenantHost.run('lockholm key-store create own --profile shop --secrets lockholm-secrets');
    const input = await this.tenantHost.run('tar -c lockholm-secrets | base64');
    await this.tenant.run('base64 --decode | tar -x --no-same-owner', { input });
    await this.tenant.run(TAG_SECRETS_ELSEWHERE);
  }
}

/**
 * Two nodes with a database, a volume host and a host of HSMs. A second Lockholm on the tenant's machine has
 * their buckets.
 */
export class Nodes extends Site {
  first!: Machine;
  second!: Machine;
  #database!: Machine;
  readonly volumeHost = new Host(this.network, 'volume-host', 'volumes');
  readonly hsmHost = new Host(this.network, 'hsm-host', 'hsms');

  get servers() {
    return [this.first, this.second] as const;
  }

  async setUp(): Promise<void> {
    const names = ['store', 'node1', 'node2', 'db'];
    const [tenant, first, second, database] = await Promise.all(names.map((name) => this.start(name)));
    assert.ok(tenant && first && second && database);
    [this.tenant, this.first, this.second, this.#database] = [tenant, first, second, database];
    const hosts = [this.volumeHost, this.hsmHost];
    await Promise.all([
      this.#createDatabase(),
      this.#createBuckets(),
      ...hosts.map((host) => host.start()),
      first.mount(this.safe, '/media/safe'),
      ...[first, second].map((node) => node.run('useradd --system --user-group lockholm; mkdir /etc/keys')),
    ]);
    await this.#initNodes(await Promise.all(hosts.map((host) => host.setUp(this.servers))));
    await this.giveProfile('/etc/keys/tls.crt');
    await tenant.run(`
      lockholm key-store create vault --hsms-on hsms.example.com --secrets-on elsewhere
      aws ec2 create-volume --availability-zone us-east-1a --size 1 --encrypted --query VolumeId --output text > volume
      head -c 1048576 /dev/urandom > blocks`);
    await this.#useVolume('nbdcopy blocks "$uri"');
    await this.awaitBackup('VolumesAsOf');
  }

  /** `codes` has each host's codes, in the order of the nodes. */
  async #initNodes(codes: readonly (readonly string[])[]): Promise<void> {
    const init = (node: number) =>
      `echo ${codes.map((ofHost) => ofHost[node]).join()} | lockholm init --machine -`;
    const bucket = (name: string) =>
      `--${name} s3://${name}/first --${name}-endpoint http://${this.tenant.address}:9000 --${name}-credentials /etc/keys/bucket`;
    await this.first.run(`
      cd /etc/keys
      printf '[default]\\naws_access_key_id = test\\naws_secret_access_key = test\\n' > bucket
      openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=nodes -keyout tls.key -out tls.crt \\
        -addext subjectAltName=DNS:node1.example.com,DNS:node2.example.com
      chown lockholm: *
      ${init(0)} --store 'postgres://lockholm@db.example.com/lockholm?sslmode=disable' --store-size 10GiB ${FACTS} \\
        --public-url https://node1.example.com:4566 --tls-cert tls.crt --tls-key tls.key ${bucket('objects')} ${bucket('backup')} \\
        --backup-volume-interval 2
      systemctl enable --now lockholm`);
    await this.first.copyTo(this.second, '/etc/lockholm.yaml', '/etc/keys', '/var/lib/lockholm-seal');
    await this.second.run(`${init(1)} --another-node; systemctl enable --now lockholm`);
  }

  async #createDatabase(): Promise<void> {
    await this.#database.run(`
      echo "listen_addresses = '*'" >> $(echo /etc/postgresql/*/main/postgresql.conf)
      echo 'host all all 10.0.0.0/8 trust' >> $(echo /etc/postgresql/*/main/pg_hba.conf)
      pg_ctlcluster $(ls /etc/postgresql) main restart
      cd /
      sudo -u postgres createuser lockholm
      sudo -u postgres createdb --owner lockholm --encoding UTF8 --template template0 lockholm`);
  }

  async #createBuckets(): Promise<void> {
    await this.tenant.run(
      'systemd-run --unit=store lockholm serve --dev-open --data /var/lib/store --listen 0.0.0.0:9000',
    );
    const env = {
      AWS_ACCESS_KEY_ID: 'test',
      AWS_SECRET_ACCESS_KEY: 'test',
      AWS_DEFAULT_REGION: 'us-east-1',
      AWS_ENDPOINT_URL: 'http://127.0.0.1:9000',
    };
    await this.tenant.run('lockholm admin wait; aws s3 mb s3://objects; aws s3 mb s3://backup', { env });
  }

  /** Attaches the volume unless it is attached, and runs a script in which `$uri` is its address. */
  #useVolume(script: string): Promise<string> {
    return this.tenant.waitFor(`
      aws ec2 attach-volume --volume-id $(cat volume) --instance-id i-00000001 --device /dev/sdf || true
      socket=$(mktemp -u)
      lockholm volume connect $(cat volume) --socket $socket --background
      uri="nbd+unix:///?socket=$socket"
      ${script}`);
  }

  override async readAll(): Promise<void> {
    await super.readAll();
    await this.#useVolume('cmp blocks <(timeout 20 nbdcopy "$uri" - | head -c 1048576)');
  }

  /** The first node leads, since it started first. The second must serve while it is gone. */
  async replaceFirstNode(): Promise<Machine> {
    await this.first.destroy();
    await this.tenant.waitFor('aws s3 ls s3://papers --endpoint-url https://node2.example.com:4566');
    this.first = await this.start('node1');
    await this.first.mount(this.safe, '/media/safe');
    return this.first;
  }

  async replaceDatabase(): Promise<void> {
    await this.#database.destroy();
    this.#database = await this.network.startMachine('db');
    await this.#createDatabase();
  }

  async restartHosts(): Promise<void> {
    await this.volumeHost.run('rm /var/lib/lockholm/data/volume-host-owner');
    for (const host of [this.volumeHost, this.hsmHost]) await host.run('systemctl restart lockholm');
    await this.first.waitFor(`[ $(lockholm machine list --json | grep -c '"connected"') = 2 ]`);
  }
}
