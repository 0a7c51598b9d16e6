/** `lockholm hsm cluster zeroize` on the damaged clusters of a server, and the next steps that it prints. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { ApiClient } from '../../src/cli/client/api-client.ts';
import { loadProfile } from '../../src/cli/client/api-profile.ts';
import { requireStore } from '../../src/cli/commands/key-store/store.ts';
import { awaitCluster } from '../../src/cli/hsm-client/cluster-description.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { clientEnvironment } from '../system/clients/environment.ts';

await requirePrograms('python-clients', 'bash');

const folder = mkdtempSync(join(tmpdir(), 'lockholm-zeroize-'));
const data = join(folder, 'data');
let server: TestServer;

before(async () => {
  server = await startServer({ data });
  await run('lockholm key-store create first --json');
  await run('lockholm key-store create second --region eu-west-1 --json');
});
after(async () => {
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Returns all output of a script that must exit with `expected`. */
async function run(script: string, expected = 0): Promise<string> {
  const env = { ...clientEnvironment(server), HOME: folder };
  const { code, stdout } = await runShell(`exec 2>&1\n${lockholmFunction}\n${script}`, { cwd: folder, env });
  assert.equal(code, expected, `${script}\n${stdout}`);
  return stdout;
}

/** Returns the command that zeroizes a cluster, with the password from its secrets file. */
const zeroize = (id: string, selection: string) =>
  `lockholm hsm cluster zeroize ${selection} --user admin --password-file lockholm-secrets/${id}.txt --yes`;

test('a cluster is zeroized although one HSM has erased itself, and again', async () => {
  const api = new ApiClient(await loadProfile({ data }, {}));
  const { CloudHsmClusterId: id } = await requireStore(api, 'first');
  const [altered] = (await awaitCluster(api, id, () => true)).Hsms ?? [];
  await run('lockholm hsm tamper-answer zeroize-always --key-store first');
  const log = join(server.hsms, altered?.HsmId ?? '', 'log');
  const bytes = readFileSync(log);
  bytes[bytes.length - 1] = (bytes.at(-1) ?? 0) ^ 1;
  writeFileSync(log, bytes);
  // An HSM checks its files when it is used.
  await run(`lockholm hsm user list --key-store first --hsm ${altered?.EniIp}`, 1);
  await awaitCluster(api, id, ({ Hsms }) => Hsms?.[0]?.StateCode === 'ZEROIZED');
  await run('lockholm key-store disconnect first --json');
  // Neither the damaged files of another cluster nor a mistake in an unrelated setting stand in the way.
  await run(`mkdir .local/state/lockholm/{clusters,cluster-keys}/cluster-damaged
echo '{' > .local/state/lockholm/clusters/cluster-damaged/profile.json
printf 'data: data\\nlisen: 1\\n' > mistyped.yaml`);
  // That mistake could be a misspelled `data`, and then it is unknown which server is meant.
  await run(`echo 'dta: data' > unnamed.yaml; ${zeroize(id, '--key-store first --config unnamed.yaml')}`, 2);
  assert.match(await run(zeroize(id, ''), 1), /profile.json is not valid JSON/);

  const shown = await run(zeroize(id, '--key-store first --config mistyped.yaml'));
  assert.match(shown, new RegExp(`Already zeroized.*${altered?.HsmId}`));
  await awaitCluster(api, id, ({ Hsms = [] }) => Hsms.every(({ StateCode }) => StateCode === 'ZEROIZED'));
  await run(zeroize(id, `--cluster-id ${id}`));
  await run(`lockholm hsm zeroize ${altered?.HsmId} --cluster-id ${id} --yes`);
  // Without the server's socket, nothing confirms what the HSMs claim.
  const unconfirmed = await run(zeroize(id, '--key-store first --data elsewhere'), 1);
  assert.match(unconfirmed, /describe-clusters/);
  assert.match(await run('aws cloudhsmv2 describe-clusters'), /"StateMessage": "Zeroized/);
});

test('locked HSMs of a disconnected store are erased by the commands that zeroize prints', async () => {
  await run('lockholm key-store disconnect second --region eu-west-1 --json');
  const list = await run('lockholm key-store list --region eu-west-1 --json');
  const [id = ''] = /cluster-\w+/.exec(list) ?? [];
  await server.stop();
  server = await startServer({ data, listen: new URL(server.endpoint).host });
  const regional = new ApiClient(await loadProfile({ data, region: 'eu-west-1' }, {}));
  await awaitCluster(regional, id, ({ Hsms = [] }) => Hsms.every(({ StateCode }) => StateCode === 'LOCKED'));
  const steps = (await run(zeroize(id, '--key-store second'), 1)).match(/lockholm hsm mark-lost .*/g) ?? [];
  assert.equal(steps.length, 2);
  for (const step of steps) {
    const log = join(server.hsms, /hsm-\w+/.exec(step)?.[0] ?? '', 'log');
    assert.ok(existsSync(log));
    assert.match(await run(`${step} --yes`), /is erased/);
    assert.ok(!existsSync(log));
  }
  assert.match(await run(zeroize(id, '--key-store second')), /No HSM of the cluster holds keys/);
});
