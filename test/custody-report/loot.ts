/** Tries to decrypt a ciphertext with nothing but the files, the socket and the bucket that a party has. */

import { cp, mkdtemp, readdir, readFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { bucketRepository } from '../../src/backup/repository/bucket.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { ServerSeal } from '../../src/keys/seal/server-seal.ts';
import { allTables } from '../../src/operator/subsystems.ts';
import { BucketClient } from '../../src/platform/bucket/client.ts';
import type { BucketSettings } from '../../src/platform/bucket/settings.ts';
import { copyFolder } from '../../tools/tour/order/copy-folder.ts';
import { backupKeyAt, cipherOf } from '../backup/site.ts';
import { anyCaller } from '../support/any-service.ts';
import { waitFor } from '../support/polling.ts';
import { startProcess, type TestServer } from '../support/server.ts';
import { readCredentials } from '../system/clients/environment.ts';

export interface Loot {
  readonly folders: readonly string[];
  /** Whether it can open the operator's socket of the running server. */
  readonly hasSocket?: boolean;
  /** Whether it has the content of the backup's bucket without credentials, as its provider does. */
  readonly hasBucket?: boolean;
  /**
   * Whether it controls the machine on which the tenant's HSMs run unlocked. No attempt here reads memory.
   */
  readonly hasHsmMachine?: boolean;
}

export interface Target {
  readonly server: TestServer;
  readonly CiphertextBlob: string;
  readonly keyStore: string | undefined;
  readonly bucket: BucketSettings | undefined;
  /** A folder for the attacker's own servers. */
  readonly scratch: string;
}

type Credentials = ReturnType<typeof readCredentials>;

export class Attacker {
  readonly #target: Target;
  /** Many parties have the same files, and each attempt starts a server. */
  readonly #attempts = new Map<string, Promise<boolean>>();

  constructor(target: Target) {
    this.#target = target;
  }

  /** Tries every way, and returns those in which the party has read the plaintext. */
  async read({ folders, hasSocket, hasBucket }: Loot): Promise<readonly string[]> {
    const { server, bucket } = this.#target;
    const { seals, credentials, dataFolders, repositories } = await search(folders);
    const ways: string[] = [];
    for (const file of credentials)
      if (await this.#decrypts(server, readCredentials(file))) ways.push('an access key from a file');
    if (hasSocket && (await this.#decryptsAsStaff(server))) ways.push('the socket');
    const seal = seals.find(opensByItself);
    if (seal === undefined) return ways;
    for (const from of dataFolders)
      if (await this.#serves(from, seal, (data) => copyFolder(from, data))) ways.push('the data folder');
    const openSeal = async () => backupKeyAt(seal);
    for (const backup of repositories)
      if (
        await this.#serves(backup, seal, (data) =>
          restoreBackup({ backup, openSeal, data, tables: allTables }),
        )
      )
        ways.push('a backup');
    if (bucket === undefined) return ways;
    if (hasBucket && (await this.#servesBucket(bucket, seal))) ways.push('the content of the bucket');
    for (const file of credentials)
      if (await this.#servesBucket({ ...bucket, credentials: file }, seal))
        ways.push('the credentials of the bucket');
    return ways;
  }

  async #servesBucket(settings: BucketSettings, seal: string): Promise<boolean> {
    const client = new BucketClient(settings);
    try {
      if (!(await Array.fromAsync(client.list()).catch(() => false))) return false;
      const repository = bucketRepository(client, cipherOf(seal));
      return await this.#serves(settings.url, seal, (data) =>
        restoreBackup({ backup: settings.url, repository, data, tables: allTables }),
      );
    } finally {
      client.close();
    }
  }

  /** Fills a data folder, starts a server on it with a copy of the seal, and acts as its staff. */
  #serves(source: string, seal: string, fill: (data: string) => Promise<unknown>): Promise<boolean> {
    return this.#attempts.getOrInsertComputed(source, async () => {
      const folder = await mkdtemp(join(this.#target.scratch, 'attack-'));
      await fill(join(folder, 'data'));
      await cp(seal, join(folder, 'seal'));
      const server = await startProcess({
        data: join(folder, 'data'),
        args: ['--seal', join(folder, 'seal')],
      });
      try {
        return await this.#decryptsAsStaff(server);
      } finally {
        await server.stop();
      }
    });
  }

  #decryptsAsStaff(server: TestServer): Promise<boolean> {
    return this.#attempts.getOrInsertComputed(`socket of ${server.data}`, async () => {
      const { AccessKey: key } = await callUnchecked<{ AccessKey: Record<string, string> }>(
        server.data,
        'CreateAccessKey',
        { AccountId: '000000000000' },
      );
      return this.#decrypts(server, {
        accessKeyId: `${key.AccessKeyId}`,
        secretAccessKey: `${key.SecretAccessKey}`,
      });
    });
  }

  async #decrypts(server: TestServer, credentials: Credentials): Promise<boolean> {
    const { CiphertextBlob, keyStore: CustomKeyStoreId } = this.#target;
    const kms = (name: string, input: object) => anyCaller(server)(`kms:${name}`, input, { credentials });
    const isConnecting = async () =>
      (await kms('DescribeCustomKeyStores', { CustomKeyStoreId })).text.includes('"CONNECTING"');
    if (CustomKeyStoreId && (await kms('ConnectCustomKeyStore', { CustomKeyStoreId })).status === 200)
      await waitFor('the attempt to connect', async () => ((await isConnecting()) ? undefined : true));
    return (await kms('Decrypt', { CiphertextBlob })).status === 200;
  }
}

const opensByItself = (path: string): boolean =>
  new ServerSeal(path, () => ({ data: dirname(path), sealCommand: null, sealPkcs11: null }))
    .describe()
    .Slots.some(({ Kind }) => Kind === 'file');

/**
 * Recognises the files by their content or by the names that Lockholm gives them, and knows nothing of the
 * set-up.
 */
async function search(folders: readonly string[]) {
  const entries = await Array.fromAsync(folders, (each) =>
    readdir(each, { recursive: true, withFileTypes: true }),
  );
  const files = entries.flat().flatMap((entry) => (entry.isFile() ? join(entry.parentPath, entry.name) : []));
  const texts = await Array.fromAsync(files, (file) => readFile(file, 'latin1').catch(() => ''));
  const having = (form: RegExp) => files.filter((_, index) => form.test(texts[index]?.slice(0, 2000) ?? ''));
  const holding = (name: string) => files.flatMap((file) => (basename(file) === name ? dirname(file) : []));
  return {
    seals: having(/^lockholm-seal-/),
    credentials: having(/^aws_secret_access_key/m),
    dataFolders: holding('lockholm.db').filter((folder) => files.includes(join(folder, 'VERSION'))),
    repositories: holding('repository.json'),
  };
}
