/**
 * Nodes on a PostgreSQL that fails over to an asynchronous standby, and a ledger of what they have
 * acknowledged.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { KMS } from '@aws-sdk/client-kms';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { reservePorts } from '../support/free-address.ts';
import { STORE_SIZE, startNodes } from '../support/nodes.ts';
import { waitFor } from '../support/polling.ts';
import { sql, startPostgres, type TestPostgres } from '../support/postgres.ts';
import { processesOf } from '../support/processes.ts';

const Plaintext = Buffer.from('secret');

export async function startSite(
  started: AsyncDisposableStack,
  count: number,
  hasRepository: boolean,
  otherArgs: readonly string[] = [],
) {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-failover-'));
  started.defer(() => rmSync(folder, { recursive: true, force: true }));
  const startDatabase = async (place = {}) =>
    started.adopt(await startPostgres({ wal_keep_size: '64MB' }, place), (open) => open.destroy());
  let primary = await startDatabase();
  /** A test can replace `passes`, to act when a node sends some statement. */
  const link = { passes: (_statement: Buffer): boolean => true };
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ port: primary.port, host: '127.0.0.1', noDelay: true });
    client.on('data', (chunk: Buffer) => link.passes(chunk) && server.write(chunk));
    server.pipe(client);
    for (const socket of [client, server]) socket.on('error', () => undefined);
    client.on('close', () => server.destroy());
    server.on('close', () => client.destroy());
  });
  await once(proxy.listen(0, '127.0.0.1').unref(), 'listening');
  const url = primary.url.replace(`:${primary.port}/`, `:${(proxy.address() as AddressInfo).port}/`);
  const repository = join(folder, 'repository');
  if (hasRepository) await initRepository(repository, 'repo');
  const args = [...(hasRepository ? ['--backup', repository] : []), ...otherArgs];
  // An API process that restarts must keep its port.
  const port = await reservePorts();
  const cluster = await startNodes(url, 1, { args, listen: `127.0.0.1:${port}` });
  started.defer(() => cluster.stop());
  for (let i = 1; i < count; i++) await cluster.add({ listen: `127.0.0.1:${port + i}` });
  const kmsAt = (endpoint: string) =>
    new KMS({ endpoint, credentials: { ...cluster.credentials }, region: 'us-east-1', maxAttempts: 1 });
  const promote = async (standby: TestPostgres) => {
    await standby.start();
    await standby.promote();
  };
  return {
    folder,
    repository,
    link,
    url,
    kmsAt,
    promote,
    nodes: cluster.nodes,
    credentials: cluster.credentials,
    seal: cluster.seal,
    primary: () => primary,
    /** The arguments for another node on a database. */
    argsFor: (store: string) => ['--store', store, STORE_SIZE, '--seal', cluster.seal, ...args],
    /** Returns a standby that has everything up to now, and gets nothing more. */
    async laggingStandby(): Promise<TestPostgres> {
      const standby = await startDatabase({ standbyOf: primary.url });
      await standby.stop();
      return standby;
    },
    /**
     * Ends the primary after `calls`, and returns a standby that lacks their events, but no checkpoint. The
     * leader signs one each minute, and losing that needs a person. So if the tree has changed meanwhile,
     * this starts again.
     */
    async crashLosingOnlyEvents(calls: () => Promise<unknown>): Promise<TestPostgres> {
      const tree = "SELECT id, version FROM lockholm.stored_row WHERE tbl = 'log-tree' ORDER BY id";
      for (;;) {
        const before = await sql(primary.url, tree);
        const standby = await this.laggingStandby();
        await calls();
        const apiProcesses = cluster.nodes.flatMap(({ pid }) => processesOf(pid, 'server/api-process/main'));
        for (const pid of apiProcesses) process.kill(pid, 'SIGSTOP');
        try {
          if (!isDeepStrictEqual(await sql(primary.url, tree), before)) continue;
          await primary.stop('immediate');
          return standby;
        } finally {
          for (const pid of apiProcesses) process.kill(pid, 'SIGCONT');
        }
      }
    },
    /** Ends the primary as in a crash, and leads the nodes to the standby. */
    async failOver(standby: TestPostgres, beforeNodes?: () => Promise<unknown>): Promise<void> {
      await primary.destroy();
      await promote(standby);
      await beforeNodes?.();
      primary = standby;
    },
  };
}

/** Resolves when each node serves, with an API process that started `after` that time. */
export async function untilRecovered(nodes: readonly { data: string; logged(): string }[], after: number) {
  for (const { data, logged } of nodes)
    await waitFor('the node has recovered', async () => {
      assert(
        !/the server is in recovery mode|the API process refused/.test(logged()),
        'The node is in recovery mode, or has stopped.',
      );
      const status = await callOperator(data, 'GetStatus', {}).catch(() => undefined);
      const isNew = status !== undefined && Date.parse(status.Started) > after;
      return isNew && status.Problems.every(({ Level }) => Level === 'warning');
    }).catch((error: Error) => assert.fail(`${error.message}\n${logged().replace(/"stack".*/g, '')}`));
}

/** Creates, uses and disables keys, and remembers the calls that were acknowledged. */
export class Ledger {
  /** `unknown`: the call that disables the key has failed, and may have taken effect. */
  readonly #keys = new Map<
    string,
    { state: 'Enabled' | 'Disabled' | 'unknown'; blob?: Uint8Array | undefined }
  >();

  get size(): number {
    return this.#keys.size;
  }

  /** Adds one key, and disables every second. */
  async round(kms: KMS): Promise<void> {
    const KeyId = (await kms.createKey({})).KeyMetadata?.KeyId ?? '';
    const isDisabled = this.#keys.size % 2 === 1;
    const key = this.#keys.getOrInsert(KeyId, { state: 'Enabled' });
    key.blob = (await kms.encrypt({ KeyId, Plaintext })).CiphertextBlob;
    if (!isDisabled) return;
    key.state = 'unknown';
    await kms.disableKey({ KeyId });
    key.state = 'Disabled';
  }

  /** Runs `fault` while each client makes rounds, `pauseMs` apart. */
  async underLoad(clients: readonly KMS[], fault: () => Promise<void>, pauseMs = 100): Promise<void> {
    let isRunning = true;
    const loops = clients.map(async (kms) => {
      while (isRunning)
        await this.round(kms).then(
          () => delay(pauseMs),
          () => delay(250),
        );
    });
    await fault().finally(() => {
      isRunning = false;
      return Promise.all(loops);
    });
  }

  /** Resolves after so many more keys. */
  async grows(by: number): Promise<void> {
    const wanted = this.size + by;
    await waitFor('keys are created', () => this.size >= wanted);
  }

  async assertKept(kms: KMS): Promise<void> {
    for (const [KeyId, { state, blob }] of this.#keys) {
      const found = (await kms.describeKey({ KeyId })).KeyMetadata?.KeyState;
      if (state !== 'unknown') assert.equal(found, state, KeyId);
      if (state === 'Disabled')
        await assert.rejects(kms.decrypt({ CiphertextBlob: blob }), { name: 'DisabledException' });
      if (found === 'Enabled' && blob)
        assert.deepEqual(
          Buffer.from((await kms.decrypt({ CiphertextBlob: blob })).Plaintext ?? []),
          Plaintext,
        );
    }
  }
}
