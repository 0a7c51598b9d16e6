/** After an intrusion, `machine revoke-access` says which keys were used, whatever the server has logged. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { EngineClient } from '../../../src/keys/engine/protocol/client.ts';
import { KEY_HOST, readPresharedKey } from '../../../src/keys/hosts/preshared-key.ts';
import { KeyHostClient } from '../../../src/server/key-host/client.ts';
import { useRecordPath } from '../../../src/server/key-host/use-record.ts';
import type { UseReport } from '../../../src/server/key-host/use-report.ts';
import { anyCaller, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { startKeyHost, type TestKeyHost } from '../../support/key-host.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { startServer } from '../../support/server.ts';
import { readDatabase } from './root-attacker.ts';

await fileNeedsOneServer('it reads the database of one server');

/** Connects to engines of its own, as root on the server can. */
async function intrude(host: TestKeyHost, blob: Uint8Array, closing: AsyncDisposableStack) {
  const psk = await readPresharedKey(host.keyFile, KEY_HOST);
  const address = { host: '127.0.0.1', port: Number(host.address.split(':')[1]) };
  const keys = new KeyHostClient({ address, data: '/data', readKey: async () => psk, role: () => 'command' });
  closing.defer(() => keys.close());
  await keys.connected();
  const engine = new EngineClient({ onPairLost: () => undefined, deadlineMs: 120_000 });
  closing.defer(() => engine.close());
  const engines = keys.startEngines({
    onPair: (lane, socket) => engine.attach(lane, socket),
    onFatal: assert.fail,
    log: () => undefined,
  });
  closing.defer(() => engines.stop());
  await engine.call('loadDomain', { blob });
  return engine;
}

test('the key host knows what an attacker has signed', async (t) => {
  await using closing = new AsyncDisposableStack();
  const host = closing.adopt(await startKeyHost(), async (open) => void (await open.stop()));
  const server = closing.adopt(await startServer({ args: host.serverArgs }), async (open) => {
    await open.kill();
    await open.stop();
  });
  const kms = async (name: string, input: object) => succeeded(await anyCaller(server)(`kms:${name}`, input));
  const create = async (KeySpec: string, KeyUsage = 'SIGN_VERIFY'): Promise<string> =>
    JSON.parse(await kms('CreateKey', { KeySpec, KeyUsage })).KeyMetadata.Arn;
  const signer = await create('ECC_NIST_P256');
  const authority = await create('ECC_NIST_P384');
  const mac = await create('HMAC_256', 'GENERATE_VERIFY_MAC');
  await kms('Sign', { KeyId: authority, Message: 'Y2E=', SigningAlgorithm: 'ECDSA_SHA_384' });
  await kms('DisableKey', { KeyId: signer });
  const { blob, tokens } = await readDatabase(server.data);
  const tokenOf = (spec: string) => tokens.find(({ name }) => name === spec) ?? assert.fail();
  const since = new Date().toISOString();
  const late = await create('ECC_NIST_P521');
  await server.kill();

  const revokeAccess = (...flags: readonly string[]) =>
    lockholm(['machine', 'revoke-access', '--data', host.data, '--since', since, ...flags]);
  const report = async (...flags: readonly string[]): Promise<UseReport> =>
    JSON.parse((await revokeAccess('--json', ...flags)).stdout);
  const message = Buffer.from('valid until 2100');
  const engine = await intrude(host, blob, closing);

  await t.test(
    'a dry run revokes nothing, and the revocation has the exact total of other uses',
    async () => {
      assert.equal((await report('--dry-run', '--key', mac)).Keys[0]?.Answer, 'unused');
      assert.match((await report('--dry-run', '--key', 'alias/mac')).Keys[0]?.Note ?? '', /no aliases/);
      for (let count = 0; count < 25; count += 1)
        await engine.call('generateMac', { ...tokenOf('HMAC_256'), message });
      const [{ Answer, Lines = [] } = assert.fail()] = (await report('--key', mac)).Keys;
      assert.deepEqual([Answer, Lines.reduce((sum, { Count }) => sum + Count, 0)], ['used', 25]);
    },
  );

  await t.test(
    'a signature with a disabled key is on record, even if the key host is killed at once',
    async () => {
      const again = await intrude(host, blob, closing);
      await again.call('sign', {
        ...tokenOf('ECC_NIST_P256'),
        algorithm: 'ECDSA_SHA_256',
        type: 'RAW',
        message,
      });
      await host.kill();
      const { Keys } = await report('--dry-run', '--key', signer);
      assert.deepEqual(
        Keys[0]?.Lines?.map(({ Digest }) => Digest),
        [hash('sha256', message)],
      );
      const { stdout } = await revokeAccess();
      const answerOf = (arn: string) =>
        stdout
          .split('\n')
          .find((line) => line.includes(arn))
          ?.match(/ (used|unused|unknown)/)?.[1];
      assert.deepEqual([signer, authority, mac, late].map(answerOf), ['used', 'unused', 'used', 'unknown']);
    },
  );

  await t.test('a damaged record does not prevent the revocation, and no key is then unused', async () => {
    writeFileSync(useRecordPath(host.data), 'x'.repeat(8192));
    const { code, stdout } = await revokeAccess('--json');
    assert.deepEqual([code, JSON.parse(stdout).Keys], [0, []]);
    assert.match(JSON.parse(stdout).RecordProblem, /^Every key is unknown/);
  });
});
