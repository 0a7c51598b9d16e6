/** The real Vault, which has unseal keys and a secret, moves its seal to Lockholm as the guide says. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { freeAddress } from '../../support/free-address.ts';
import { waitFor } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';
import { followPage } from '../docs/vault-and-seaweedfs.ts';

await requirePrograms('vault', 'python-clients', 'bash');

const page = await followPage('vault', 'hcl');
const address = await freeAddress();
const env = { ...page.env, VAULT_ADDR: `http://${address}` };
let token = '';

async function call(path: string, input?: object) {
  const response = await fetch(`${env.VAULT_ADDR}/v1/${path}`, {
    headers: { 'x-vault-token': token },
    ...(input && { method: 'POST', body: JSON.stringify(input) }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${text}`);
  return JSON.parse(text || '{}');
}

type IsReady = (output: string) => Promise<unknown>;
const answers =
  (path: string): IsReady =>
  () =>
    call(path).catch(() => false);

/** Starts Vault, and waits until `isReady`. Rejects with Vault's output if it exits, or after the timeout. */
async function startVault(seal: string, isReady: IsReady): Promise<AsyncDisposable> {
  const own = `storage "file" { path = "storage" }
    listener "tcp" {\n address = "${address}"\n tls_disable = true\n }
    disable_mlock = true`;
  writeFileSync(join(page.folder, 'vault.hcl'), `${own}\n${seal}`);
  const vault = spawn('vault', ['server', '-config=vault.hcl'], { cwd: page.folder, env });
  const closed = once(vault, 'close');
  process.once('exit', () => vault.kill('SIGKILL'));
  let output = '';
  for (const stream of [vault.stdout, vault.stderr])
    stream.on('data', (chunk) => {
      output += chunk;
    });
  const hasStarted = () => {
    assert.equal(vault.exitCode, null);
    return isReady(output);
  };
  try {
    await waitFor('Vault to start', hasStarted, { pauseMs: 100 });
  } catch (cause) {
    vault.kill();
    throw new Error(await closed.then(() => output), { cause });
  }
  return {
    async [Symbol.asyncDispose]() {
      vault.kill();
      await closed;
    },
  };
}

const readSecret = async () => (await call('secret/database')).data.password;
const unsealed = () => startVault(page.configuration, answers('sys/health'));

test('an existing Vault keeps its secrets, and then unseals itself', async () => {
  let key: string;
  {
    await using _ = await startVault('', answers('sys/seal-status'));
    const { keys, root_token } = await call('sys/init', { secret_shares: 1, secret_threshold: 1 });
    [key, token] = [keys[0], root_token];
    await call('sys/unseal', { key });
    await call('sys/mounts/secret', { type: 'kv' });
    await call('secret/database', { password: 'precious' });
  }
  {
    await using _ = await startVault(page.configuration, answers('sys/seal-status'));
    await promisify(execFile)('vault', ['operator', 'unseal', '-migrate', key], { env });
    assert.equal(await readSecret(), 'precious');
  }
  await using _ = await unsealed();
  assert.equal(await readSecret(), 'precious');
});

test('a disabled key leaves Vault sealed at its next start, but does not stop a running one', async () => {
  {
    await using _ = await unsealed();
    await page.disableKey();
    assert.equal(await readSecret(), 'precious');
  }
  await using _ = await startVault(page.configuration, async (output) =>
    output.includes('DisabledException'),
  );
  await assert.rejects(readSecret(), /503 .*sealed/);
  await page.enableKey();
  // Vault retries every few seconds.
  await waitFor('Vault to unseal', () => answers('sys/health')(''));
  assert.equal(await readSecret(), 'precious');
});
