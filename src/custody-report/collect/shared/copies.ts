/**
 * Finds the other KMS keys on this server that have the same key material as a given key, because it was
 * replicated, imported twice, or exported from an HSM and imported. The custody report must count them,
 * because access to any copy of the material gives access to the data. A "lineage" ID is shared by all copies
 * of one key material in HSMs.
 */

import { type AccountId, parseAccountId, parseKeyId, parseRegion } from '@lockholm/base/ids';
import { type Export, exportsOf, importsOf, sameMaterial } from '@lockholm/kms';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { HsmFacts, HsmMaterialName } from '../../sources/index.ts';
import { type KeyHistory, type KeyName, kmsKeyHistory, type MaterialHistory } from './key-history.ts';

/** One export of key material from an HSM. */
export interface HsmExport extends Export {
  /**
   * The KMS keys that imported it, as `<account>/<region>/<key id>/<material id>`. If the list is empty, the
   * holder of the exported key is unknown.
   */
  readonly arrivedIn: readonly string[];
}

/** Keyed by the lineage id that identifies a material in HSMs. */
export type HsmExports = ReadonlyMap<string, readonly HsmExport[]>;

/**
 * Returns the exports of a material, each with the keys that imported it. `account` is the cluster's owner.
 */
export const hsmExportsOf = async (
  rows: Rows,
  account: AccountId,
  lineage: string,
): Promise<readonly HsmExport[]> =>
  Promise.all(
    (await exportsOf(rows, account, lineage)).map(async (hsmExport) => ({
      ...hsmExport,
      arrivedIn: await importsOf(rows, hsmExport.wrappedHash),
    })),
  );

/** A material (`of`) that another key (`key`) has too. */
export interface Copy {
  readonly of: { readonly key: KeyHistory; readonly material: MaterialHistory };
  readonly key: KeyHistory;
  readonly material: string;
}

interface CopySources {
  readonly rows: Rows;
  readonly hsm: Pick<HsmFacts, 'ownerOf'>;
}

/** Finds the other KMS keys that have the same material as one of `keys`. */
export async function copiesOf(sources: CopySources, keys: readonly KeyHistory[]): Promise<readonly Copy[]> {
  const all = keys.flatMap((key) => key.materials.map((material) => ({ key, material })));
  const found = await Promise.all(
    all.map(async (of) => {
      const paths = await pathsOfCopies(sources, of.key, of.material);
      const copies = paths.map(async (path): Promise<readonly Copy[]> => {
        const named = parseMaterialPath(path);
        const key = named && (await kmsKeyHistory(sources.rows, named.key));
        return key === undefined || key.nameInFacts === of.key.nameInFacts
          ? []
          : [{ of, key, material: named?.id ?? '' }];
      });
      return (await Promise.all(copies)).flat();
    }),
  );
  return found.flat();
}

/**
 * Returns the keys that can be used in place of one of `own`, each renamed to the key that it replaces. A
 * symmetric encryption key binds its ciphertexts to its ID, so only a related multi-Region key can replace
 * it. Any other key can be replaced by a key with the same material.
 */
export function interchangeableKeys(
  own: readonly KeyHistory[],
  all: readonly KeyHistory[],
  copies: readonly Copy[],
): readonly KeyHistory[] {
  return own.flatMap(({ nameInFacts, account, name }) => {
    const twins = copies.flatMap(({ of, key }) =>
      of.key.nameInFacts === nameInFacts ? key.nameInFacts : [],
    );
    const isReplica = (key: KeyHistory) =>
      name !== undefined && key.name?.id === name.id && key.account === account;
    const isNotBoundToId = ({ record }: KeyHistory) =>
      record !== undefined && record.keySpec !== 'SYMMETRIC_DEFAULT';
    return all
      .filter((key) => isReplica(key) || (isNotBoundToId(key) && twins.includes(key.nameInFacts)))
      .flatMap((key) => (key.nameInFacts === nameInFacts ? [] : [{ ...key, nameInFacts }]));
  });
}

/** Returns the keys that have this material, as `<account>/<region>/<key id>/<material id>`. */
async function pathsOfCopies(
  { rows, hsm }: CopySources,
  { account }: KeyHistory,
  material: MaterialHistory,
): Promise<readonly string[]> {
  const fingerprint = material.lineage.find((record) => record.fingerprint !== '')?.fingerprint;
  const twins = fingerprint === undefined ? [] : await sameMaterial(rows, account, fingerprint);
  const paths = new Set(twins.map((twin) => `${account}/${twin}`));
  for (const { lineage, clusterId } of namesInHsms(material)) {
    if (lineage === undefined) continue;
    const hsmExports = await hsmExportsOf(rows, (await hsm.ownerOf(clusterId)) ?? account, lineage);
    for (const path of hsmExports.flatMap(({ arrivedIn }) => arrivedIn)) paths.add(path);
  }
  return [...paths];
}

function parseMaterialPath(path: string): { readonly key: KeyName; readonly id: string } | undefined {
  const [account = '', region = '', key = '', id = ''] = path.split('/');
  const name = { account: parseAccountId(account), region: parseRegion(region), id: parseKeyId(key) };
  return name.account && name.region && name.id ? { key: name as KeyName, id } : undefined;
}

/** Returns the identifiers of a material in the HSMs that hold it or exported it. */
export const namesInHsms = ({ inHsm, sourceHsms }: MaterialHistory): readonly HsmMaterialName[] => [
  ...(inHsm ? [inHsm] : []),
  ...sourceHsms,
];

/**
 * Adds to each export the members of `keys` that imported it. This also finds an import that happened before
 * the export was recorded.
 */
export const withImportingKeys = (
  keys: readonly KeyHistory[],
  hsmExports: readonly HsmExport[],
): readonly HsmExport[] =>
  hsmExports.map((each) => {
    const importers = keys.filter(({ materials }) =>
      materials.some(({ lineage }) =>
        lineage.some(({ arrival }) => arrival?.wrappedHash === each.wrappedHash),
      ),
    );
    return { ...each, arrivedIn: [...each.arrivedIn, ...importers.map(({ nameInFacts }) => nameInFacts)] };
  });

/** Returns all recorded exports of the material from HSMs. */
export const exportsOfMaterial = (hsmExports: HsmExports, material: MaterialHistory): readonly HsmExport[] =>
  namesInHsms(material).flatMap(({ lineage = '' }) => hsmExports.get(lineage) ?? []);
