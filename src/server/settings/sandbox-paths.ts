/** The files and folders that the API process's sandbox must allow, computed from its settings. */

import { dirname, resolve } from 'node:path';
import type { Access, Need } from '../../base/processes/confinement.ts';
import { hsmHomeProbes } from '../../keys/hsm-host/home.ts';
import { isBucketUrl } from '../platform/bucket/settings.ts';
import { parsePostgresUrl } from '../platform/database/postgres/address.ts';
import { settingRows } from './table.ts';
import type { Settings } from './values.ts';
import { dataFolders, type TextSetting } from './written-folders.ts';

type Place = Pick<Need, 'path' | 'access'>;

/**
 * A function that returns a setting's paths. It is `none` if the setting names no path, or a path that only
 * other processes open.
 */
type Needs = 'none' | ((settings: Settings) => readonly Place[]);

const places = (access: Access, ...paths: readonly (string | null | undefined)[]): readonly Place[] =>
  paths.flatMap((path) => (path ? { path, access } : []));

/**
 * The paths that each setting needs. A new setting that could hold a path does not compile until it has a
 * line here.
 */
const needs: Readonly<Record<TextSetting, Needs>> = {
  data: (settings) => places('write', ...dataFolders(settings).map(({ folder }) => folder)),
  backup: ({ backup }) => (backup === null || isBucketUrl(backup) ? [] : places('write', backup)),
  onDemandBackups: ({ onDemandBackups }) => places('write', onDemandBackups),
  // The custody report checks whether the seal's copy is still on the machine.
  recoveryFolder: ({ recoveryFolder }) => places('list', recoveryFolder),
  // The custody report also looks for HSM files that a restore has replaced. The API process may list these
  // files, but not read them.
  hsmFiles: (settings) => places('list', ...hsmHomeProbes(settings).map((probe) => dirname(probe))),
  store: ({ store }) => (store === null ? [] : databasePlaces(store)),

  attestationRoots: ({ attestationRoots }) => places('file', attestationRoots),
  backupCa: ({ backupCa }) => places('file', backupCa),
  backupCredentials: ({ backupCredentials }) => places('file', backupCredentials),
  hsmHostKey: ({ hsmHost, hsmHostKey }) => (hsmHost === null ? [] : places('file', hsmHostKey)),
  hsmHosts: ({ hsmHosts }) => places('file', ...hsmHosts.map(({ key }) => key)),
  init: ({ init }) => places('file', init),
  objectsCa: ({ objectsCa }) => places('file', objectsCa),
  objectsCredentials: ({ objectsCredentials }) => places('file', objectsCredentials),
  storePasswordFile: ({ storePasswordFile }) => places('file', storePasswordFile),
  tlsCert: ({ tlsCert }) => places('file', tlsCert),
  tlsKey: ({ tlsKey }) => places('file', tlsKey),
  volumeHostKey: ({ volumeHost, volumeHostKey }) =>
    volumeHost === null ? [] : places('file', volumeHostKey),
  xksClientCa: ({ xksClientCa }) => places('file', xksClientCa),
  xksTlsCert: ({ xksTlsCert }) => places('file', xksTlsCert),
  xksTlsKey: ({ xksTlsKey }) => places('file', xksTlsKey),

  // The supervisor reads these files.
  devices: 'none',
  keyHostKey: 'none',
  seal: 'none',
  sealCommand: 'none',
  sealPkcs11: 'none',
  webIdentityKeys: 'none',
  xksAllowList: 'none',

  // These settings name no file.
  backupEndpoint: 'none',
  backupRegion: 'none',
  consoleUrl: 'none',
  facts: 'none',
  hsmAllowList: 'none',
  hsmNetwork: 'none',
  httpProxy: 'none',
  httpsProxy: 'none',
  keyHostAllow: 'none',
  objects: 'none',
  objectsEndpoint: 'none',
  objectsRegion: 'none',
  proxyBypass: 'none',
  publicUrl: 'none',
  regions: 'none',
  s3Domain: 'none',
  trustedProxies: 'none',
  signIn: 'none',
  signInCa: 'none',
  signInClaim: 'none',
  signInClient: 'none',
  signInSecret: 'none',
  webIdentityIssuers: 'none',
  witnesses: 'none',
  xksClientName: 'none',
  xksUrl: 'none',
};

function databasePlaces(url: string): readonly Place[] {
  const { host, sslFiles } = parsePostgresUrl(url);
  return [
    ...places('connect', host.startsWith('/') ? host : null),
    ...places('file', ...Object.values(sslFiles).filter((path) => path !== 'system')),
  ];
}

/**
 * The files that DNS lookups read. They need their own entries, because they are often links into /run, where
 * a service replaces them.
 */
const RESOLVER_FILES = ['/etc/resolv.conf', '/etc/hosts'];

/** The variables that name trusted CAs. The last two say where the system trust store is: openssl-env(7). */
export const TRUST_VARIABLES = {
  NODE_EXTRA_CA_CERTS: 'file',
  SSL_CERT_FILE: 'file',
  SSL_CERT_DIR: 'read',
} as const satisfies Record<string, Access>;

/** Returns what the API process needs besides its program and the system's folders. */
export function apiProcessNeeds(settings: Settings): readonly Need[] {
  const named = (setting: string) => (place: Place) => ({ ...place, setting });
  return [
    ...settingRows.flatMap(({ name, key }) => {
      const each = name in needs ? needs[name as TextSetting] : 'none';
      return each === 'none' ? [] : each(settings).map(named(key));
    }),
    ...Object.entries(TRUST_VARIABLES).flatMap(([name, access]) => {
      const path = process.env[name];
      return places(access, path && resolve(path)).map(named(name));
    }),
    ...places('file', ...RESOLVER_FILES).map(named('DNS')),
  ];
}
