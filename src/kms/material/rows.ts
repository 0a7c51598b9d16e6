/**
 * Stores key material, and resolves it to the handles that backends use.
 *
 * Each version of a key's material is a row of the database table `material`,
 * `<account>/<region>/<key id>/<material id>`. The row holds a token: the material encrypted so that only the
 * engine process can decrypt it. A key in a CloudHSM key store has no such row; its own row records where the
 * material is.
 */

import { accountRegionPrefix, assertDefined } from '@lockholm/base/ids';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import { encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import { encodeName, SCHEME_EXTERNAL, SCHEME_HSM } from '@lockholm/keys/engine/protocol/ciphertext';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { defineRenewedTable } from '@lockholm/platform/database/table';
import type { BackupView } from '@lockholm/platform/service/platform';
import { invalidState } from '../errors.ts';
import type { ExternalMaterial, HsmMaterial, MaterialHandle, TokenMaterial } from '../model/backend.ts';
import { arnOf, currentMaterial, type KeyRecord, type KeyStorePlacement, keyTable } from '../model/key.ts';
import { materialBinding } from './engine.ts';

export interface MaterialRow {
  /** Base64. */
  readonly token: string;
}

/** Key material tokens: `<account>/<region>/<key id>/<material id>`. */
export const materialTable = defineRenewedTable<MaterialRow>({
  name: 'material',
  sinceSchema: 16,
  // After a rotation of the seal, the server rotates only AWS managed keys. Each account rotates its other
  // keys itself.
  secret: { kind: 'key-material', renewal: 'by-server' },
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: {
    async binding({ id }, rows) {
      const end = id.lastIndexOf('/');
      const owner = await rows.get(keyTable, id.slice(0, end));
      return owner && materialBinding(owner.value, id.slice(end + 1));
    },
  },
  files: 'none',
  charges: toAccountOfId,
});

/** Returns the id of the row that holds a material's token. */
export const materialRowId = (
  key: Pick<KeyRecord, 'account' | 'region' | 'id'>,
  materialId: string,
): string => `${accountRegionPrefix(key)}${key.id}/${materialId}`;

/**
 * Returns the id of the material for new ciphertexts. `withheld` has the row ids of material that is not
 * backed up yet. New ciphertexts avoid such material, because they could not be decrypted after a restore. If
 * the current material is among them, the newest earlier material that is backed up is used, if any.
 */
export function usableMaterialId(
  key: KeyRecord,
  withheld: ReturnType<BackupView['withheldMaterial']>,
): string {
  const { id } = currentMaterial(key);
  if (!withheld?.has(materialRowId(key, id))) return id;
  const previous = key.materials.findLast(
    (each) => each.state === 'NON_CURRENT' && !withheld.has(materialRowId(key, each.id)),
  );
  return previous?.id ?? id;
}

/** Copies bytes for a cached handle, because a small Buffer would keep its whole 64 KiB pool alive. */
const unpooled = (bytes: Buffer): Buffer => Buffer.alloc(bytes.length, bytes);

/** Resolves key material to the handles that backends accept, synchronously if its row is cached. */
export class Materials {
  readonly #rows: Rows;
  readonly #withheld: BackupView['withheldMaterial'];
  /** Caches the decoded handle for each version of a material's row. */
  readonly #handles = new WeakMap<MaterialRow, MaterialHandle>();
  /** Caches the HSM handle for each version of a key's row. */
  readonly #inStores = new WeakMap<KeyRecord, HsmMaterial>();

  constructor(rows: Rows, withheld: BackupView['withheldMaterial'] = () => undefined) {
    this.#withheld = withheld;
    this.#rows = rows;
  }

  /**
   * Returns the material for new ciphertexts. Until a rotation is backed up, that is the previous material.
   */
  current(key: KeyRecord): MaybePromise<MaterialHandle> {
    const found = this.find(key, usableMaterialId(key, this.#withheld()));
    return found instanceof Promise ? found.then((later) => present(key, later)) : present(key, found);
  }

  /** Whether the material with this row id is waiting for the backup. */
  isWithheld(rowId: string): boolean {
    return this.#withheld()?.has(rowId) === true;
  }

  /** Whether any new material is waiting for the backup. */
  get isAnyWithheld(): boolean {
    return this.#withheld() !== undefined;
  }

  /** Returns undefined if the key has no such material, or it was destroyed. */
  find(key: KeyRecord, materialId: string): MaybePromise<MaterialHandle | undefined> {
    const { origin } = key;
    switch (origin) {
      case 'AWS_KMS':
      case 'EXTERNAL':
      case 'EXTERNAL_KEY_STORE':
        return this.#inEngine(key, materialId);
      case 'AWS_CLOUDHSM':
        return this.#inStore(key, assertDefined(key.inStore, 'key store of a key'), materialId);
      default:
        throw new TypeError(`unknown origin ${origin satisfies never}`);
    }
  }

  #inEngine(key: KeyRecord, materialId: string): MaybePromise<MaterialHandle | undefined> {
    const rowId = materialRowId(key, materialId);
    const cached = this.#rows.peek(materialTable, rowId);
    if (cached !== undefined) return this.#handle(key, materialId, cached);
    return this.#rows
      .get(materialTable, rowId)
      .then((stored) => stored && this.#handle(key, materialId, stored));
  }

  #handle(key: KeyRecord, materialId: string, stored: Stored<MaterialRow>): MaterialHandle {
    const known = this.#handles.get(stored.value);
    if (known !== undefined) return known;
    const inEngine: TokenMaterial = {
      backend: 'engine',
      keyArn: arnOf(key),
      materialId,
      binding: unpooled(encodeBinding(materialBinding(key, materialId))),
      token: unpooled(Buffer.from(stored.value.token, 'base64')),
    };
    const handle = key.origin === 'EXTERNAL_KEY_STORE' ? withExternalKey(key, inEngine) : inEngine;
    this.#handles.set(stored.value, handle);
    return handle;
  }

  #inStore(key: KeyRecord, inStore: KeyStorePlacement, materialId: string): HsmMaterial | undefined {
    if (!key.materials.some(({ id }) => id === materialId)) return undefined;
    const known = this.#inStores.get(key);
    if (known !== undefined) return known;
    const { account, region } = key;
    const handle: HsmMaterial = {
      backend: 'hsm',
      keyArn: arnOf(key),
      materialId,
      store: { account, region, id: inStore.id },
      handle: inStore.handle,
      name: encodeName(SCHEME_HSM, { account, keyId: key.id, materialId }),
    };
    this.#inStores.set(key, handle);
    return handle;
  }
}

function withExternalKey(key: KeyRecord, inner: TokenMaterial): ExternalMaterial {
  const { id, xksKeyId } = assertDefined(key.inExternalStore, 'external key of a key');
  const { account, region } = key;
  const { keyArn, materialId } = inner;
  const name = encodeName(SCHEME_EXTERNAL, { account, keyId: key.id, materialId });
  return { backend: 'external', keyArn, materialId, inner, store: { account, region, id }, xksKeyId, name };
}

function present(key: KeyRecord, handle: MaterialHandle | undefined): MaterialHandle {
  // Imported material can be missing if it was deleted after the key's row was read.
  if (handle === undefined && key.origin === 'EXTERNAL')
    throw invalidState(`${arnOf(key)} is pending import.`);
  if (handle === undefined) throw new Error(`the current material of key ${key.id} is not in the store`);
  return handle;
}
