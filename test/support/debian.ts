/** Makes the root folder of a Debian system from its packages, as the base images of containers are made. */
import { execFile } from 'node:child_process';
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

const RELEASE = 'trixie';
const cache = join(import.meta.dirname, '..', '.cache', 'debian');

/** Manuals and translations would only take time to unpack. */
const DPKG_OPTIONS = ['force-unsafe-io', 'path-exclude=/usr/share/man/*', 'path-exclude=/usr/share/locale/*'];

/**
 * Returns the path of a minimal Debian with `packages` added. It is made once, and shared by all tests, which
 * must not change it. This needs root and `mmdebstrap`.
 */
export async function debianRoot(packages: readonly string[] = []): Promise<string> {
  const folder = join(cache, `${RELEASE}-${hash('sha256', packages.join()).slice(0, 8)}`);
  if (existsSync(folder)) return folder;
  await mkdir(cache, { recursive: true });
  const partial = `${folder}.${process.pid}`;
  const options = [
    '--variant=minbase',
    '--mode=root',
    ...DPKG_OPTIONS.map((option) => `--dpkgopt=${option}`),
    ...packages.map((name) => `--include=${name}`),
  ];
  try {
    // With a mount namespace of its own, an interrupted run leaves nothing mounted.
    await promisify(execFile)('unshare', ['--mount', 'mmdebstrap', ...options, RELEASE, partial], {
      maxBuffer: 1 << 26,
    });
    if (!existsSync(folder)) await rename(partial, folder);
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
  return folder;
}
