/**
 * The facts that a setting declares about the files and folders that it names. The sandbox, the monitoring of
 * disks, the custody report and the recovery folder all take their paths from these facts.
 */
import type { NamedFolder } from '@lockholm/base/files/disk-gauge';
import type { Access, Need } from '@lockholm/base/processes/confinement';
import type { ListenAddress } from './parsers.ts';

/**
 * The other settings that a fact may depend on. The type cannot be `Settings`, because that is derived from
 * the declarations that contain the facts.
 */
export interface StorageSettings {
  readonly data: string;
  readonly hsmFiles: string | null;
  readonly store: string | null;
  readonly objects: string | null;
  readonly backup: string | null;
  readonly keyHost: ListenAddress | null;
  readonly hsmHost: ListenAddress | null;
  readonly volumeHost: ListenAddress | null;
}

/**
 * The secrets, other than the seal, that can be in files named by the configuration.
 * custody-report/collect/secrets/setting-files.ts describes what each one gives access to.
 */
export type FileSecret =
  'bucket-credentials' | 'database-password' | 'volume-host-key' | 'key-host-key' | 'init-material';

/**
 * Why the custody report needs no fact about a path: its content is `public`, or is a secret that gives no
 * access to data (`harmless`), or another part of the report covers it (`collected`).
 */
export type NoSecret = 'public' | 'collected' | { readonly harmless: string };

/** A secret that the server uses. If `path` is null, the secret is in an environment variable or a URL. */
export interface UsedSecret {
  readonly path: string | null;
  readonly secret: FileSecret;
}

/** A file that a restore needs, so that the recovery folder has a copy of it. */
interface RecoveryFile {
  readonly path: string;
  /** The name of the copy, if the setting's value is a list. Otherwise the copy has the setting's name. */
  readonly copy?: string;
}

export type Place = Pick<Need, 'path' | 'access'>;
type OptionalPaths = readonly (string | null | undefined)[];

/** Gives each of the paths that is set the same access. */
export const places = (access: Access, paths: OptionalPaths): readonly Place[] =>
  paths.flatMap((path) => (path ? { path, access } : []));

type Locate<T, Found> = (value: T, settings: StorageSettings) => Found;

/** The facts as a declaration states them. Each function gets the setting's value, which has the type `T`. */
export interface DeclaredPaths<T> {
  /** The paths that the sandbox must allow the API process to use, by the kind of access. */
  readonly access: 'none' | { readonly [Kind in Access]?: Locate<T, OptionalPaths> };
  /** The folders that any process of the server writes to. The server monitors the disks under them. */
  readonly monitored: 'none' | Locate<T, readonly NamedFolder[]>;
  /** The secrets in the files, from which the custody report works out what an attacker gains. */
  readonly secret: NoSecret | Locate<T, readonly UsedSecret[]>;
  /** The files that `lockholm init` copies to the recovery folder, and that a restore puts back. */
  readonly recoveryFiles: 'none' | Locate<T, readonly RecoveryFile[]>;
}

/** The facts as their users read them. For a setting that names no path, every list is empty. */
export interface PathFacts<T> {
  /** Whether the value locates a folder that any process of the server writes to. */
  readonly isWritten: boolean;
  /** Whether the value locates a folder that the API process writes to. */
  readonly isWrittenByApiProcess: boolean;
  access(value: T, settings: StorageSettings): readonly Place[];
  monitored(value: T, settings: StorageSettings): readonly NamedFolder[];
  secrets(value: T, settings: StorageSettings): readonly UsedSecret[];
  recoveryFiles(value: T, settings: StorageSettings): readonly RecoveryFile[];
}

const nothing = () => [];

export function toPathFacts<T>({ access, monitored, secret, recoveryFiles }: DeclaredPaths<T>): PathFacts<T> {
  const byKind = access === 'none' ? {} : access;
  return {
    isWritten: monitored !== 'none',
    isWrittenByApiProcess: 'write' in byKind,
    access: (value, settings) =>
      Object.entries(byKind).flatMap(([kind, locate]) => places(kind as Access, locate(value, settings))),
    monitored: monitored === 'none' ? nothing : monitored,
    secrets: typeof secret === 'function' ? secret : nothing,
    recoveryFiles: recoveryFiles === 'none' ? nothing : recoveryFiles,
  };
}

export const NO_PATHS: PathFacts<unknown> = toPathFacts({
  access: 'none',
  monitored: 'none',
  secret: 'public',
  recoveryFiles: 'none',
});
