/**
 * Classifies every setting by the secret in the file that it names, if any. The custody report uses this to
 * work out what an attacker gains from each file.
 */

import { machineCustody } from '../../custody/collect/machines/kinds.ts';
import type { FileSecret } from '../../custody/collect/sources.ts';
import type { Settings } from '../../settings/values.ts';
import { readInit } from '../init/file.ts';
import { itemsOf, sections } from '../init/schema.ts';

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

/**
 * What a setting's file contains: a secret, nothing secret (`public`), or a secret that gives no access to
 * data (`harmless`). `collected` means that another part of the report covers the file
 * (server/custody/records/inventory.ts).
 */
type Entry = FileSecret | 'no file' | 'public' | 'collected' | { readonly harmless: string };

const tlsKey = {
  harmless: 'It opens nothing stored or recorded. To impersonate the server, a client must call the thief.',
};
const hsmHostKey = machineCustody['hsm-host'].presharedKey;

/**
 * The classification of each setting. A new setting that could name a file does not compile until it has an
 * entry here.
 */
const settingFiles = {
  data: 'collected',
  hsmFiles: 'collected',
  backup: 'collected',
  onDemandBackups: 'collected',
  recoveryFolder: 'collected',
  seal: 'collected',
  sealCommand: 'collected',
  sealPkcs11: 'collected',
  backupCredentials: 'bucket-credentials',
  objectsCredentials: 'bucket-credentials',
  storePasswordFile: 'database-password',
  volumeHostKey: machineCustody['volume-host'].presharedKey.secret,
  keyHostKey: machineCustody['key-host'].presharedKey.secret,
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
  webIdentityKeys: 'public',
  xksClientCa: 'public',
  xksTlsCert: 'public',
  backupEndpoint: 'no file',
  backupRegion: 'no file',
  consoleUrl: 'no file',
  facts: 'no file',
  hsmAllowList: 'no file',
  hsmNetwork: 'no file',
  // A password in these URLs opens only the proxy, and no data.
  httpProxy: 'no file',
  httpsProxy: 'no file',
  keyHostAllow: 'no file',
  objects: 'no file',
  objectsEndpoint: 'no file',
  objectsRegion: 'no file',
  proxyBypass: 'no file',
  publicUrl: 'no file',
  s3Domain: 'no file',
  // The files that this URL names, and a password in it, count as `database-password`.
  store: 'no file',
  trustedProxies: 'no file',
  signIn: 'no file',
  signInCa: 'no file',
  signInClaim: 'no file',
  signInClient: 'no file',
  signInSecret: 'no file',
  webIdentityIssuers: 'no file',
  witnesses: 'no file',
  xksAllowList: 'no file',
  xksClientName: 'no file',
  xksUrl: 'no file',
} as const satisfies Readonly<Record<OpenSetting, Entry>>;

type SecretSetting = {
  [Name in OpenSetting]: (typeof settingFiles)[Name] extends FileSecret ? Name : never;
}[OpenSetting];

/**
 * Whether the server uses a secret. If it does and the setting is empty, the secret is in an environment
 * variable or a URL.
 */
const isUsed: Readonly<Record<SecretSetting, (settings: Settings) => boolean>> = {
  backupCredentials: ({ backup }) => backup?.startsWith('s3://') === true,
  objectsCredentials: ({ objects }) => objects !== null,
  storePasswordFile: ({ store }) => store !== null,
  volumeHostKey: ({ volumeHost }) => volumeHost !== null,
  keyHostKey: ({ keyHost }) => keyHost !== null,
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

const usedSettings = (settings: Settings): readonly SecretSetting[] =>
  (Object.keys(isUsed) as SecretSetting[]).filter((name) => isUsed[name](settings));

/** Returns the files of the secrets that the settings use. */
export const secretFiles = (settings: Settings) =>
  usedSettings(settings).flatMap((name) => {
    const path = settings[name];
    return path === null ? [] : { path, secret: settingFiles[name] };
  });

/** Returns the secrets that the settings use. */
export const settingSecrets = (settings: Settings): readonly FileSecret[] =>
  usedSettings(settings).map((name) => settingFiles[name]);
