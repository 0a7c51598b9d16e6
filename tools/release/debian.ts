/**
 * Builds the Debian package, which installs the files of a Linux tarball in /opt/lockholm. The package owns
 * no configuration, service, user or data. `lockholm init` creates those, so dpkg never deletes them.
 */
import { execFile } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  chmodSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createTemporaryFolder } from '../bootstrap/temporary-folder.ts';
import { FILE_TIME, normalizeMode } from './file-metadata.ts';
import type { Architecture } from './locked-node.ts';

const DEBIAN_ARCHITECTURES: Readonly<Record<Architecture, string>> = { x64: 'amd64', arm64: 'arm64' };

interface DebianPackage {
  /** The folder with the files of the tarball. */
  readonly folder: string;
  readonly version: string;
  readonly arch: Architecture;
}

export const debianFileName = ({ version, arch }: DebianPackage): string =>
  `lockholm_${version}_${DEBIAN_ARCHITECTURES[arch]}.deb`;

/** Returns the file of deb-control(5). The dependencies are the shared libraries that Node links to. */
const controlText = ({ version, arch }: DebianPackage, bytes: number): string => `Package: lockholm
Version: ${version}
Architecture: ${DEBIAN_ARCHITECTURES[arch]}
Maintainer: The Lockholm maintainers
Installed-Size: ${Math.ceil(bytes / 1024)}
Depends: libatomic1, libc6 (>= 2.28), libgcc-s1, libstdc++6
Section: net
Priority: optional
Description: self-hosted implementation of AWS's encryption services
 Lockholm serves the APIs of KMS, CloudHSM, encrypted S3 and EBS, and IAM.
 Installing it starts nothing. To set up a server, run "lockholm init".
`;

const pathsIn = (folder: string) => readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort();

/**
 * Writes the package to `target`, at gzip's `level`. The result does not depend on the builder or the time.
 */
export async function writeDebianPackage(
  debian: DebianPackage,
  target: string,
  level: string,
): Promise<void> {
  using tree = createTemporaryFolder(join(tmpdir(), 'lockholm-debian-'));
  const inTree = (path: string) => join(tree.path, path);
  cpSync(debian.folder, inTree('opt/lockholm'), { recursive: true });
  cpSync(join(debian.folder, 'LICENSE'), inTree('usr/share/doc/lockholm/copyright'));
  mkdirSync(inTree('usr/bin'));

  const files = pathsIn(tree.path).filter((path) => statSync(inTree(path)).isFile());
  const bytes = files.reduce((sum, path) => sum + statSync(inTree(path)).size, 0);
  const checksums = files.map((path) => `${hash('md5', readFileSync(inTree(path)))}  ${path}\n`);
  cpSync(join(import.meta.dirname, 'debian'), inTree('DEBIAN'), { recursive: true });
  writeFileSync(inTree('DEBIAN/control'), controlText(debian, bytes));
  writeFileSync(inTree('DEBIAN/md5sums'), checksums.join(''));

  for (const path of ['', ...pathsIn(tree.path)].map(inTree)) chmodSync(path, normalizeMode(statSync(path)));
  symlinkSync('/opt/lockholm/bin/lockholm', inTree('usr/bin/lockholm'));
  // The compressor is named, because Debian and Ubuntu have different defaults.
  await promisify(execFile)(
    'dpkg-deb',
    ['--root-owner-group', '-Zgzip', `-z${level}`, '--build', tree.path, target],
    {
      env: { ...process.env, SOURCE_DATE_EPOCH: String(FILE_TIME.getTime() / 1000) },
    },
  );
}
