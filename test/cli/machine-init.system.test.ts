/** `lockholm init --as` and `doctor` treat every kind of the operator's machines alike. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Command } from 'commander';
import { registerDoctor } from '../../src/cli/commands/doctor/index.ts';
import { registerInit } from '../../src/cli/commands/init/index.ts';
import { parseCode } from '../../src/cli/enrollment/redeem-code.ts';
import { loadSettingsFile } from '../../src/cli/installation/machine-settings.ts';
import { machineKinds } from '../../src/platform/machines/kinds.ts';
import { kindNames } from '../../src/platform/machines/names.ts';
import { readSealState } from '../../src/server/key-host/commands.ts';
import { freeAddress } from '../support/free-address.ts';
import { assertRefused, hsmMachine, scriptServer } from './scripted-server.ts';

function register(program: Command): void {
  registerInit(program);
  registerDoctor(program, {
    settings: ({ config = '' }) => loadSettingsFile(config),
    startProblems: () => assert.fail('Only a server has these checks.'),
    describeSeal: readSealState,
  });
}

function setUp(t: TestContext) {
  const scripted = scriptServer(t, register);
  const at = (path: string) => join(scripted.home, path);
  const init = (flags: string) => scripted.run('init', ...flags.split(' '));
  /** Returns the checks that find a fault. The other problems depend on the test's machine. */
  async function faults(): Promise<readonly string[]> {
    const { stdout } = await scripted.run('doctor', '--json', '--config', at('host/lockholm.yaml'));
    const findings: readonly Record<string, string>[] = JSON.parse(stdout).Findings;
    return findings.flatMap(({ IsFault, Check = '' }) => (IsFault ? Check : []));
  }
  return { ...scripted, at, init, faults, text: (path: string) => readFileSync(at(path), 'utf8') };
}

for (const name of kindNames.filter((each) => machineKinds[each].enrollment === 'code'))
  test(`init sets up and restores the kind ${name}, and keeps its key out of the recovery folder`, async (t) => {
    const { at, init, faults, text } = setUp(t);
    const { seal, link, settings } = machineKinds[name];
    const listen = await freeAddress();
    const ports = `--listen ${listen}${settings.includes('volume-listen') ? ' --volume-listen 127.0.0.1:0' : ''}`;
    const flags = `--server 127.0.0.1,127.0.0.2 ${ports}`;
    const create = `--as ${name} --folder host --recovery-folder safe ${flags}`;
    const keyFile = `host/${seal === 'with-copy' ? 'seal' : 'data'}/${link.command}-key`;

    const created = await init(create);
    const codes = (created.stdout.match(/[a-z-]+@[^\s']+/g) ?? []).map(parseCode);
    assert.deepEqual(
      codes.map(({ kind, address }) => `${kind} ${address.host}:${address.port}`),
      [`${name} ${listen}`, `${name} ${listen}`],
      created.stderr,
    );
    for (const line of created.stdout.match(/^.*-host@.*/gm) ?? [])
      assert.match(line, /^ +echo \S+ \| lockholm [^@]+$/, 'no program gets the code as an argument');
    assert.match(text('host/lockholm.service'), /^ExecStart=.* serve --config .*lockholm\.yaml$/m);
    assert.deepEqual(readdirSync(at('safe')).sort(), [
      'README.txt',
      'lockholm.yaml',
      ...(seal === 'with-copy' ? ['seal'] : []),
    ]);
    // The README is only for people, so neither doctor nor a restore may need it.
    rmSync(at('safe/README.txt'));
    assert.deepEqual(await faults(), ['running']);

    const [key, written] = [text(keyFile), text('host/lockholm.yaml')];
    const other = name === 'volume-host' ? 'hsm-host' : 'volume-host';
    assert.equal((await init(create)).code, 0);
    for (const refused of [
      create.replace('127.0.0.1,127.0.0.2', '127.0.0.3'),
      `${create} --profile shop`,
      `${create} --recovery-key key.txt`,
      `--as ${other} --folder host ${flags}`,
      `--as ${other} --folder other --data host/data --server 127.0.0.1`,
      `--as ${other} --folder other --restore safe`,
      '--folder host --jurisdiction DE --provider nobody',
    ])
      assert.equal((await init(refused)).code, 2, refused);
    assert.deepEqual(
      [text(keyFile), text('host/lockholm.yaml'), existsSync(at('other'))],
      [key, written, false],
    );

    // The codes of a key that was removed must not fetch its successor.
    rmSync(at(keyFile));
    assert.equal((await init('--restore safe --folder host')).code, 0);
    assert.equal(readdirSync(at('host/data/enrollments')).length, 2);

    rmSync(at('host'), { recursive: true });
    const restored = await init('--restore safe --folder host');
    assert.equal(restored.stdout.match(/lockholm machine add /g)?.length, 2, restored.stderr);
    assert.equal(text('host/lockholm.yaml'), written);
    assert.notEqual(text(keyFile), key);
    if (seal === 'with-copy') assert.equal(text('host/seal/seal'), text('safe/seal'));
    assert.deepEqual(await faults(), ['running']);
  });

test('a tenant’s restore takes the settings of the zones that it is given, and never guesses the zones', async (t) => {
  const { init, write, answers, calls } = setUp(t);
  write('config', '[profile shop]\nregion = us-east-1\nendpoint_url = http://127.0.0.1:1\n');
  write('credentials', '[shop]\naws_access_key_id = A\naws_secret_access_key = a\n');
  const settingsOf = (zone: string) =>
    `as: tenant-hsm-host\nlisten: 127.0.0.1:0\nmachines: [{kind: server, profile: shop, zones: [${zone}], address: ${zone}.test}]\n`;
  write('secrets/lockholm-us-east-1b.yaml', settingsOf('us-east-1b'));
  const restore = '--restore secrets --folder host --yes';
  const planned = await init(`${restore} --zones us-east-1b --dry-run`);
  assert.match(planned.stdout, /address: us-east-1b\.test/, planned.stderr);

  // The folder has the copy of a machine that is only switched off.
  write('secrets/lockholm.yaml', settingsOf('us-east-1a'));
  const Clusters = [{ Region: 'us-east-1', ClusterId: 'cluster-22222222222', HsmIds: [] }];
  answers.ListHsmMachines = { Machines: [hsmMachine({ Zones: ['us-east-1a'], Clusters })] };
  answers.DescribeClusters = {};
  assertRefused(await init(restore), /give --zones/);
  assert.ok(!calls.includes('MarkHsmMachineLost'));
});
