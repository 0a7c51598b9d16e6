/** Supplies the custody report with what this API process can see of a key host. */

import type { CallSeal } from '@lockholm/keys/seal/state';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { getRotationRecord } from '@lockholm/seal-rotation/rotation-record';
import type { Settings } from '@lockholm/settings/settings';
import type { SealObservation } from '../records/key-hosts.ts';

interface Parts {
  readonly seal: CallSeal;
  readonly rows: Rows;
  readonly settings: Pick<Settings, 'keyHost'>;
  readonly clock: { now(): number };
}

/** Returns the seal's generation, the time of its last rotation, and the key host that holds it, if any. */
export async function observeSeal({ seal, rows, settings, clock }: Parts): Promise<SealObservation> {
  const { Generation: generation, KeyHost, KeyHostSince } = await seal({ call: 'describe' });
  const time = clock.now();
  const rotated = (await getRotationRecord(rows))?.time ?? time;
  if (KeyHost === undefined || settings.keyHost === null) return { generation, rotated, time };
  const { IsLocal: isLocal, KeyId: keyId } = KeyHost;
  const hasOwnRootKey = KeyHostSince !== undefined;
  return {
    generation,
    rotated,
    time,
    keyHost: { host: settings.keyHost.host, isLocal, keyId, hasOwnRootKey },
  };
}
