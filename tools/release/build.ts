/**
 * node tools/release/build.ts [folder]: writes the published programs and the store's migrations to dist/, or
 * to the given folder.
 */
import { chmodSync, cpSync, renameSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Failure, inRoot, main, run } from '../bootstrap/project.mjs';

const migrations = ['sqlite', 'postgres'].map((store) => `platform/database/${store}/migrations`);

/**
 * Returns the path of the built `lockholm`. Each build uses its own temporary folder, so concurrent ones do
 * not mix.
 */
export const build = async (
  folder = inRoot('dist'),
  apiProcessModule = '',
  sourcemap: '' | 'hidden' = '',
) => {
  const made = `${folder}.${process.pid}`;
  const { code, output } = await run(
    process.execPath,
    ['--disable-sigusr1', inRoot('tools/release/bundle.ts'), made, apiProcessModule, sourcemap],
    {
      capture: true,
    },
  );
  if (code !== 0) throw new Failure(output);
  for (const each of migrations) cpSync(inRoot('src', each), join(made, each), { recursive: true });
  chmodSync(join(made, 'main.js'), 0o755);
  rmSync(folder, { recursive: true, force: true });
  renameSync(made, folder);
  return join(folder, 'main.js');
};

if (import.meta.main) {
  const [folder] = process.argv.slice(2);
  await main(() => build(folder && resolve(folder)));
}
