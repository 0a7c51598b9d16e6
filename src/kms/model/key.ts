/**
 * Defines the stored form of a KMS key: one row of the database table `key`,
 * `<account>/<region>/<key id>`. A key has one or more versions of key material, each with an id and a state.
 * One version is current, and rotation adds a version.
 */

import type { KeyKind } from '@lockholm/base/aws/key-specs';
import {
  type AccountId,
  type AccountRegion,
  accountRegionPrefix,
  type KeyId,
  keyArn,
  type MaterialId,
  type Region,
} from '@lockholm/base/ids';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import { defineTable } from '@lockholm/platform/database/table';

export interface Material {
  readonly id: MaterialId;
  /** Milliseconds since the epoch. */
  readonly created: number;
  /**
   * `PENDING_ROTATION` means that the material was imported, but that the key has not been rotated to it yet.
   */
  readonly state: 'CURRENT' | 'NON_CURRENT' | 'PENDING_ROTATION';
  /**
   * The rotation that made this material current. Absent on the first material, and on material that is
   * pending rotation.
   */
  readonly rotation?: { readonly type: 'AUTOMATIC' | 'ON_DEMAND'; readonly date: number };
  /**
   * Present if the material was created because the server's seal was rotated: the number of that rotation.
   */
  readonly sealGeneration?: number;
  /** Present if and only if the key's origin is EXTERNAL. */
  readonly imported?: ImportedMaterial;
}

export interface ImportedMaterial {
  /**
   * Whether the server has the material. It is false from the deletion or expiry until the same material is
   * imported again.
   */
  readonly present: boolean;
  /** When the material expires, in milliseconds since the epoch. Absent if it never expires. */
  readonly validTo?: number;
  /** The former `validTo` of material that was removed because it had expired. */
  readonly expired?: number;
  readonly description?: string;
}

/** The event that makes a key unusable: its deletion, or the expiry of its imported material. */
export interface KeyLoss {
  readonly cause: 'deletion' | 'expiry';
  /** Milliseconds since the epoch. Absent while the deletion of a primary key waits for its replicas. */
  readonly date?: number;
  /** The material that expires. */
  readonly materialId?: MaterialId;
}

export interface Rotation {
  readonly enabled: boolean;
  readonly periodInDays: number;
  /**
   * When the next automatic rotation is due, in milliseconds since the epoch. The value is kept while
   * rotation is disabled.
   */
  readonly next: number;
}

export interface Tag {
  readonly TagKey: string;
  readonly TagValue: string;
}

/** `PendingReplicaDeletion`: a primary key that is to be deleted once its replicas are. */
export type StoredKeyState =
  'Enabled' | 'Disabled' | 'PendingDeletion' | 'PendingReplicaDeletion' | 'PendingImport';
/**
 * The effective state. `Unavailable` is never stored: it applies while the key's custom key store is not
 * connected.
 */
export type KeyState = StoredKeyState | 'Unavailable';
export type KeyOrigin = 'AWS_KMS' | 'EXTERNAL' | 'AWS_CLOUDHSM' | 'EXTERNAL_KEY_STORE';

/** The Regions of a multi-Region key's primary key and replicas. */
export interface RelatedRegions {
  readonly primary: Region;
  /** In alphabetical order. */
  readonly replicas: readonly Region[];
}

/** Where the material of a key in a custom key store is. */
export interface KeyStorePlacement {
  /** The id of the custom key store. */
  readonly id: string;
  /** The handle of the key in the HSMs. */
  readonly handle: string;
  /** The identifier that all copies of this material in HSMs share. */
  readonly lineage: string;
}

/** The members common to all kinds of key. */
export interface KeyFacts {
  readonly id: KeyId;
  readonly account: AccountId;
  readonly region: Region;
  readonly manager: 'CUSTOMER' | 'AWS';
  readonly description: string;
  readonly created: number;
  readonly origin: KeyOrigin;
  /** Present if and only if the key's origin is AWS_CLOUDHSM. */
  readonly inStore?: KeyStorePlacement;
  /** The ids of store and external key. Present if and only if the key's origin is EXTERNAL_KEY_STORE. */
  readonly inExternalStore?: { readonly id: string; readonly xksKeyId: string };
  readonly multiRegion: boolean;
  /**
   * Present for a multi-Region key that was replicated. Read it with `regionsOf` in
   * lifecycle/related-keys.ts.
   */
  readonly regions?: RelatedRegions;
  /** The stored state. For the effective state, use `stateOf` in lifecycle/key-states.ts. */
  readonly state: StoredKeyState;
  /** Milliseconds since the epoch. Present only while the state is PendingDeletion. */
  readonly deletionDate?: number;
  /**
   * The days between the deletion of the last replica and the deletion of this primary key. Present only
   * while the state is PendingReplicaDeletion.
   */
  readonly deletionWindow?: number;
  /** Present once the HSMs may have erased the material. The deletion can then no longer be cancelled. */
  readonly isDeletionFinal?: true;
  /** The loss that the key's owner has declared as intended (lifecycle/key-loss.ts). */
  readonly acknowledgedLoss?: KeyLoss;
  /** Oldest first. */
  readonly materials: readonly Material[];
  readonly rotation: Rotation;
  readonly onDemandRotations: number;
  readonly policy: string;
  readonly tags: readonly Tag[];
  /** The number of grants on the key. Absent means none. */
  readonly grants?: number;
}

/**
 * A union discriminated by key spec and usage, so that code that overlooks a kind of key does not compile.
 */
export type KeyRecord = KeyFacts & KeyKind;

export const keyTable = defineTable<KeyRecord>({
  name: 'key',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});

/** Returns whether deletion is scheduled, including for a primary key that still waits for its replicas. */
export const isToBeDeleted = ({ state }: Pick<KeyRecord, 'state'>): boolean =>
  state === 'PendingDeletion' || state === 'PendingReplicaDeletion';

/** Returns the id of the key's custom key store, of either type, or undefined if it has none. */
export const storeIdOf = (key: KeyRecord): string | undefined => (key.inStore ?? key.inExternalStore)?.id;

/** Returns the id of a key's row. */
export const keyRowId = (accountRegion: AccountRegion, id: KeyId): string =>
  accountRegionPrefix(accountRegion) + id;

/** Caches the ARN for each version of a key's row, since every call uses it for look-ups. */
const arns = new WeakMap<KeyRecord, string>();
/** Returns the key ARN, which is computed once per record. */
export function arnOf(key: KeyRecord): string {
  const known = arns.get(key);
  if (known !== undefined) return known;
  const arn = keyArn(key, key.id);
  arns.set(key, arn);
  return arn;
}

/** Returns the material that new ciphertexts use. Throws TypeError if the key has none. */
export function currentMaterial(key: KeyRecord): Material {
  const material = currentMaterialIfAny(key);
  if (material === undefined) throw new TypeError(`key ${key.id} has no current material`);
  return material;
}

/** Returns the current material, or undefined if the key awaits its first import. */
export function currentMaterialIfAny(key: KeyRecord): Material | undefined {
  // `find` is slow on frozen arrays in V8, so loop.
  for (const material of key.materials) if (material.state === 'CURRENT') return material;
  return undefined;
}
