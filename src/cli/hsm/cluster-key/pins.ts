/**
 * The cluster keys that this user has pinned (docs/internals/decisions/cluster-key.md). An impostor chooses
 * its cluster id, and may have the first key of another family, so a pin is looked up by id, by family and by
 * address.
 */
import { readdir, readFile } from 'node:fs/promises';
import type { HsmPeer } from '../../../keys/hsm/client/trust.ts';
import { untrustedBecause } from '../../../keys/hsm/protocol/chain.ts';
import { printNotice } from '../../output.ts';
import { statePath, writePrivateFile } from '../../user-state.ts';
import type { Selection } from '../selection.ts';

const CLUSTER_ID = /^cluster-[0-9a-zA-Z]+$/;
const FOLDER = 'cluster-keys';
/** The files that could not be saved, by name. They protect this process, which may be a bridge. */
const unsaved = new Map<string, string>();

/** Fingerprints. `family` is that of the cluster's first key. */
interface Pin {
  readonly key: string;
  readonly family: string;
}

/**
 * Rejects with HsmError `untrusted` unless the HSM's certificate is from the key `given.clusterKey` or,
 * without one, is under the pinned keys. Then pins the key of an unlocked HSM. The first contact is trusted
 * only while the certificates are valid: afterwards, the CA's key may be in anybody's hands.
 */
export async function checkPins(
  peer: HsmPeer,
  address: string,
  given: Pick<Selection, 'clusterId' | 'clusterKey'>,
): Promise<void> {
  const [shown = ''] = peer.clusterKeys;
  const addressFile = `at-${encodeURIComponent(address)}`;
  const [pins, lastThere] = await Promise.all([readPins(), read(addressFile)]);
  const isTrusted =
    given.clusterKey === undefined
      ? isUnderPins(peer, pins, given.clusterId ?? lastThere)
      : given.clusterKey === shown;
  if (!isTrusted || !CLUSTER_ID.test(peer.clusterId)) throw untrustedBecause('not-pinned');
  if (peer.isExpired && given.clusterKey === undefined && pinsOfFamily(peer, pins).length === 0)
    throw untrustedBecause('expired-and-not-pinned');
  if (peer.locked) return;
  if (shown !== pins.get(peer.clusterId)?.key) await savePin(peer, shown);
  if (lastThere !== peer.clusterId) await save(addressFile, peer.clusterId);
}

const pinsOfFamily = ({ clusterKeys }: HsmPeer, pins: ReadonlyMap<string, Pin>): readonly Pin[] =>
  [...pins.values()].filter(({ family }) => family === clusterKeys.at(-1));

function isUnderPins(peer: HsmPeer, pins: ReadonlyMap<string, Pin>, expected = '') {
  const { clusterId, clusterKeys } = peer;
  const isUnder = ({ key }: Pin): boolean => clusterKeys.includes(key);
  // Until it is activated, a cluster can be initialized again with another first key.
  const binding = [clusterId, expected].flatMap((id) => pins.get(id) ?? []).filter((p) => p.key !== p.family);
  const related = pinsOfFamily(peer, pins);
  return binding.every(isUnder) && (related.length === 0 || related.some(isUnder));
}

/** Never rejects, because an unlock code may still have to be shown. */
export async function savePin({ clusterId, clusterKeys }: HsmPeer, clusterKey: string): Promise<void> {
  if (CLUSTER_ID.test(clusterId)) await save(clusterId, `${clusterKey} ${clusterKeys.at(-1)}`);
}

async function save(name: string, line: string): Promise<void> {
  try {
    await writePrivateFile(statePath(FOLDER, name), `${line}\n`);
    unsaved.delete(name);
  } catch {
    if (unsaved.size === 0)
      printNotice(
        `The cluster key cannot be pinned in ${statePath(FOLDER)}. Pass --cluster-key to every command.`,
      );
    unsaved.set(name, line);
  }
}

/** Returns undefined if there is no such file. If the folder cannot be used, `save` says so. */
async function read(name: string): Promise<string | undefined> {
  if (!(await names()).includes(name)) return undefined;
  return unsaved.get(name) ?? (await readFile(statePath(FOLDER, name), 'utf8')).trim();
}

const names = async (): Promise<readonly string[]> => [
  ...unsaved.keys(),
  ...(await readdir(statePath(FOLDER)).catch(() => [])),
];

/** Returns the pins by cluster id. */
async function readPins(): Promise<ReadonlyMap<string, Pin>> {
  const pins = new Map<string, Pin>();
  for (const id of (await names()).filter((name) => CLUSTER_ID.test(name))) {
    const [key = '', family = ''] = (await read(id))?.split(' ') ?? [];
    pins.set(id, { key, family });
  }
  return pins;
}
