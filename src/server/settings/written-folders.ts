/**
 * Every folder that a server writes to, computed from its settings. Monitoring and `lockholm doctor` watch
 * the disks under them.
 */

import { dirname, join } from 'node:path';
import { journalPath, objectsPath, spareImagesPath, TILES_FOLDER } from '../../base/files/data-files.ts';
import type { NamedFolder } from '../../base/files/disk-gauge.ts';
import { findTemporaryFolder } from '../../base/files/temporary-folder.ts';
import { hsmBackupsPath, hsmFolders } from '../../keys/hsm-host/files.ts';
import { findHsmHome } from '../../keys/hsm-host/home.ts';
import { volumeFolders } from '../../keys/volume-host/layout.ts';
import { isBucketUrl } from '../platform/bucket/settings.ts';
import type { Settings } from './values.ts';

/** The settings whose type could hold a path: free text, and lists. */
export type TextSetting = {
  [Name in keyof Settings]: string extends Settings[Name]
    ? Name
    : Settings[Name] extends readonly unknown[]
      ? Name
      : never;
}[keyof Settings];

/**
 * A function that returns a setting's folders. It is `none` if the setting names no path, or a path that the
 * server only reads.
 */
type Writes = 'none' | ((settings: Settings) => readonly NamedFolder[]);

/**
 * Returns the data folder and its subfolders. Each subfolder can be a mount or a link. The data folder is
 * labelled `database` only with SQLite, because PostgreSQL's space is measured separately.
 */
export const dataFolders = ({ data, store }: Settings): readonly NamedFolder[] => [
  { id: store === null ? 'database' : 'data', folder: data },
  { id: 'journal', folder: journalPath(data) },
  { id: 'tiles', folder: join(data, TILES_FOLDER) },
  { id: 'objects', folder: objectsPath(data) },
  { id: 'orders', folder: join(data, 'orders') },
  { id: 'spare-images', folder: spareImagesPath(data) },
  ...volumeFolders(data),
  { id: 'hsm-backups', folder: hsmBackupsPath(data) },
];

/**
 * The folders that each setting makes the server write to. A new setting that could hold a path does not
 * compile until it has a line here.
 */
const writes: Readonly<Record<TextSetting, Writes>> = {
  data: dataFolders,
  hsmFiles: (settings) => hsmFolders(settings.hsmFiles ?? findHsmHome(settings)),
  // The seal's folder counts, because a changed seal is written beside the old file.
  seal: ({ seal }) => [{ id: 'seal', folder: dirname(seal) }],
  backup: ({ backup }) => (backup === null || isBucketUrl(backup) ? [] : [{ id: 'backup', folder: backup }]),
  onDemandBackups: ({ onDemandBackups: folder }) =>
    folder === null ? [] : [{ id: 'lone-snapshots', folder }],

  attestationRoots: 'none',
  backupCa: 'none',
  backupCredentials: 'none',
  backupEndpoint: 'none',
  backupRegion: 'none',
  consoleUrl: 'none',
  devices: 'none',
  facts: 'none',
  hsmAllowList: 'none',
  hsmHostKey: 'none',
  hsmHosts: 'none',
  hsmNetwork: 'none',
  httpProxy: 'none',
  httpsProxy: 'none',
  init: 'none',
  keyHostAllow: 'none',
  keyHostKey: 'none',
  objects: 'none',
  objectsCa: 'none',
  objectsCredentials: 'none',
  objectsEndpoint: 'none',
  objectsRegion: 'none',
  proxyBypass: 'none',
  publicUrl: 'none',
  recoveryFolder: 'none',
  regions: 'none',
  s3Domain: 'none',
  sealCommand: 'none',
  sealPkcs11: 'none',
  store: 'none',
  storePasswordFile: 'none',
  tlsCert: 'none',
  tlsKey: 'none',
  trustedProxies: 'none',
  volumeHostKey: 'none',
  signIn: 'none',
  signInCa: 'none',
  signInClaim: 'none',
  signInClient: 'none',
  signInSecret: 'none',
  webIdentityIssuers: 'none',
  webIdentityKeys: 'none',
  witnesses: 'none',
  xksAllowList: 'none',
  xksClientCa: 'none',
  xksClientName: 'none',
  xksTlsCert: 'none',
  xksTlsKey: 'none',
  xksUrl: 'none',
};

/**
 * Returns the temporary folder, or nothing if it cannot be found. The folder can be removed while the server
 * runs, and that must not stop the monitoring of the other disks.
 */
function temporaryFolders(): readonly NamedFolder[] {
  try {
    return [{ id: 'temporary', folder: findTemporaryFolder() }];
  } catch {
    return [];
  }
}

/** Returns the folders, some of which may not exist yet. */
export const writtenFolders = (settings: Settings): readonly NamedFolder[] => [
  ...Object.values(writes).flatMap((each) => (each === 'none' ? [] : each(settings))),
  ...temporaryFolders(),
];
