/**
 * npm run package: writes the packages, their bill of materials and their checksums (docs/try/install.md).
 *   --out FOLDER        default: release/
 *   --compression N     gzip's level, from 0 to 9; default: 6
 */
import { createHash } from 'node:crypto';
import {
  cpSync,
  createReadStream,
  createWriteStream,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { parseArgs } from 'node:util';
import { createGzip } from 'node:zlib';
import { build } from './build.mjs';
import { consoleFiles, ensureConsoleBuilt, ensureConsoleInstalled } from './console.mjs';
import { billOfMaterials, licenceNotices } from './dependencies.mjs';
import { ensureInstalled } from './install.mjs';
import { Failure, inRoot, main, pinnedNode, run } from './project.mjs';

const { name, version, description, license, type, bin, exports, files } = JSON.parse(
  readFileSync(inRoot('package.json'), 'utf8'),
);
const release = `${name}-${version}`;
const { platform, arch } = process;

const writeJson = (path, value) => writeFileSync(path, `${JSON.stringify(value, null, 2)}\n`);

async function mustRun(program, args) {
  // Without this variable, tar on macOS adds a file for the extended attributes of each file.
  const { code, output } = await run(program, args, { capture: true, env: { COPYFILE_DISABLE: '1' } });
  if (code !== 0) throw new Failure(`${program} failed:\n${output}`);
}

/** Archives the folder. Its manifest has no dependencies and no scripts, so an install only unpacks it. */
async function pack(folder, requirements, target, level) {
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
  // If root unpacks the archive, the files keep their owner and mode. The builder's must not leak into it.
  await mustRun('chmod', ['-R', 'u=rwX,go=rX', folder]);
  const owner = platform === 'darwin' ? ['--uid=0', '--gid=0'] : ['--owner=0', '--group=0'];
  await mustRun('tar', [
    ...owner,
    '--numeric-owner',
    '-cf',
    `${folder}.tar`,
    '-C',
    join(folder, '..'),
    release,
  ]);
  const chunkSize = 1 << 20;
  await pipeline(
    createReadStream(`${folder}.tar`, { highWaterMark: chunkSize }),
    createGzip({ level, chunkSize }),
    createWriteStream(target),
  );
}

async function writeRelease(folder, out, level) {
  const names = {
    portable: `${release}-without-node.tgz`,
    complete: `${release}-${platform}-${arch}.tgz`,
    sbom: `${release}-${platform}-${arch}.cdx.json`,
  };
  for (const file of files) cpSync(inRoot(file), join(folder, file), { recursive: true });
  await build(join(folder, 'dist'));
  await ensureConsoleBuilt();
  cpSync(consoleFiles, join(folder, 'console', 'dist'), { recursive: true });
  writeFileSync(join(folder, 'THIRD-PARTY-NOTICES'), licenceNotices());
  mkdirSync(out, { recursive: true });
  await pack(folder, { engines: { node: '>=26' } }, join(out, names.portable), level);
  cpSync(realpathSync(pinnedNode), join(folder, 'libexec', 'node'));
  await pack(folder, { os: [platform], cpu: [arch] }, join(out, names.complete), level);
  writeJson(join(out, names.sbom), billOfMaterials({ name, version, license }));
  const sumOf = (file) =>
    createHash('sha256')
      .update(readFileSync(join(out, file)))
      .digest('hex');
  writeFileSync(
    join(out, 'SHA256SUMS'),
    Object.values(names)
      .map((file) => `${sumOf(file)}  ${file}\n`)
      .join(''),
  );
  console.log(`Wrote ${names.sbom} and SHA256SUMS. To install, see docs/try/install.md.`);
}

await main(async () => {
  if (process.env.npm_lifecycle_event === 'prepack')
    throw new Failure(
      'Use `npm run package`: `npm pack` would link our Node into every project that installs the result.',
    );
  const { values } = parseArgs({ options: { out: { type: 'string' }, compression: { type: 'string' } } });
  const { out = inRoot('release'), compression = '6' } = values;
  if (!/^[0-9]$/.test(compression)) throw new Failure('--compression takes a number from 0 to 9.');
  await ensureInstalled();
  await ensureConsoleInstalled();
  const work = mkdtempSync(join(tmpdir(), 'lockholm-package-'));
  try {
    await writeRelease(join(work, release), resolve(out), Number(compression));
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
});
