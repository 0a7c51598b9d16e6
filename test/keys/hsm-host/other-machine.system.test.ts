/** HSMs on another machine than the server: an HSM host, and a server that has its key. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { type AddressInfo, connect } from 'node:net';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createServer, getCACertificates, setDefaultCACertificates } from 'node:tls';
import { CreateHsmCommand, DeleteHsmCommand } from '@aws-sdk/client-cloudhsm-v2';
import { CreateKeyCommand, EncryptCommand, KMSClient } from '@aws-sdk/client-kms';
import { HSM_HOST, readPresharedKey, serverIdentity } from '../../../src/keys/hosts/preshared-key.ts';
import { RemoteHost } from '../../../src/keys/hosts/remote-host.ts';
import { tlsOptionsFor } from '../../../src/keys/hosts/tls.ts';
import { newKey, selfSigned } from '../../../src/keys/hsm/certificates.ts';
import { unlock } from '../../../src/keys/hsm/client/unlock.ts';
import { HostClient } from '../../../src/keys/hsm-host/client.ts';
import { keyInStore } from '../../custody-report/key-in-store.ts';
import { connectByIdentity, HsmUser, refusedWith, ZONES } from '../../support/cloudhsm.ts';
import { type HsmMachine as Machine, startHsmMachine, withHsmsAt } from '../../support/hsm-machine.ts';
import { machinesFlag } from '../../support/machines-setting.ts';
import { waitFor } from '../../support/polling.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { readCredentials } from '../../system/clients/environment.ts';

const Plaintext = Buffer.from('attack at dawn');

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
let machine: Machine;
let flags: readonly string[];
let server: TestServer;
let user: HsmUser;
/** An active cluster on that machine. */
let made = { id: '', hsm: '' };
before(async () => {
  folder = await temporaryFolder();
  machine = await startHsmMachine(join(folder.path, 'hsms'));
  flags = withHsmsAt(machine);
  server = await startServer({ data: join(folder.path, 'data'), args: flags });
  user = new HsmUser(server);
});
after(async () => {
  user.close();
  await server.stop();
  await machine.stop();
  await folder.remove();
});

const kmsOf = ({ endpoint, credentialsFile }: TestServer): KMSClient =>
  new KMSClient({ endpoint, region: 'us-east-1', credentials: readCredentials(credentialsFile) });

async function startAgain(args: readonly string[]): Promise<void> {
  await server.stop();
  server = await startServer({ data: join(folder.path, 'data'), args });
  user.client.destroy();
  user.client = new HsmUser(server).client;
}

test('a key store survives a restart of the server, and waits for the tenant after a restart of the HSMs', async () => {
  const { id, hsm } = await user.active();
  const second = await user.join(id, hsm);
  assert.match((await user.hsm(id, second))?.EniIp ?? '', /^localhost:\d+$/);
  let kms = kmsOf(server);
  const { arn: KeyId } = await keyInStore({ kms }, user, id, hsm);
  const encrypt = () => kms.send(new EncryptCommand({ KeyId, Plaintext })).catch(() => undefined);
  assert.ok(await encrypt());

  await server.kill();
  await startAgain(flags);
  kms.destroy();
  kms = kmsOf(server);
  await waitFor('the store serves again', encrypt);

  await machine.kill();
  await user.hsmReaches(id, hsm, 'DEGRADED', /^The HSM machine localhost:\d+ cannot be reached: /);
  // The HSMs end a moment after the process that the server is connected to.
  await waitFor('the store fails', async () => (await encrypt()) === undefined);
  machine = await startHsmMachine(join(folder.path, 'hsms'), machine.address);
  for (const member of [hsm, second]) {
    await user.hsmReaches(id, member, 'DEGRADED', /Locked: .* --hsm localhost:\d+/);
    await user.unlock(id, member);
  }
  await waitFor('the store serves once unlocked', encrypt);

  // The last HSM is deleted, and another one is restored from the backup, which is on the same machine.
  await user.deleteHsm(id, second);
  await user.deleteHsm(id, hsm);
  const restored = await user.createHsm(id);
  const { EniIp = '' } = await user.hsmReaches(id, restored, 'CREATE_IN_PROGRESS', /^Locked/);
  const connection = await connectByIdentity(EniIp);
  await unlock(connection, user.unlockCode);
  connection.close();
  await user.hsmReaches(id, restored, 'ACTIVE');
  made = { id, hsm: restored };
  kms.destroy();
});

test('clusters stay on the machine where they were created', async () => {
  const inZone = (ClusterId: string) =>
    user.client.send(new CreateHsmCommand({ ClusterId, AvailabilityZone: ZONES[0] }));
  const remove = (ClusterId: string, HsmId: string) =>
    user.client.send(new DeleteHsmCommand({ ClusterId, HsmId }));
  const spare = await user.withCsr();
  const isElsewhere = /It is on another machine: the operator adds that/;
  await startAgain([]);
  await user.hsmReaches(made.id, made.hsm, 'DEGRADED', isElsewhere);
  await assert.rejects(inZone(made.id), isElsewhere);
  await assert.rejects(remove(made.id, made.hsm), isElsewhere);
  const here = await user.withCsr();

  const other = await startHsmMachine(join(folder.path, 'other-hsms'));
  try {
    await startAgain(withHsmsAt(other));
    const isOther = /It is not on localhost, which the settings name/;
    await user.hsmReaches(made.id, made.hsm, 'DEGRADED', isOther);
    await assert.rejects(remove(made.id, made.hsm), isOther);
    await user.markHsmLost(spare.id, spare.hsm, false);
    await assert.rejects(
      remove(here.id, here.hsm),
      /It is on the server's own machine, .* while the settings name localhost/,
    );
  } finally {
    await startAgain(flags);
    await other.stop();
  }
  await user.hsmReaches(made.id, made.hsm, 'ACTIVE');
});

