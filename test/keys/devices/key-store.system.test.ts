/** Key stores on NSS and on SoftHSM without AES-GCM, and the faults of a device. The tests run in order. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import * as kms from '../../../src/base/aws/shapes/kms.ts';
import { ApiClient } from '../../../src/cli/client/api-client.ts';
import { loadProfile } from '../../../src/cli/client/api-profile.ts';
import { requireStore } from '../../../src/cli/commands/key-store/store.ts';
import { shellBlocks } from '../../support/documents.ts';
import { waitFor, waitForSuccess } from '../../support/polling.ts';
import { processesOf } from '../../support/processes.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { createToken, tokenPrograms } from '../../support/tokens.ts';
import { entryOf, foreignEntry, keysIn, shellIn, spyOn } from './fixture.ts';

// Subjects: src/cli/commands/key-store
await requirePrograms('python-clients', 'bash', ...tokenPrograms);

const folder = mkdtempSync(join(tmpdir(), 'lockholm-devices-'));
const soft = createToken('softhsm-cbc');
const nss = createToken('nss');
const spy = spyOn(soft);
const devices = JSON.stringify({ safe: spy.entry, nss: entryOf(nss), foreign: foreignEntry(nss) });
const files = {
  'devices.yaml': devices,
  'pin.txt': soft.pin,
  'wrong.txt': 'wrong-pin',
  'report.txt': 'secret',
};
let server: TestServer;
let api: ApiClient;
const run = shellIn(join(folder, 'soft'), () => server, files);
const runOnNss = shellIn(join(folder, 'nss'), () => server, files);

async function start(...args: string[]): Promise<void> {
  const data = join(folder, 'data');
  const listen = server === undefined ? '127.0.0.1:0' : new URL(server.endpoint).host;
  server = await startServer({
    data,
    listen,
    args: ['--devices', join(folder, 'soft', 'devices.yaml'), ...args],
  });
  api = new ApiClient(await loadProfile({ data }, {}));
}
before(() => start());
after(async () => {
  await server.stop();
  for (const token of [soft, nss]) token[Symbol.dispose]();
  rmSync(folder, { recursive: true, force: true });
});

const read = async (bucket = 'reports') =>
  (await api.s3({ method: 'GET', bucket, key: 'report.txt' })).body.toString();
const readsAgain = (bucket?: string) => waitForSuccess('a read', () => read(bucket));
/** Retries a throttled call, as an SDK does. A device counts as busy while its broker is slow to start. */
const encrypt = (KeyId: string) =>
  waitFor('a call that is not throttled', () =>
    api.call(kms, 'Encrypt', { KeyId, Plaintext: Buffer.from('x') }).catch((error: { code?: string }) => {
      if (error.code !== 'ThrottlingException') throw error;
      return undefined;
    }),
  );
const unusable = { code: 'KMSInvalidStateException', message: /the device \w+ cannot be used/ };
const statusShows = (text: RegExp) =>
  waitFor(`${text}`, async () => text.test(await run('lockholm status || true')));
const brokers = () => processesOf(server.pid, 'broker/main');
const brokerOf = (module: string): number =>
  brokers().find((pid) => readFileSync(`/proc/${pid}/maps`, 'utf8').includes(module)) ?? assert.fail(module);
const [check = '', create = '', login = '', declaration = ''] = shellBlocks('docs/kms/hardware-hsms.md');

test('the check tries a key and leaves none, and names what is wrong', async () => {
  assert.match(
    await run(check),
    /SoftHSM.*\nSeal: +yes\nKey store: +yes\nSpeed: .*\nDerivation: the PIN can enable/,
  );
  assert.deepEqual(keysIn(soft), []);
  assert.match(
    await run('lockholm hsm device check nope --devices devices.yaml', 2),
    /no device nope, only safe/,
  );
});

test('a device of another account, or of none, gets no cluster', async () => {
  for (const name of ['foreign', 'nope'])
    assert.match(
      await run(`lockholm key-store create x --device ${name} --pin-file wrong.txt`, 1),
      /This account has no device/,
    );
});

