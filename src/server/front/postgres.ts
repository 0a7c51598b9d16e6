/** What differs in a front that is one node of several: docs/operate/several-nodes.md. */
import { setTimeout as delay } from 'node:timers/promises';
import { connectToStore } from '../../cli/database.ts';
import type { Log } from '../../core/log.ts';
import type { PostgresStore } from '../../platform/database/postgres/store.ts';
import { answerProbes } from '../probes.ts';
import type { Settings } from '../settings/settings.ts';

const UPGRADE_POLL_MS = 500;
const AWAITS_UPGRADE = 'the database has the schema of an earlier release: run lockholm upgrade';

/** Rejects with StoreError. If the database has an older schema, the node is alive but not ready until it is upgraded. */
export async function connectToPostgres(
  url: string,
  { storePasswordFile, adminListen }: Settings,
  log: Log,
): Promise<PostgresStore> {
  const { openPostgresStore } = await import('../../platform/database/postgres/store.ts');
  await using waiting = new AsyncDisposableStack();
  let isWaiting = false;
  const whileOlder = async (schema: number): Promise<void> => {
    if (!isWaiting) {
      isWaiting = true;
      if (adminListen !== null) waiting.defer(await answerProbes(adminListen, 'Starting', AWAITS_UPGRADE));
      log.warn(AWAITS_UPGRADE, { schema });
    }
    await delay(UPGRADE_POLL_MS);
  };
  return await connectToStore(url, storePasswordFile, (address) =>
    openPostgresStore(address, { whileOlder }),
  );
}

/** Returns, by name, the services that would keep data on a node's disk, with the condition under which they are refused. */
export function refusedServices({
  store,
  objects,
  hsmHost,
  hsmHosts,
}: Settings): ReadonlyMap<string, string> {
  const refused = new Map<string, string>();
  if (store === null) return refused;
  if (objects === null) refused.set('s3', 'On nodes without the setting --objects');
  if (hsmHost === null && hsmHosts.length === 0)
    refused.set('cloudhsm', 'On nodes without the setting --hsm-host');
  for (const name of ['ec2', 'ebs']) refused.set(name, 'On several nodes, which have no host for volumes');
  return refused;
}
