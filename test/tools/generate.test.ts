import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { Clone } from './clone.ts';

/**
 * Writes a page that says nothing of its generator, as docs/reference/compatibility.md, and a file in a
 * folder of its own.
 */
const generator = `
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { subject } from '../../src/subject.ts';
const root = join(import.meta.dirname, '../..');
writeFileSync(join(root, 'docs', 'page.md'), 'About ' + subject + '\\n');
mkdirSync(join(root, 'made'), { recursive: true });
writeFileSync(join(root, 'made', 'page.json'), JSON.stringify({ subject }));
`;

const ATTRIBUTES = 'docs/page.md linguist-generated\nmade/*.json linguist-generated\n';

let clone: Clone;
beforeEach(() => {
  clone = new Clone();
  const generators = join(clone.path, 'tools/generate');
  for (const name of readdirSync(generators))
    if (name !== 'main.ts') rmSync(join(generators, name), { recursive: true });
  for (const folder of ['docs', 'made', 'node_modules/.bin'])
    mkdirSync(join(clone.path, folder), { recursive: true });
  symlinkSync(process.execPath, join(clone.path, 'node_modules', '.bin', 'node'));
  clone.write('tools/generate/page.ts', generator);
  clone.write('src/subject.ts', "export const subject = 'keys';\n");
  clone.write('node_modules/installed.js', '');
  clone.write('.gitattributes', ATTRIBUTES);
  clone.write('docs/page.md', 'About keys\n');
  clone.write('made/page.json', '{"subject":"keys"}');
});
afterEach(() => clone.remove());

/** Returns what is wrong with the generated files, or undefined. */
async function check(): Promise<string | undefined> {
  const module = pathToFileURL(join(clone.path, 'tools/generate/main.ts')).href;
  const program = `await (await import(${JSON.stringify(module)})).checkGenerated()`;
  try {
    await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program]);
    return undefined;
  } catch (error) {
    return (error as { readonly stderr: string }).stderr;
  }
}

test("files that match their generator's output pass", async () => {
  assert.equal(await check(), undefined);
});

test('a stale file is reported even if not marked as generated, and is not rewritten', async () => {
  clone.write('docs/page.md', 'About locks\n');
  const said = (await check()) ?? '';
  assert.match(said, /docs\/page\.md/);
  assert.doesNotMatch(said, /page\.json/);
  assert.equal(readFileSync(join(clone.path, 'docs', 'page.md'), 'utf8'), 'About locks\n');
});

test('a missing file is reported, and not created', async () => {
  rmSync(join(clone.path, 'made'), { recursive: true });
  assert.match((await check()) ?? '', /made\/page\.json/);
  assert.ok(!readdirSync(clone.path).includes('made'));
});

test('.gitattributes must mark the generated files, and no others', async () => {
  clone.write('.gitattributes', 'docs/page.md linguist-generated\n');
  assert.match((await check()) ?? '', /Mark these files .*\n {2}made\/page\.json/);
  clone.write('.gitattributes', `${ATTRIBUTES}src/subject.ts linguist-generated\n`);
  assert.match((await check()) ?? '', /does not write them:\n {2}src\/subject\.ts/);
  clone.write('.gitattributes', `${ATTRIBUTES}docs/deleted.md linguist-generated\n`);
  assert.match((await check()) ?? '', /match no file:\n {2}docs\/deleted\.md/);
});
