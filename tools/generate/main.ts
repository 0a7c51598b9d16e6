/** npm run generate: rewrites all generated files by running each other file of this folder. */
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Failure, inRoot, main, pinnedNode, run } from '../bootstrap/project.mjs';

/**
 * The files that generators and their formatter read, and the folders that they write to. A generator finds
 * the clone by its own path.
 */
const parts = ['package.json', 'biome.json', '.gitignore', 'src', 'tools', 'docs', 'schemas', 'packaging'];

/** Code that generators import is in parts/. */
const generators = (root: string) =>
  readdirSync(join(root, 'tools/generate')).filter((name) => name.endsWith('.ts') && name !== 'main.ts');

export const generate = async (root = inRoot()) => {
  // The other generators import the services, which import their shapes. The last one follows the imports
  // of src/.
  const rank = (name: string) => ({ 'shapes.ts': 0, 'architecture.ts': 2 })[name] ?? 1;
  for (const name of generators(root).sort((a, b) => rank(a) - rank(b))) {
    const { code, output } = await run(pinnedNode, [join(root, 'tools/generate', name)], { capture: true });
    if (code !== 0) throw new Failure(`tools/generate/${name} failed:\n${output}`);
  }
};

/**
 * Throws a Failure if a generated file is out of date. The generators run in a copy, so the clone is
 * unchanged.
 */
export const checkGenerated = async () => {
  const copy = mkdtempSync(join(tmpdir(), 'lockholm-generate-'));
  try {
    for (const part of parts.filter((name) => existsSync(inRoot(name))))
      cpSync(inRoot(part), join(copy, part), { recursive: true });
    symlinkSync(inRoot('node_modules'), join(copy, 'node_modules'));
    await generate(copy);
    const stale = filesOf(copy).filter((name) => !sameFile(inRoot(name), join(copy, name)));
    if (stale.length === 0) return;
    const names = stale.map((name) => `  ${name}`).join('\n');
    throw new Failure(`Generated files are out of date: npm run generate, and commit them.\n${names}`);
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
};

/** Lists files recursively, so that output in an unexpected place is compared too. */
const filesOf = (folder: string) =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(folder.length + 1))
    .sort();

const sameFile = (path: string, other: string) =>
  existsSync(path) && readFileSync(path).equals(readFileSync(other));

if (import.meta.main) await main(() => generate());