test('a second server is refused with a reason, and a server without the key does not start', async () => {
  const second = await startServer({
    args: machinesFlag({ kind: 'hsm-host', address: machine.address, key: machine.keyFile, exclusive: true }),
  });
  const late = new HsmUser(second);
  try {
    const id = await late.create();
    await waitFor('the refusal', async () => {
      const refused = await late.createHsm(id).catch((error: Error) => error.message);
      return /cannot be reached: another server uses its HSMs/.test(refused) || undefined;
    });
    // The second server is also refused while the first one is disconnected.
    await server.kill();
    await sleep(3_000);
    await startAgain(flags);
    await user.hsmReaches(made.id, made.hsm, 'ACTIVE');
  } finally {
    late.close();
    await second.stop();
  }
  assert.match(machine.output(), /unknown-client-refused/);
  await assert.rejects(
    startServer({
      args: machinesFlag({
        kind: 'hsm-host',
        address: machine.address,
        key: join(folder.path, 'hsm-host-key'),
        exclusive: true,
      }),
    }),
    /hsm-host-key cannot be read \(ENOENT\)\. To fetch the key again, run `lockholm machine code`/,
  );
});

test('the key gives access only to HSM files and backups, and a wrong key gives none', async () => {
  const keyFile = join(folder.path, 'hsms-of-another', 'hsm-host-key');
  const another = await startHsmMachine(dirname(keyFile));
  const [host = '', port = ''] = another.address.split(':');
  const dial = (withKey: string): HostClient => {
    const warn = () => undefined;
    const address = { host, port: Number(port) };
    const client = new HostClient({ requestPair: () => undefined, machine: host });
    new RemoteHost({ address, readKey: () => readPresharedKey(withKey), warn }).dial(
      client,
      serverIdentity('a'),
    );
    return client;
  };
  const precious = join(folder.path, 'precious');
  await writeFile(precious, 'thesis');
  try {
    const stranger = dial(machine.keyFile);
    await waitFor('the refusal', async () => /it has another key/.test(stranger.problem ?? '') || undefined);
    stranger.close();
    for (const ask of [
      (client: HostClient) => client.call('removeBackup', { backupId: '../../precious' }),
      (client: HostClient) => client.call('remove', { hsmId: '../../precious' }),
      (client: HostClient) =>
        client.call('backupWithKeys', { hsmId: '..', backupId: '../../precious', keepsFolder: false }),
    ]) {
      const client = dial(keyFile);
      await waitFor('the host', async () => client.machineId);
      await assert.rejects(ask(client), refusedWith('unavailable'));
      client.close();
    }
    assert.equal(await readFile(precious, 'utf8'), 'thesis');
  } finally {
    await another.stop();
  }
});

test('a peer with a trusted certificate instead of the key is not accepted as the host', async (t) => {
  const key = newKey();
  const cert = selfSigned(key, { clusterId: 'impostor', hsmId: 'localhost' });
  const trusted = getCACertificates();
  setDefaultCACertificates([cert]);
  const impostor = createServer({
    ...tlsOptionsFor(HSM_HOST),
    cert,
    key: key.export({ type: 'pkcs8', format: 'pem' }),
  });
  const client = new HostClient({ requestPair: () => undefined, machine: 'localhost' });
  t.after(() => {
    client.close();
    impostor.close();
    setDefaultCACertificates(trusted);
  });
  await once(impostor.listen(0, '127.0.0.1'), 'listening');
  const address = { host: 'localhost', port: (impostor.address() as AddressInfo).port };
  const outcome = await new Promise<string>((resolve) => {
    impostor.on('secureConnection', (socket) =>
      socket.on('error', () => undefined).on('data', () => resolve('accepted')),
    );
    new RemoteHost({
      address,
      readKey: () => readPresharedKey(machine.keyFile),
      warn: (_event, { reason }) => resolve(String(reason)),
    }).dial(client, serverIdentity('a'));
  });
  assert.match(outcome, /it sent a certificate instead of using the key/);
});

test('connections without the key block neither the server nor a stop', async () => {
  const [host = '', port = ''] = machine.address.split(':');
  const idle = Array.from({ length: 200 }, () => connect(Number(port), host).on('error', () => undefined));
  await startAgain(flags);
  await user.hsmReaches(made.id, made.hsm, 'ACTIVE');
  assert.equal(await machine.stop(), 0);
  for (const socket of idle) socket.destroy();
  machine = await startHsmMachine(join(folder.path, 'hsms'), machine.address);
  await user.hsmReaches(made.id, made.hsm, 'DEGRADED', /^Locked/);
});

test('connections without TLS do not disturb the host', async () => {
  const [host, port] = machine.address.split(':');
  for (let n = 0; n < 50; n += 1) {
    const socket = connect(Number(port), host).on('error', () => undefined);
    socket.end('GET / HTTP/1.1\r\n\r\n'.repeat(n));
  }
  const { id, hsm } = await user.withCsr();
  await user.deleteHsm(id, hsm);
  const kms = kmsOf(server);
  assert.ok(await kms.send(new CreateKeyCommand({})));
  kms.destroy();
});
