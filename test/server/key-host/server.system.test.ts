/** A real server with a real key host, through reboots, unsealing and a rotation. The tests run in order. */

import assert from 'node:assert/strict';
import { copyFileSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { sealWhen, sendShares, shareHolders } from '../../seal-rotation/commands.ts';
import { anyCaller, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { freeAddress } from '../../support/free-address.ts';
import { startKeyHost } from '../../support/key-host.ts';
import { machinesFlag } from '../../support/machines-setting.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { waitFor } from '../../support/polling.ts';
import { startServer } from '../../support/server.ts';

await fileNeedsOneServer('it changes the seal in place');

const folder = mkdtempSync(join(tmpdir(), 'lockholm-test-'));
const [data, hostData, keyCopy] = [join(folder, 'data'), join(folder, 'host'), join(folder, 'key')];
const [listen, api, admin] = [await freeAddress(), await freeAddress(), await freeAddress()];
const bootHost = () => startKeyHost({ data: hostData, listen });
const args = [...machinesFlag({ kind: 'key-host', address: listen, key: keyCopy }), '--admin-listen', admin];
const bootServer = () => startServer({ data, args, listen: api });
let host = await bootHost();
const hosts = [host];
copyFileSync(host.keyFile, keyCopy);
let server = await bootServer();
after(async () => {
  await server.stop();
  for (const each of hosts) await each.stop();
  rmSync(folder, { recursive: true });
});

async function rebootHost(meanwhile: () => Promise<unknown>): Promise<void> {
  await host.kill();
  await meanwhile();
  host = await bootHost();
  hosts.push(host);
}

const kms = async (name: string, input = {}) =>
  JSON.parse(succeeded(await anyCaller(server)(`kms:${name}`, input)));
const probe = (path: string): Promise<string> =>
  fetch(`http://${admin}${path}`).then(
    (response) => response.text(),
    () => '',
  );
const unreadyBecause = (reason: RegExp) =>
  waitFor(`/readyz to match ${reason}`, async () => reason.test(await probe('/readyz')));
const ready = () =>
  waitFor(
    'the server to be ready',
    async () => (await fetch(`http://${admin}/readyz`).catch(() => undefined))?.ok,
  );

const { KeyId } = (await kms('CreateKey')).KeyMetadata;
const { CiphertextBlob } = await kms('Encrypt', { KeyId, Plaintext: 'a2VwdA==' });
async function nothingIsLost(): Promise<void> {
  await ready();
  assert.equal((await kms('Decrypt', { CiphertextBlob })).Plaintext, 'a2VwdA==');
}

async function run(on: string, ...words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await lockholm(['seal', ...words, '--data', on]);
  assert.equal(code, 0, stderr);
  return stdout;
}
async function changeSeal(...words: readonly string[]): Promise<string> {
  assert.match(await run(hostData, ...words, '--permit'), /Now run the same command on the server/);
  return run(data, ...words);
}

test('the server has no seal, and its API process cannot read the pre-shared key', async () => {
  assert.deepEqual(
    readdirSync(data).filter((name) => name.includes('seal')),
    [],
  );
  const { SealState, Sandbox } = await callOperator(data, 'GetStatus', {});
  assert.equal(SealState.Path, `127.0.0.1:${hostData}/seal`);
  const { KeyHost, KeyHostSince } = SealState;
  assert.deepEqual([KeyHost?.Address, KeyHost?.Problem, KeyHostSince], [listen, undefined, 1]);
  assert.deepEqual(Sandbox?.Readable, []);
  assert.match(host.logged(), /"server-connected","from":"127\.0\.0\.1"/);
});

test('while the key host is down, calls can be retried and one alert names it; then service returns', async () => {
  await rebootHost(async () => {
    await unreadyBecause(/the key host is not listening/);
    const [{ status, text }] = await Promise.all([
      anyCaller(server)('kms:Decrypt', { CiphertextBlob }),
      assert.rejects(callOperator(data, 'RotateDomainKey', {}), /because the key host is not listening/),
    ]);
    assert.ok(status >= 500, text);
    const problems = (await probe('/metrics')).match(/^lockholm_problem\S+ 1$/gm) ?? [];
    assert.deepEqual(
      problems.filter((line) => /KeyHost|Engine|Sealed|Journal/.test(line)),
      ['lockholm_problem{kind="KeyHostUnavailable"} 1'],
    );
    assert.match(await run(data, 'show'), /state +The key host \S+ is not listening/);
    assert.match(server.logged(), /The key host \S+ is not listening: start its service/);
  });
  await nothingIsLost();
});

test('a server that boots before its key host waits for it', async () => {
  await server.stop();
  let starting = Promise.resolve(server);
  await rebootHost(async () => {
    starting = bootServer();
    await unreadyBecause(/the key host is not listening/);
  });
  server = await starting;
  await nothingIsLost();
});

test('a change of the seal needs a permit from the key host, which the server cannot write', async () => {
  const refused = await lockholm(['seal', 'rotate', '--yes', '--data', data]);
  assert.match(refused.stderr, /Run the same `lockholm seal` command there with --permit/);
  const misplaced = await lockholm(['seal', 'rotate', '--permit', '--data', data]);
  assert.match(misplaced.stderr, /Use --permit on the key host/);
  assert.match(await changeSeal('rotate', '--yes'), /generation 2/);
  assert.ok(existsSync(join(hostData, 'seal.generation-1')));
  await nothingIsLost();
});

test('share holders unseal the key host there, and a restart of the server needs none of them', async () => {
  const custodians = shareHolders.map(({ Name, Recipient }) => `${Name}=${Recipient}`);
  await changeSeal('add', 'quorum', ...custodians, '--threshold', '2');
  await sendShares(hostData, 'ana', 'ben');
  await changeSeal('remove', 'file');

  await rebootHost(async () => undefined);
  await unreadyBecause(/the key host is sealed/);
  const identity = join(folder, 'ana');
  writeFileSync(identity, shareHolders[0]?.identity ?? '');
  const misplaced = await lockholm(['seal', 'unseal', '--identity', identity, '--data', data]);
  assert.match(misplaced.stderr, /this machine must not see a share/);
  await run(hostData, 'unseal', '--identity', identity);
  await sendShares(hostData, 'cho');
  await nothingIsLost();

  await server.kill();
  server = await bootServer();
  await nothingIsLost();
  assert.deepEqual((await sealWhen(data, () => true)).OpenedBy?.Holders, ['ana', 'cho']);
});

test('a key host whose seal is lost does not create another', async () => {
  assert.equal(await host.stop(), 0);
  await unreadyBecause(/the key host/);
  rmSync(join(hostData, 'seal'));
  await assert.rejects(bootHost(), /There is no seal at/);
});