test('a wrong PIN is tried once, and the store is not finished without its device', async () => {
  assert.doesNotMatch(await run('lockholm key-store create vault --device safe </dev/null', 2), /Creating/);
  assert.match(
    await run('lockholm key-store create vault --device safe --pin-file wrong.txt', 1),
    /tried once/,
  );
  assert.match(await run('lockholm key-store create vault', 1), /Add --device safe/);
  assert.equal(spy.wrongPins(), 1);
});

test('an SSE-KMS object is under a key that pkcs11-tool lists as never extractable, on both modules', async () => {
  assert.match(
    await run(create),
    /No backup of Lockholm has them[\s\S]*This key is only in the hardware HSM safe/,
  );
  const rehearse = 'lockholm key-store drill vault --from "$LOCKHOLM_DATA/hsm-backups"';
  assert.match(await run(rehearse, 1), /only in the hardware HSM safe.* LACKS the records of 1 of 1/);
  await runOnNss(create.replace('safe', 'nss').replaceAll(/vault|payroll|reports/g, '$&2'));
  assert.deepEqual([await read(), await read('reports2')], ['secret', 'secret']);
  assert.deepEqual([keysIn(soft).length, keysIn(nss).length], [1, 1]);
  assert.match(
    await run(`${login}\nlockholm hsm backup`),
    /WITHOUT its keys, which are only in the hardware HSM safe/,
  );
  assert.match(await run(rehearse), /only in the hardware HSM safe.* has the record of every KMS key/);
});

test('only brokers have loaded a module, one for each cluster', () => {
  const hasModule = (pid: number) =>
    /libsofthsm2|libsoftokn3/.test(readFileSync(`/proc/${pid}/maps`, 'utf8'));
  const others = ['hsm/main', 'hsm-host/main', 'server/api-process/main', 'engine/main'];
  assert.deepEqual(
    [server.pid, ...others.flatMap((name) => processesOf(server.pid, name))].filter(hasModule),
    [],
  );
  assert.equal(brokers().filter(hasModule).length, 2);
});

test('concurrent calls of every kind get their own results, and a wrong context does not decrypt', async () => {
  // On an overloaded machine, even a fast device is throttled.
  const call: typeof api.call = (...args) =>
    api
      .call(...args)
      .catch((error) => (error.code === 'ThrottlingException' ? call(...args) : Promise.reject(error)));
  const calls = Array.from({ length: 40 }, async (_, index) => {
    const one = { n: `a${index}` };
    const other = { n: `b${index}` };
    const KeyId = index % 2 === 0 ? 'alias/payroll' : 'alias/payroll2';
    const made = await call(kms, 'GenerateDataKey', {
      KeyId,
      NumberOfBytes: 1 + index,
      EncryptionContext: one,
    });
    const { CiphertextBlob = Buffer.alloc(0) } = await call(kms, 'ReEncrypt', {
      CiphertextBlob: made.CiphertextBlob ?? Buffer.alloc(0),
      SourceEncryptionContext: one,
      DestinationKeyId: KeyId,
      DestinationEncryptionContext: other,
    });
    const { Plaintext } = await call(kms, 'Decrypt', { CiphertextBlob, EncryptionContext: other });
    assert.deepEqual(Plaintext, made.Plaintext);
    assert.equal(Plaintext?.length, 1 + index);
    await assert.rejects(call(kms, 'Decrypt', { CiphertextBlob, EncryptionContext: one }), {
      code: 'InvalidCiphertextException',
    });
  });
  await Promise.all(calls);
});

test('a removed token stops reads and is reported, and they resume when it returns', async () => {
  soft.unplug();
  await assert.rejects(encrypt('alias/payroll'), unusable);
  await assert.rejects(read(), { code: 'KMS.KMSInvalidStateException' });
  const { CustomKeyStoreId } = await requireStore(api, 'vault');
  await assert.rejects(api.call(kms, 'CreateKey', { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId }), {
    code: 'CustomKeyStoreInvalidStateException',
  });
  await statusShows(/The device safe cannot be used/);
  await waitFor('the problem', async () =>
    /DeviceUnusable/.test(await run('lockholm status --json || true')),
  );
  soft.plugIn();
  await readsAgain();
  await statusShows(/^(?![\s\S]*cannot be used)[\s\S]*keys in the hardware HSM safe/);
});

