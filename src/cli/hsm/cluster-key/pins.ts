/**
 * The cluster keys that this user has pinned (docs/decisions/cluster-key.md). They are filed under the cluster's first
 * key, because an impostor with that key can claim any cluster id.
 */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { HsmPeer } from '../../../hsm/client/trust.ts';
import { NOT_PINNED, untrusted } from '../../../hsm/protocol/chain.ts';
import { printNotice } from '../../output.ts';
import { statePath, writePrivateFile } from '../../user-state.ts';

const CLUSTER_ID = /^cluster-[0-9a-zA-Z]+$/;
/** By folder, the pins that could not be saved. They protect this process, which may be a bridge. */
const unsaved = new Map<string, string>();

const folderOf = ({ clusterKeys }: HsmPeer): string => statePath('cluster-keys', clusterKeys.at(-1) ?? '');

/**
 * Rejects with HsmError `untrusted` unless the HSM's certificate is from the key `given` or, without one, is under a
 * pinned key. Then pins the key of an unlocked HSM. The first contact with a family of clusters is trusted.
 */
export async function checkPins(peer: HsmPeer, given: string | undefined): Promise<void> {
  const [shown = ''] = peer.clusterKeys;
  const saved = await readPins(peer);
  const own = saved.get(peer.clusterId);
  const pins = own === undefined ? [...saved.values()] : [own];
  const isPinned = pins.length === 0 || pins.some((pin) => peer.clusterKeys.includes(pin));
  if (given === undefined ? !isPinned : given !== shown) throw untrusted(NOT_PINNED);
  if (shown !== own && !peer.locked) await savePin(peer, shown);
}

/** Never rejects, because an unlock code may still have to be shown. */
export async function savePin(peer: HsmPeer, clusterKey: string): Promise<void> {
  if (!CLUSTER_ID.test(peer.clusterId)) return;
  const folder = folderOf(peer);
  try {
    await writePrivateFile(join(folder, peer.clusterId), `${clusterKey}\n`);
    unsaved.delete(folder);
  } catch {
    if (!unsaved.has(folder))
      printNotice(`The cluster key cannot be pinned in ${folder}. Pass --cluster-key to every command.`);
    unsaved.set(folder, clusterKey);
  }
}

/** Returns the pins of the peer's family, by cluster id. */
async function readPins(peer: HsmPeer): Promise<ReadonlyMap<string, string>> {
  const folder = folderOf(peer);
  const remembered = unsaved.get(folder);
  if (remembered !== undefined) return new Map([[peer.clusterId, remembered]]);
  // If the folder cannot be read, `savePin` says so.
  const ids = (await readdir(folder).catch(() => [])).filter((name) => CLUSTER_ID.test(name));
  const read = async (id: string) => [id, (await readFile(join(folder, id), 'utf8')).trim()] as const;
  return new Map(await Promise.all(ids.map(read)));
}
