/** A key host in the test's own process, where a test can break its links at any moment. */

import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Log } from '../../../src/base/wire/process-log.ts';
import { createCode } from '../../../src/keys/hosts/enrollment.ts';
import { createSeal } from '../../../src/keys/seal/create.ts';
import { ServerSeal } from '../../../src/keys/seal/server-seal.ts';
import { KeyHostClient, type KeyHostOptions } from '../../../src/server/key-host/client.ts';
import { HostedSeal } from '../../../src/server/key-host/hosted-seal.ts';
import { KeyHostListener } from '../../../src/server/key-host/listener.ts';
import { UseRecord } from '../../../src/server/key-host/use-record.ts';
import { machinesFlag } from '../../support/machines-setting.ts';

export const LOOPBACK = ['127.0.0.1'];

/** Returns a new seal in a folder of its own, as a key host creates it. */
export async function newSeal(place: 'server' | 'key-host' = 'key-host') {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-key-host-'));
  const path = join(folder, 'seal');
  const settings = { data: folder, seal: path, sealCommand: null, sealPkcs11: null };
  await createSeal(settings, place);
  return {
    folder,
    path,
    load: (on: typeof place) => new ServerSeal(path, () => settings, undefined, on),
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }),
  };
}

/** With `server`, its seal was created on a server, and has been moved. */
export async function startHost(createdOn: 'server' | 'key-host' = 'key-host') {
  const file = await newSeal(createdOn);
  const key = randomBytes(32);
  const keyFile = join(file.folder, 'key-host-key');
  writeFileSync(keyFile, `lockholm-key-host-key-v1 ${key.toString('hex')}\n`, { mode: 0o600 });
  const events: string[] = [];
  const clients: KeyHostClient[] = [];
  const record = new UseRecord(file.folder, () => undefined);
  const boot = async (port: number) => {
    const seal = file.load('key-host');
    const hosted = new HostedSeal(seal, file.path, record);
    const log: Log = (event, facts) => void events.push(`${event} ${Object.values(facts).join(' ')}`);
    const listener = new KeyHostListener(hosted, log, file.folder);
    listener.admit({ key, networks: LOOPBACK });
    return { seal, hosted, listener, port: await listener.listen({ host: '127.0.0.1', port }) };
  };
  let running = await boot(0);
  const address = { host: '127.0.0.1', port: running.port };
  /** Returns a client that has not connected yet. */
  const client = (options: Partial<KeyHostOptions> = {}): KeyHostClient => {
    const defaults = { address, data: '/data', readKey: async () => key, role: () => 'server' as const };
    clients.push(new KeyHostClient({ ...defaults, ...options }));
    return clients.at(-1) as KeyHostClient;
  };
  return {
    data: file.folder,
    path: file.path,
    load: file.load,
    address,
    key,
    events,
    record,
    serverArgs: machinesFlag({ kind: 'key-host', address: `127.0.0.1:${address.port}`, key: keyFile }),
    /** Returns the flags with which `seal move` names this host, with a new enrollment code. */
    moveArgs: async () => [
      '--machine',
      `key-host@127.0.0.1:${address.port}/${await createCode(file.folder)}`,
    ],
    running: () => running,
    client,
    async connect(options: Partial<KeyHostOptions> = {}): Promise<KeyHostClient> {
      const connecting = client(options);
      await connecting.connected();
      return connecting;
    },
    breakLinks(): void {
      for (const session of running.listener.sessions) session.close('the test breaks it');
    },
    /** It forgets everything but its files. */
    async reboot(): Promise<void> {
      running.listener.close();
      running = await boot(address.port);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      for (const each of clients) each.close();
      running.listener.close();
      // Node fails the process if it collects the handle of a file that is still open.
      await record[Symbol.asyncDispose]();
      file[Symbol.dispose]();
    },
  };
}

export type Host = Awaited<ReturnType<typeof startHost>>;
