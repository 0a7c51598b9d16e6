/**
 * An operator and a tenant follow the printed steps after a theft. The server is like one that `init` makes:
 * it has `--tls auto` and no custodians, and its root access key is in a recovery folder. The tests run in
 * order.
 */

import assert from 'node:assert/strict';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { freeAddress } from '../support/free-address.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { clientEnvironment } from '../system/clients/environment.ts';

await fileNeedsOneServer('rotates the seal');
await requirePrograms('bash', 'python-clients');
const folder = await temporaryFolder();
const data = join(folder.path, 'server');
const options = { data, listen: await freeAddress(), args: ['--tls', 'auto'] };
let server = await startServer(options);
after(() => server.stop().then(folder.remove));

async function newUser(name: string) {
  const HOME = join(folder.path, name);
  await mkdir(HOME);
  const { AWS_SHARED_CREDENTIALS_FILE: _, AWS_CONFIG_FILE: _config, ...rest } = clientEnvironment(server);
  const env = { ...rest, HOME, XDG_STATE_HOME: HOME };
  return async (line: string, expectedCode = 0): Promise<string> => {
    const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${line}`, { cwd: HOME, env });
    assert.equal(code, expectedCode, `${line}\n${stdout}${stderr}`);
    return stdout + stderr;
  };
}
const operator = await newUser('operator');
const tenant = await newUser('tenant');

/** Returns the printed command that begins with `start`, with the words in capitals filled in. */
function commandIn(text: string, start: string): string {
  const [line] = new RegExp(`${start}.*`).exec(text) ?? assert.fail(`${start} is not in:\n${text}`);
  return line.replace('RECOVERY_FOLDER', 'recovery').replace(' PROFILE', ' shop');
}

const SHOP = '111122223333';
await operator(`mkdir recovery; mv ${data}/credentials recovery; cp ${data}/tls/ca.pem recovery
  printf 'region = us-east-1\\nendpoint_url = %s\\nca_bundle = %s\\n' ${server.endpoint} "$PWD/recovery/ca.pem" >> recovery/credentials`);

test('without custodians, a recipient is refused with advice, and the printed join works all the same', async () => {
  const recipient = await tenant('lockholm login --new-key 2>/dev/null');
  const create = `lockholm account create --name shop --id ${SHOP} --data ${data}`;
  assert.match(await operator(`${create} --recipient ${recipient}`, 1), /Omit --recipient.*--out FILE/);
  await tenant(commandIn(await operator(`${create} --out ../shop.join`), 'lockholm login'));
});

test('a printed profile trusts the server’s CA', async () => {
  const printed = await operator(`lockholm account create-access-key ${SHOP} --data ${data}`);
  assert.ok(printed.includes(`\nca_bundle = ${data}/tls/ca.pem\n`), printed);
});

let list = '';

test('the status points to the list, whose steps give both users the new CA', async () => {
  await tenant('aws s3 mb s3://files --profile shop; aws s3 cp - s3://files/note --profile shop <<< note');
  const rotated = await operator(`lockholm seal rotate --stolen --yes --data ${data}`, 3);
  for (const id of ['000000000000', SHOP]) assert.ok(rotated.includes(`${id} is ACTIVE`), rotated);
  const status = await operator(`lockholm status --data ${data}`);
  assert.match(status, /2 accounts are NOT SECURED/);
  list = await operator(commandIn(status, 'lockholm custody report'));
  assert.doesNotMatch(list.replace(/\s+/g, ' '), /stored nothing under|unless they were replaced/);

  await operator(commandIn(list, 'lockholm admin ca replace'));
  await server.stop();
  server = await startServer(options);
  await operator(`${commandIn(list, `cp ${data}`)}; cp recovery/ca.pem ../tenant`);
  assert.match(await tenant('lockholm key list --profile shop', 1), /replaced the CA.*cp ca\.pem \S+\.pem/);
  await tenant(commandIn(list, 'cp ca.pem'));
});

test('the printed steps secure the first account', async () => {
  const secure = `${commandIn(list, 'lockholm account secure --data')} --yes`;
  const useCredentials = commandIn(list, 'export AWS_');
  assert.equal(commandIn(await operator(secure, 1), 'export AWS_'), useCredentials);
  assert.match(await operator(`${useCredentials}; ${secure}`), /The account is secured/);
});

test('the printed steps secure the tenant’s account, and its profile keeps working', async () => {
  await operator(`${commandIn(list, 'lockholm account create-access-key')}; mv ${SHOP}.join ../tenant`);
  const own = await tenant('lockholm custody report --profile shop');
  const refusal = await tenant('lockholm account secure --profile shop --yes', 1);
  const steps = ['lockholm login', 'lockholm account secure --profile'].map((start) =>
    commandIn(list, start),
  );
  for (const step of steps) assert.ok(own.includes(`  ${step}\n`) && refusal.includes(`"${step}"`), step);
  assert.match(await tenant(`${steps.join('\n')} --yes`), /The account is secured/);
  await tenant(commandIn(list, 'lockholm key rekey'));
  assert.match(
    await operator(`lockholm custody report --data ${data}`),
    /Nothing\s+remains\s+to\s+be\s+done/,
  );
});
