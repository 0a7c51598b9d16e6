import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { operations as hsmOperations } from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import { operations } from '../../../src/base/aws/shapes/kms.ts';
import { compatibility } from '../../../tools/generate/compatibility.ts';
import { testedTools } from '../../../tools/generate/parts/tested-tools.ts';
import { startKms, type TestKms } from '../../support/kms.ts';
import { validInput } from '../../support/valid-input.ts';

let kms: TestKms;
before(async () => {
  kms = await startKms();
});
after(() => kms.stop());

const page = join(import.meta.dirname, '../../../docs/reference/compatibility.md');

test('the page matches the output of its generator', async () => {
  assert.equal(await readFile(page, 'utf8'), compatibility());
});

test('each operation answers as the page says', async () => {
  const said = await saidOf('AWS Key Management Service');
  assert.deepEqual([...said.keys()].sort(), Object.keys(operations).sort());
  for (const [name, { input }] of Object.entries(operations)) {
    const outcome = await kms.call(name, validInput(input)).then(
      () => 'answered',
      (error) => error.code,
    );
    assert.equal(outcome === 'UnsupportedOperationException', said.get(name) === 'no', `${name}: ${outcome}`);
  }
});

test('each operation of CloudHSM is on the page', async () => {
  const said = await saidOf('AWS CloudHSM V2');
  assert.deepEqual([...said.keys()].sort(), Object.keys(hsmOperations).sort());
});

test('the summary counts against the whole of IAM', async () => {
  const built = [...(await saidOf('AWS Identity')).values()].filter((said) => said === 'yes').length;
  assert.ok(compatibility().includes(`| AWS Identity and Access Management | ${built} | 210 |`));
});

test('the tools that tests run are listed with the versions that are pinned', async () => {
  const files = [
    '../../requirements.txt',
    '../../custody-aws/requirements.txt',
    '../../support/programs.ts',
    '../../../package.json',
  ];
  const pins = (await Promise.all(files.map((file) => readFile(join(import.meta.dirname, file))))).join();
  // A release of Debian fixes the versions of its own packages.
  const pinned = testedTools.filter((tool) => tool.test !== undefined && !tool.version.includes('of Debian'));
  for (const { name, version } of pinned)
    for (const [number] of version.matchAll(/[0-9.]+/g))
      assert.ok(pins.includes(number), `${name} ${number}`);
});

/** Returns what the section says about each operation. */
async function saidOf(service: string): Promise<ReadonlyMap<string, string>> {
  const text = await readFile(page, 'utf8');
  const section = text.split(/^## /m).find((each) => each.startsWith(service)) ?? '';
  const listed = (title: string) =>
    section
      .split('\n')
      .filter((line) => line.startsWith(`- **${title}:** `))
      .flatMap((line) => line.slice(`- **${title}:** `.length, -1).split(', '));
  return new Map([
    ...listed('Supported').map((name) => [name, 'yes'] as const),
    ...listed('Not supported').map((name) => [name, 'no'] as const),
  ]);
}
