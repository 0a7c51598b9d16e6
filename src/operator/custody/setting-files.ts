/** The secret in each file that a setting names, and where those files are. */

import type { FileSecret, Machine } from '../../custody/collect/sources.ts';
import type { Settings } from '../../settings/values.ts';
import { readInit } from '../init/file.ts';
import { itemsOf, sections } from '../init/schema.ts';
import { diskOf } from './machine.ts';

/** The settings that could name a file: those with free text, or with a list of records. */
type OpenSetting = {
  [Name in keyof Settings]-?: string extends Settings[Name]
    ? Name
    : NonNullable<Settings[Name]> extends readonly (infer Item)[]
      ? string extends Item
        ? Name
        : Item extends string
          ? never
          : Name
      : never;
}[keyof Settings];

/** `collected` means that other collectors cover the file: see custody/inventory.ts. */
type Entry = FileSecret | 'no file' | 'public' | 'collected' | { readonly harmless: string };

const tlsKey = {
  harmless: 'It opens nothing stored or recorded. To impersonate the server, a client must call the thief.',
};
const hsmHostKey = {
  harmless:
    'It lets its holder reach the HSMs, as every thief is assumed to. Logins and backups need other secrets.',
};

/** A new setting of such a type does not compile until it has an entry here. */
const settingFiles = {
  data: 'collected',
  backup: 'collected',
  loneSnapshots: 'collected',
  seal: 'collected',
  sealCommand: 'collected',
  sealPkcs11: 'collected',
  backupCredentials: 'bucket-credentials',
  objectsCredentials: 'bucket-credentials',
  storePasswordFile: 'database-password',
  volumeHostKey: 'volume-host-key',
  init: 'init-material',
  tlsKey,
  xksTlsKey: tlsKey,
  hsmHostKey,
  hsmHosts: hsmHostKey,
  devices: { harmless: 'It names modules and tokens, but has no PIN.' },
  attestationRoots: 'public',
  backupCa: 'public',
  objectsCa: 'public',
  tlsCert: 'public',
  xksClientCa: 'public',
  xksTlsCert: 'public',
  backupEndpoint: 'no file',
  backupRegion: 'no file',
  consoleOidcClient: 'no file',
  consoleOidcIssuer: 'no file',
  consoleOidcRole: 'no file',
  consoleUrl: 'no file',
  facts: 'no file',
  hsmAllowList: 'no file',
  hsmNetwork: 'no file',
  objects: 'no file',
  objectsEndpoint: 'no file',
  objectsRegion: 'no file',
  publicUrl: 'no file',
  recoveryFolder: {
    harmless: 'It belongs on a removable disk. The server cannot see it, so `init` and `doctor` check that.',
  },
  s3Domain: 'no file',
  // The files that this URL names, and a password in it, count as `database-password` on the data disk.
  store: 'no file',
  trustedProxies: 'no file',
  webIdentityIssuers: 'no file',
  witnesses: 'no file',
  xksAllowList: 'no file',
  xksClientName: 'no file',
  xksUrl: 'no file',
} as const satisfies Readonly<Record<OpenSetting, Entry>>;

type SecretSetting = {
  [Name in OpenSetting]: (typeof settingFiles)[Name] extends FileSecret ? Name : never;
}[OpenSetting];

/** Whether the server uses a secret. If it does and the setting is empty, the secret is in a variable or a URL. */
const isUsed: Readonly<Record<SecretSetting, (settings: Settings) => boolean>> = {
  backupCredentials: ({ backup }) => backup?.startsWith('s3://') === true,
  objectsCredentials: ({ objects }) => objects !== null,
  storePasswordFile: ({ store }) => store !== null,
  volumeHostKey: ({ volumeHost }) => volumeHost !== null,
  init: ({ init }) => init !== null && hasSecrets(init),
};

function hasSecrets(init: string): boolean {
  try {
    return readInit(init).some(({ document }) =>
      sections.some((section) =>
        itemsOf(document, section).some((item) => section.secrets.some((name) => name in item)),
      ),
    );
  } catch {
    // A file that has become invalid or unreadable may have anything.
    return true;
  }
}

/** A secret counts as on the data disk unless every file with it is known to be on another. */
export async function settingSecrets(settings: Settings): Promise<NonNullable<Machine['settingSecrets']>> {
  const dataDisk = await diskOf(settings.data);
  const found: Partial<Record<FileSecret, 'data disk' | 'other disk'>> = {};
  for (const name of Object.keys(isUsed) as SecretSetting[]) {
    if (!isUsed[name](settings)) continue;
    const [secret, path] = [settingFiles[name], settings[name]];
    const disk = path === null ? undefined : await diskOf(path);
    const isElsewhere = disk !== undefined && disk !== dataDisk;
    found[secret] = isElsewhere && found[secret] !== 'data disk' ? 'other disk' : 'data disk';
  }
  return found;
}
