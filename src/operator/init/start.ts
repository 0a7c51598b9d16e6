/**
 * Applies the configured init file, which lists the resources to create at startup, before clients can
 * connect.
 */

import type { Suspension } from '@lockholm/backup/api-process';
import type { Region } from '@lockholm/base/ids';
import type { Pipeline } from '@lockholm/platform/api/pipeline';
import type { ApiProcessRows } from '@lockholm/platform/database/rows-contract';
import type { ServiceHost } from '@lockholm/platform/service/host';
import { noHistory, storedHistory } from '@lockholm/platform/service/init/history';
import type { StartContext } from '@lockholm/settings/start-context';
import type { EnsureAccount } from '../accounts/ensure-account.ts';
import type { GateParts } from '../custodians/gate.ts';
import { loadRules } from '../custodians/gate.ts';

interface InitStart extends Pick<StartContext, 'settings' | 'log' | 'clock'> {
  readonly ensureAccount: EnsureAccount;
  readonly rows: ApiProcessRows;
  readonly pipeline: Pipeline;
  readonly host: ServiceHost;
  readonly region: Region;
  readonly custodians: GateParts;
  readonly suspension: Pick<Suspension, 'accounts'>;
  /** Runs `work` while no other node runs work under the same lock. */
  exclusively(lock: string, work: () => Promise<void>): Promise<void>;
}

/**
 * Creates the resources in the init file, if there is one, through the request pipeline. Rejects with
 * InitError.
 */
export async function applyInitFile(apiProcess: InitStart): Promise<void> {
  const { init } = apiProcess.settings;
  if (init === null) return;
  // Multi-party approval may be turned on while a node waits, so the node checks for it after it has the
  // lock.
  await apiProcess.exclusively('init-lock', () => applyIfAllowed(init, apiProcess));
}

async function applyIfAllowed(file: string, apiProcess: InitStart): Promise<void> {
  const {
    settings: { dev },
    log,
    clock,
    rows,
    ensureAccount,
    pipeline,
    host,
    region,
  } = apiProcess;
  // Skip the file on a server with multi-party approval. An init file acts as the root of any account, so it
  // could open a tenant's data to another tenant.
  if ((await loadRules(apiProcess.custodians)) !== undefined) return;
  if (apiProcess.suspension.accounts.length > 0)
    return log.warn('the init file is not applied while accounts are suspended');
  // These modules are slow to load, and most servers have no init file.
  const [{ applyInit }, { readInit }] = await Promise.all([import('./apply.ts'), import('./file.ts')]);
  const began = clock.now();
  const history = dev ? noHistory : storedHistory(rows);
  const warn = (problem: string) => log.warn('skipped an item of the init file', { problem });
  await applyInit(readInit(file), { ensureAccount, pipeline, host, region, dev, history, warn });
  log.info('applied the init file', { file, milliseconds: clock.now() - began });
}
