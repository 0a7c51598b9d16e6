/**
 * The programs of the story that Debian lacks: moto in the place of AWS, the identity provider and the
 * application. They run in the network, outside of every machine.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { authorityPath } from '../../../../src/operator/tls/authority-files.ts';
import type { Network } from '../../../support/machines.ts';
import { inVenv } from '../../../support/programs.ts';
import { python } from '../../clients/environment.ts';

/** This is the number of moto's account. */
export const ACCOUNT = '123456789012';

/** An access key or a session, as AWS's APIs return it. */
export interface Credentials {
  readonly AccessKeyId: string;
  readonly SecretAccessKey: string;
  readonly SessionToken?: string;
}

export async function startAws(network: Network) {
  const address = await network.addAddress('aws');
  const endpoint = `http://${address}:5000`;
  const moto = network.spawn(
    'MOTO_EC2_LOAD_DEFAULT_AMIS=false "$@" > /dev/null 2>&1 & read -r _ || kill -9 $!; wait',
    ...[inVenv('moto', 'python'), '-m', 'moto.server', '--host', address, '--port', '5000'],
  );
  await network.run(`curl --silent --retry 180 --retry-delay 1 --retry-connrefused ${endpoint}/moto-api/`);
  return {
    endpoint,
    async switchOff(): Promise<void> {
      moto.stdin?.end();
      await once(moto, 'exit');
    },
  };
}

/** Starts https://id.example.com, at which these people are in the group `admins`. */
export async function startProvider(network: Network, ...people: readonly string[]) {
  const folder = join(network.folder, 'provider');
  const program = [process.execPath, join(import.meta.dirname, 'provider.ts')];
  const { stdin, stdout, stderr } = network.spawn('"$@"', ...program, folder, await network.addAddress('id'));
  assert.ok(stdin && stdout && stderr);
  let log = '';
  stderr.on('data', (chunk) => {
    log += chunk;
  });
  const replies = createInterface(stdout)[Symbol.asyncIterator]();
  async function send(line: string): Promise<void> {
    stdin?.write(`${line}\n`);
    // The package prints notices too.
    for (let reply = await replies.next(); reply.value !== line; reply = await replies.next())
      assert.ok(!reply.done, log);
  }
  for (const name of people) await send(`enable ${name}`);
  return {
    ca: readFileSync(authorityPath(folder), 'utf8'),
    enable: (name: string) => send(`enable ${name}`),
    disable: (name: string) => send(`disable ${name}`),
  };
}

/** Runs application.py. Only its endpoint, its access key and its CA ever change. */
export class Application {
  readonly #network: Network;
  readonly #folder: string;
  readonly #written: string[] = [];
  #variables = '';
  key: Credentials = { AccessKeyId: 'administrator', SecretAccessKey: 'any' };

  constructor(network: Network, endpoint: string) {
    this.#network = network;
    this.#folder = join(network.folder, 'application');
    mkdirSync(this.#folder);
    this.configure(endpoint, this.key);
  }

  configure(endpoint: string, key: Credentials, ca?: string): void {
    const caFile = join(this.#folder, 'ca.pem');
    if (ca !== undefined) writeFileSync(caFile, ca);
    this.key = key;
    this.#variables = [
      `HOME='${this.#folder}' AWS_DEFAULT_REGION=us-east-1 AWS_ENDPOINT_URL=${endpoint}`,
      `AWS_ACCESS_KEY_ID=${key.AccessKeyId} AWS_SECRET_ACCESS_KEY=${key.SecretAccessKey}`,
      ...(ca === undefined ? [] : [`AWS_CA_BUNDLE='${caFile}'`]),
    ].join(' ');
  }

  /** Returns the content of its file `database` or `settings`, which have ciphertexts. */
  file(name: 'database' | 'settings'): Buffer {
    return readFileSync(join(this.#folder, name));
  }

  /** Fills the account, and returns the access key of the application's user. */
  async build(): Promise<Credentials> {
    return JSON.parse(await this.#run('build')).AccessKey;
  }

  /** Stores the object `s3://invoices/NAME`, and a ciphertext in the database. */
  async write(name: string): Promise<void> {
    await this.#run('write', name);
    this.#written.push(name);
  }

  /** Fails unless the application can read and decrypt all that it has ever stored. */
  async assertReadsAll(): Promise<void> {
    const single = ['message', 'scan', ...this.#written].map((name) => [name, [name]]);
    assert.deepEqual(JSON.parse(await this.#run('read')), {
      settings: 'settings',
      database: ['old', ...this.#written],
      invoices: { ledger: ['final', 'draft'], ...Object.fromEntries(single) },
      contract: 'signed',
    });
  }

  #run(action: string, name = ''): Promise<string> {
    const program = `'${python}' '${join(import.meta.dirname, 'application.py')}'`;
    return this.#network.run(`${this.#variables} ${program} ${action} '${this.#folder}' ${name}`);
  }
}
