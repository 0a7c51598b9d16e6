/**
 * Attempts of staff to get shares or to run code as the server's user, and unsealing through the staff's
 * proxy.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, type TestContext, test } from 'node:test';
import { encryptToRecipient } from '../../src/base/crypto/age.ts';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { lockholm } from '../support/command-line.ts';
import { requirePrograms } from '../support/programs.ts';
import { slotState } from '../support/seal.ts';
import { startServer } from '../support/server.ts';
import { sealWhen, sendShares, shareHolders, twoOfThree } from './commands.ts';

await requirePrograms('systemd-socket-activate');

const NOBODY = 65534;
const SHARE = 'lockholm-share-v1 quorum-1 ana AAAA\n';
const folder = mkdtempSync(join(tmpdir(), 'lockholm-seal-'));
after(() => rmSync(folder, { recursive: true }));
const ana = shareHolders[0] ?? assert.fail();
const identity = join(folder, 'ana.key');
writeFileSync(identity, ana.identity);

/** Listens like a sealed server that asks ana to decrypt the secret, and records what it gets. */
async function falseServer(t: TestContext, secret: string) {
  const data = mkdtempSync(join(folder, 'false-'));
  const custodian = { ...ana, Share: await encryptToRecipient(ana.Recipient, secret), Received: false };
  const state = { Sealed: true, Slots: [slotState('quorum', { Threshold: 2, Holders: [custodian] })] };
  const received: string[] = [];
  const server = createServer(async (request, response) => {
    if (request.url === '/Unseal') received.push(await text(request));
    response.end(JSON.stringify(state));
  });
  t.after(() => server.close());
  await once(server.listen(join(data, 'operator.sock')), 'listening');
  return { data, received };
}

test('a share is not sent to a socket that another user could have put there', async (t) => {
  const { data, received } = await falseServer(t, SHARE);
  const refused = async () => {
    const { stderr } = await lockholm(['seal', 'unseal', '--data', data], { input: SHARE });
    assert.deepEqual(received, []);
    assert.match(stderr, /another user/);
  };
  chmodSync(data, 0o777);
  await refused();
  if (process.getuid?.() !== 0) return;
  chmodSync(data, 0o755);
  chownSync(join(data, 'operator.sock'), NOBODY, NOBODY);
  chownSync(data, NOBODY, NOBODY);
  await refused();
});

test('a share holder’s key does not decrypt anything but a share for a server', async (t) => {
  const { data, received } = await falseServer(t, 'the archive of a legal order');
  await lockholm(['seal', 'unseal', '--data', data, '--identity', identity]);
  await lockholm(['seal', 'unseal', '--data', data], { input: 'the archive of a legal order' });
  assert.deepEqual(received, []);
});

test('without --identity or a share on standard input, the key of login --new-key decrypts the share', async (t) => {
  const { data, received } = await falseServer(t, SHARE);
  const env = { XDG_STATE_HOME: join(folder, 'state') };
  const unseal = (input = '') => lockholm(['seal', 'unseal', '--data', data], { env, input });
  assert.equal((await unseal()).code, 2);
  mkdirSync(join(folder, 'state/lockholm'), { recursive: true });
  writeFileSync(join(folder, 'state/lockholm/account-key.txt'), ana.identity);
  const ofBen = 'lockholm-share-v1 quorum-1 ben BBBB';
  await unseal();
  await unseal(ofBen);
  assert.deepEqual(
    received.map((body) => JSON.parse(body).Share),
    [SHARE, ofBen],
  );
});

test('settings that others can write do not run a program', async () => {
  const config = join(folder, 'lockholm.yaml');
  const ran = join(folder, 'ran');
  writeFileSync(config, `seal-command: touch ${ran}; exit 1`);
  chmodSync(config, 0o664);
  const { stderr } = await lockholm(['serve', '--data', join(folder, 'own'), '--config', config]);
  assert.equal(existsSync(ran), false);
  assert.match(stderr, /another user can change \S+lockholm.yaml/);
});

test('share holders unseal through the proxy of the staff, which can do nothing else meanwhile', async (t) => {
  const data = join(folder, 'data');
  const staff = join(folder, 'staff');
  const first = await startServer({ data });
  t.after(() => first.stop());
  mkdirSync(staff, 0o755);
  const proxied = ['/lib/systemd/systemd-socket-proxyd', join(data, 'operator.sock')];
  const proxy = spawn('systemd-socket-activate', ['--listen', join(staff, 'operator.sock'), ...proxied]);
  t.after(() => proxy.kill());
  await callUnchecked(data, 'AddSealSlot', twoOfThree);
  await sendShares(staff, 'ana', 'ben');
  await callUnchecked(staff, 'RemoveSealSlot', { Id: 'file' });
  await first.stop();

  const starting = startServer({ data });
  t.after(async () => (await starting).stop());
  await sealWhen(staff, ({ Sealed }) => Sealed);
  for (const name of ['AddSealSlot', 'RotateSeal', 'CreateAccessKey'])
    await assert.rejects(callUnchecked(staff, name, { Kind: 'file' }), { code: 'SealedException' });
  await sendShares(staff, 'cho');
  const { stdout, stderr } = await lockholm(['seal', 'unseal', '--data', staff, '--identity', identity]);
  assert.match(stdout, /The server is unsealed/, stderr);
  await starting;
});
