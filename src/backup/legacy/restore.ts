/** Restores a backup in the format of earlier versions (docs/formats/backup.md), as a lone snapshot. */

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, open, opendir, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { HSM_BACKUPS_FOLDER } from '../../hsm-host/files.ts';
import { nodePath, storePath } from '../../platform/files/data-files.ts';
import { BackupError } from '../errors.ts';
import { readUpTo } from '../repository/folder.ts';
import { isHole, staleClusterText } from '../repository/point.ts';
import type { WantedContent } from '../restore/content.ts';
import { findWanted } from '../restore/content.ts';
import { markProof } from '../restore/mark.ts';
import type { Restored, RestoreOptions } from '../restore/restore.ts';
import type { TargetFiles } from '../restore/target-files.ts';
import { checkBackup, checkFile } from './check.ts';
import type { Copied } from './copy-file.ts';
import { copyHashed } from './copy-file.ts';
import { manifestRow, STORE_COPY } from './manifest.ts';

export async function restoreLegacy(
  options: RestoreOptions,
  files: TargetFiles,
  wanted: WantedContent,
): Promise<Restored> {
  const { backup, objects, at } = options;
  const { folder } = files;
  if (at !== undefined) throw new BackupError('target', 'this backup has only one state: leave out --at');
  const { manifest, bytes, mac, damagedHsmBackups } = await checkBackup(backup, options.progress);
  const losses = [
    ...damagedHsmBackups.map((path) => `${path} is missing or damaged`),
    ...(manifest.clusters ?? [])
      .filter(({ elsewhere, changed, missingKeys }) => !elsewhere && (changed || missingKeys > 0))
      .map(({ id, problem = 'It changed after its last backup.' }) =>
        staleClusterText({ clusterId: id, problem }),
      ),
  ];
  if (manifest.objects && objects === undefined)
    losses.push('this backup has no content of objects: name your copy of objects/ with --objects');
  options.chosen?.(manifest.created, losses);
  for (const file of manifest.files.filter(({ path }) => !damagedHsmBackups.includes(path))) {
    const target = file.path === STORE_COPY ? storePath(folder) : join(folder, file.path);
    checkFile(backup, file, await copyInto(join(backup, file.path), target));
  }
  await writeFile(nodePath(folder), `${manifest.journal.node}\n`, { mode: 0o600 });
  await findWanted(wanted, folder, options.tables);
  if (objects !== undefined) await copyObjects(objects, files, wanted);
  const multipart = wanted.entries('list').reduce((count) => count + 1, 0);
  if (objects !== undefined && multipart > 0)
    losses.push(
      `parts of multipart objects may be missing (${multipart} not checked, because that needs the seal): ` +
        'start the server and run lockholm storage check',
    );
  // This format has only the newest HSM backups, and lists of parts cannot be read without the seal.
  for (const prefix of [`file ${HSM_BACKUPS_FOLDER}`, 'list'])
    for (const [key] of wanted.entries(prefix)) wanted.take(key);
  const proofs = [markProof({ ...manifestRow(manifest, bytes), mac: Buffer.from(mac, 'hex') })];
  return {
    losses,
    mark: {
      format: 2,
      id: randomUUID(),
      backup: manifest.id,
      path: backup,
      time: manifest.created,
      newestPoint: null,
      clusters: [],
      proofs,
    },
  };
}

async function copyInto(from: string, to: string): Promise<Copied> {
  await mkdir(dirname(to), { recursive: true, mode: 0o700 });
  return copyHashed(from, to);
}

/** Takes content from wherever the copy has it, including `removed/`. The first start removes files that no row needs. */
async function copyObjects(objects: string, files: TargetFiles, wanted: WantedContent): Promise<void> {
  for await (const entry of await opendir(objects, { recursive: true })) {
    const [, name, suffix] = /^([0-9a-f]{32})(\.pack)?$/.exec(entry.name) ?? [];
    if (name === undefined || !entry.isFile()) continue;
    const from = join(entry.parentPath, entry.name);
    if (suffix === undefined && basename(entry.parentPath) !== 'packs') {
      const path = `objects/${name.slice(0, 2)}/${name}`;
      if (!existsSync(join(files.folder, path))) await copyInto(from, join(files.folder, path));
      wanted.take(`file ${path} -1`);
      continue;
    }
    await using pack = await open(from, 'r');
    for (const [key, { path, range }] of wanted.entries(`range objects/packs/${name}`)) {
      if (range === 'whole') continue;
      const bytes = await readUpTo(pack, range.at, range.size);
      if (bytes.length < range.size || isHole(bytes)) continue;
      files.write(path, range.at, bytes);
      wanted.take(key);
    }
  }
}
