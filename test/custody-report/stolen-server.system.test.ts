/**
 * Runs the printed steps against a thief of the whole machine: those of `custody ask`, and those of `init`.
 */
import assert from 'node:assert/strict';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { shareHolders } from '../seal-rotation/commands.ts';
import { anyCaller, succeeded } from '../support/any-service.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { programEnvironment } from '../support/environment.ts';
import { freeAddress } from '../support/free-address.ts';
import { sdkSettings } from '../support/production-server.ts';
import { requirePrograms } from '../support/programs.ts';
import { startProcess } from '../support/server.ts';
import { readCredentials } from '../system/clients/environment.ts';

await requirePrograms('bash');

/** Returns a folder with the keys of three people, and a shell there that fills in the words in capitals. */
function newSite(closing: AsyncDisposableStack, t: TestContext) {
  const home = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-thief-')));
  closing.defer(() => rmSync(home, { recursive: true, force: true }));
  mkdirSync(join(home, 'stick'));
  for (const [i, { identity }] of shareHolders.entries())
    writeFileSync(join(home, `KEY_FILE_${i + 1}`), identity);
  async function shell(...lines: readonly string[]): Promise<string> {
    const script = lines
      .join('\n')
      .replace(/PUBLIC_KEY_(\d)/g, (_, n) => shareHolders[n - 1]?.Recipient ?? '')
      .replaceAll('DATA_FOLDER', 'data')
      .replaceAll('REMOVABLE_DISK', 'stick')
      .replaceAll('YOUR_COUNTRY', 'DE');
    t.diagnostic(script);
    const env = { ...programEnvironment, HOME: home };
    const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${script}`, { cwd: home, env });
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  }
  return { home, shell };
}

test('the steps against a thief give the promised levels, and let no government in', async (t) => {
  await using closing = new AsyncDisposableStack();
  const { home, shell } = newSite(closing, t);
  const data = join(home, 'data');
  // The commands run in another folder than that of the settings, which they learn from the server.
  writeFileSync(join(home, 'settings.yaml'), '');
  const args = ['--listen', await freeAddress(), '--config', join(home, 'settings.yaml')];
  const server = await startProcess({ data, args });
  closing.defer(async () => void (await server.stop()));
  const Subject = JSON.parse(succeeded(await anyCaller(server)('kms:CreateKey', {}))).KeyMetadata.Arn;
  assert.match(
    await shell('lockholm custody declare --self-hosted yes --jurisdiction DE --provider nobody'),
    /in force/,
  );
  const ask = (Who: string) => callOperator(data, 'AskCustody', { Who, Subject });
  const seizure = await ask('German government');
  assert.deepEqual([seizure.Level, seizure.After?.Answer], ['permanently', 'Only through you']);
  assert.match(seizure.Because, /^The German government can seize the server\./);
  assert.match(seizure.Noticed, /^You would notice the seizure\.$/);
  const commandsIn = (steps: readonly string[]) => steps.filter((step) => /^[a-z]/.test(step));
  const followed = [];
  const seen = [];
  let answer = await ask('stolen-server');
  while (answer.After !== undefined) {
    const { Level, Next, After, Steps } = answer;
    seen.push([Level, Next]);
    followed.push(...commandsIn(Steps));
    await shell(...commandsIn(Steps));
    answer = await ask('stolen-server');
    assert.equal(answer.Level, After.Level, Next);
  }
  assert.deepEqual(commandsIn(seizure.Steps).toSorted(), followed.toSorted());
  const { Answer, Caveats } = await ask('German government');
  assert.equal(Answer, 'Only through you');
  assert.match(Caveats[0] ?? '', /seized while it is running still reveals its keys/);
  assert.deepEqual(seen, [
    ['permanently', 'Require two people to unseal the server.'],
    ['until-revoked', 'Move the credentials file off the machine.'],
  ]);
  assert.deepEqual([answer.Level, (await ask('US government')).Level], ['only-through', 'no']);
  assert.match(
    answer.Caveats.join(),
    /the machine is off.*running or asleep, ask about an attacker with root/,
  );
});

test('init declares like the command, and offers a seal that needs people', async (t) => {
  await using closing = new AsyncDisposableStack();
  const { home, shell } = newSite(closing, t);
  const listen = await freeAddress();
  const printed = await shell(
    `lockholm init --folder server --allow-single-disk yes --jurisdiction DE --provider nobody --self-hosted yes --seal-needs people \\
      --public-url https://${listen} --admin-listen 127.0.0.1:0 --recovery-folder safe`,
  );
  assert.match(printed, /After every reboot, the server serves nothing until two/);
  const data = join(home, 'server/data');
  const config = join(home, 'server/lockholm.yaml');
  const server = await startProcess({ data, args: ['--config', config, '--listen', listen] });
  closing.defer(async () => void (await server.stop()));
  const ask = (Who: string) =>
    callOperator(data, 'AskCustody', { Who, Subject: 'option:customer-managed-key' });
  assert.deepEqual(
    [(await ask('stolen-server')).Level, (await ask('US government')).Level],
    ['permanently', 'no'],
  );
  const seizure = await ask('German government');
  assert.equal(seizure.After?.Answer, 'Only through you');
  const commands = printed
    .split('\n')
    .filter((line) => /^ {2}(?:lockholm (?:seal|backup|custody) |mv )/.test(line));
  await shell(`export LOCKHOLM_CONFIG=${config}`, ...commands);
  assert.ok(existsSync(join(home, 'safe/seal.generation-1')));
  assert.equal(
    (await ask('stolen-server')).Steps.filter((step) => /^Take the recovery folder out/.test(step)).length,
    1,
  );
  renameSync(join(home, 'safe'), join(home, 'stick/safe'));
  assert.deepEqual(
    [(await ask('stolen-server')).Level, (await ask('US government')).Level],
    ['only-through', 'no'],
  );

  // A search finds the recovery folder in the safe, and reads the running server with its access key.
  const safe = join(home, 'stick/safe');
  const ca = readFileSync(join(safe, 'ca.pem'), 'utf8');
  const found = readCredentials(join(safe, 'credentials'));
  const s3 = new S3({ ...sdkSettings(`https://${listen}`, ca, found), forcePathStyle: true });
  closing.defer(() => s3.destroy());
  const object = { Bucket: 'papers', Key: 'salaries' };
  await s3.createBucket({ Bucket: object.Bucket });
  await s3.putObject({ ...object, Body: 'secret' });
  assert.equal(await (await s3.getObject(object)).Body?.transformToString(), 'secret');
  const question = { Who: 'German government', Subject: 's3://papers' };
  const { Answer, Caveats, Next } = await callOperator(data, 'AskCustody', question);
  assert.equal(Answer, 'Only through you');
  assert.match(
    Caveats.join(),
    /assumes that a search finds none of .*: an access key or, .* its recovery folder/,
  );
  assert.match(Next, /leave less for a search to find, see docs/);
});