test('a module that crashes takes down only its broker, and the next one needs the token', async () => {
  const hsms = processesOf(server.pid, 'hsm/main');
  const broker = brokerOf('libsoftokn3');
  nss.unplug();
  process.kill(broker, 'SIGKILL');
  await assert.rejects(encrypt('alias/payroll2'), unusable);
  await encrypt('alias/payroll');
  nss.plugIn();
  await readsAgain('reports2');
  assert.deepEqual(processesOf(server.pid, 'hsm/main'), hsms);
});

test('a module that hangs delays no other key, and its broker is replaced', async () => {
  const { KeyMetadata } = await api.call(kms, 'CreateKey', {});
  const broker = brokerOf('libsofthsm2');
  process.kill(broker, 'SIGSTOP');
  const hung = assert.rejects(encrypt('alias/payroll'), unusable).then(() => 'hung');
  const others = Promise.all([encrypt(KeyMetadata?.KeyId ?? ''), encrypt('alias/payroll2')]).then(
    () => 'others',
  );
  assert.equal(await Promise.race([hung, others]), 'others');
  await hung;
  await readsAgain();
  assert.ok(!brokers().includes(broker));
});

test('a PIN that has changed is tried once by the whole cluster, even across a restart', async () => {
  soft.tool('--change-pin', '--new-pin', 'another-pin');
  process.kill(brokerOf('libsofthsm2'), 'SIGKILL');
  await statusShows(/no valid PIN.*lockholm hsm device login/);
  await server.stop();
  const facts = [
    { fact: 'strong', secret: 'device-pin:nss', 'declared-by': 'a', 'declared-at': '2026-12-01' },
  ];
  writeFileSync(join(folder, 'lockholm.yaml'), JSON.stringify({ facts }));
  await start('--config', join(folder, 'lockholm.yaml'));
  await statusShows(/(?:: locked[\s\S]*){4}/);
  assert.deepEqual(brokers(), []);
  await run('lockholm hsm unlock');
  await waitFor('the refusal', () =>
    encrypt('alias/payroll').then(
      () => false,
      (e: Error) => /no valid PIN/.test(e.message),
    ),
  );
  assert.equal(spy.wrongPins(), 2);
  await run('echo another-pin | lockholm hsm device login --pin-file -');
  await readsAgain();
  assert.ok(!/another-pin|pin-of-the/.test(server.logged() + (await run('lockholm hsm audit list'))));
});

test('the custody report credits a device once it is declared to be hardware, as the guide says', async () => {
  const ask = () => run('lockholm custody ask root alias/payroll --json || true');
  assert.match(await ask(), /^ {2}"Level": "permanently"/m);
  assert.match(await run(`${declaration.trim()} || true`), /Yes, until revoked/);
  assert.match(await ask(), /^ {2}"Level": "until-revoked"/m);
  await run('lockholm custody declare --hardware safe=no');
});

test('the custody report counts the token for a thief of the disk, unless its PIN is declared strong', async () => {
  const thief = async (name: string, alias: string): Promise<string> => {
    const { CloudHsmClusterId: id } = await requireStore(api, name);
    const tag = 'Key=lockholm:secrets-on,Value=elsewhere';
    await run(`aws cloudhsmv2 tag-resource --resource-id ${id} --tag-list ${tag}`);
    return run(`lockholm custody ask attacker-with-disk ${alias} --json || true`);
  };
  await run('lockholm key-store disconnect vault');
  await runOnNss('lockholm hsm unlock\nlockholm key-store disconnect vault2');
  assert.match(
    await thief('vault', 'alias/payroll'),
    /"Level": "permanently"[\s\S]*take the key from the device safe/,
  );
  assert.match(await thief('vault2', 'alias/payroll2'), /"Level": "(?:no|only-through)"/);
  const report = await run('lockholm custody report alias/payroll');
  assert.match(report, /in the device safe,\s+and\s+in\s+no\s+backup/);
  assert.match(report, /^ +lockholm custody declare --hardware safe=NAMES$/m);
  assert.match(report, /^ +lockholm custody declare --strong device-pin:safe$/m);
});
