/**
 * node tools/release/archive.ts <folder> <target> <gzip level> [folder|npm]: writes a .tgz that depends only
 * on the names and contents of the files, and on which are executable. Run it with the pinned Node, because
 * versions of zlib compress differently. See https://reproducible-builds.org/docs/archives/.
 *
 * With `npm`, the archive has the layout of `npm pack`, which npm's registry is known to accept: its top
 * folder is `package`, and it has no entries for folders.
 */
import { createWriteStream, readdirSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { packTar, type TarSource } from 'modern-tar/fs';
import { FILE_TIME, normalizeMode } from './file-metadata.ts';

const [folder, archive, level, layout] = process.argv.slice(2);
if (!folder || !archive || !level) throw new Error('Give a folder, a target and a gzip level.');

const isForNpm = layout === 'npm';
const fixed = { uid: 0, gid: 0, uname: '', gname: '', mtime: FILE_TIME };

const entries = ['', ...readdirSync(folder, { recursive: true, encoding: 'utf8' })]
  .sort()
  .flatMap((path): TarSource | [] => {
    const source = join(folder, path);
    const target = join(isForNpm ? 'package' : basename(folder), path);
    const stat = statSync(source);
    if (isForNpm && stat.isDirectory()) return [];
    // The type 'directory' would add the folder's files again, in the file system's order.
    return stat.isDirectory()
      ? { ...fixed, type: 'content', content: null, target: `${target}/`, mode: 0o755 }
      : { ...fixed, type: 'file', source, target, mode: normalizeMode(stat) };
  });

await pipeline(
  // zlib's output can depend on how its input is split, so it gets one piece.
  [Buffer.concat(await packTar(entries).toArray())],
  createGzip({ level: Number(level), chunkSize: 1 << 20 }),
  createWriteStream(archive),
);
