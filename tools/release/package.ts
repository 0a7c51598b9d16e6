/**
 * npm run package: writes the packages, their bill of materials and their checksums
 * (docs/getting-started/installation.md). Clean clones of one commit give the same bytes on the same
 * platform.
 */
import { createHash } from 'node:crypto';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import ignore from 'ignore';
import { readArguments } from '../bootstrap/arguments.ts';
import { consoleFiles, ensureConsoleBuilt, ensureConsoleInstalled } from '../bootstrap/console.mjs';
import { Failure, inRoot, main, pinnedNode, root, run } from '../bootstrap/project.mjs';
import { build } from './build.ts';
import { billOfMaterials, licenceNotices } from './dependencies.ts';

const { name, version, description, license, type, bin, exports, files } = JSON.parse(
  readFileSync(inRoot('package.json'), 'utf8'),
);
const release = `${name}-${version}`;
const { platform, arch } = process;

const writeJson = (path: string, value: unknown) =>
  writeFileSync(path, `${JSON.stringify(value, null, 2)}\n`);

const ignored = ignore().add(readFileSync(inRoot('.gitignore'), 'utf8'));

/**
 * Running an example leaves files beside it, and some are private, such as Terraform's state. This does not
 * ask git, because the image is built without the repository.
 */
const isProjectFile = (path: string): boolean =>
  !ignored.ignores(relative(root, path) + (statSync(path).isDirectory() ? '/' : ''));

/** Archives the folder. Its manifest has no dependencies and no scripts, so an install only unpacks it. */
async function pack(folder: string, requirements: object, target: string, level: string) {
  console.log(`Writing ${target} ...`);
  writeJson(join(folder, 'package.json'), {
    name,
    version,
    description,
    license,
    type,
    bin,
    exports,
    ...requirements,
  });
  const args = [inRoot('tools/release/archive.ts'), folder, target, level];
  const { code, output } = await run(pinnedNode, args, { capture: true });
  if (code !== 0) throw new Failure(`${target} could not be written:\n${output}`);
}

async function writeRelease(folder: string, out: string, level: string) {
  const names = {
    portable: `${release}-without-node.tgz`,
    complete: `${release}-${platform}-${arch}.tgz`,
    sbom: `${release}-${platform}-${arch}.cdx.json`,
  };
  for (const file of files)
    cpSync(inRoot(file), join(folder, file), { recursive: true, filter: isProjectFile });
  await build(join(folder, 'dist'));
  await ensureConsoleBuilt();
  cpSync(consoleFiles, join(folder, 'console', 'dist'), { recursive: true });
  writeFileSync(join(folder, 'THIRD-PARTY-NOTICES'), licenceNotices());
  mkdirSync(out, { recursive: true });
  // The signature of an earlier build would not match the new checksums.
  rmSync(join(out, 'SHA256SUMS.sig'), { force: true });
  await pack(folder, { engines: { node: '>=26' } }, join(out, names.portable), level);
  cpSync(realpathSync(pinnedNode), join(folder, 'libexec', 'node'));
  await pack(folder, { os: [platform], cpu: [arch] }, join(out, names.complete), level);
  writeJson(join(out, names.sbom), billOfMaterials({ name, version, license }));
  const sumOf = (file: string) =>
    createHash('sha256')
      .update(readFileSync(join(out, file)))
      .digest('hex');
  writeFileSync(
    join(out, 'SHA256SUMS'),
    Object.values(names)
      .map((file) => `${sumOf(file)}  ${file}\n`)
      .join(''),
  );
  console.log(`Wrote ${names.sbom} and SHA256SUMS. To install, see docs/getting-started/installation.md.`);
}

const USAGE = `npm run package -- [--out FOLDER] [--compression N]

Writes the packages, their bill of materials and their checksums.

  --out FOLDER        the folder for these files; default: release/
  --compression N     gzip's level, from 0 to 9; default: 6`;

await main(async () => {
  const values = readArguments(USAGE, { out: { type: 'string' }, compression: { type: 'string' } });
  const { out = inRoot('release'), compression = '6' } = values;
  if (!/^[0-9]$/.test(compression)) throw new Failure('--compression takes a number from 0 to 9.');
  await ensureConsoleInstalled();
  const work = mkdtempSync(join(tmpdir(), 'lockholm-package-'));
  try {
    await writeRelease(join(work, release), resolve(out), compression);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
});
