/**
 * Applies the configured init file, which lists the resources to create at startup, before clients can
 * connect.
 */

import type { Region } from '@lockholm/base/ids';
import type { Pipeline } from '@lockholm/platform/api/pipeline';
import type { Suspension } from '@lockholm/platform/auth/suspension';
import type { ApiProcessRows } from '@lockholm/platform/database/rows-contract';
import type { ServiceHost } from '@lockholm/platform/service/host';
import { type InitHistory, noHistory, storedHistory } from '@lockholm/platform/service/init/history';
import type { StartContext } from '@lockholm/settings/start-context';
import type { EnsureAccount } from '../accounts/ensure-account.ts';
import type { GateParts } from '../custodians/gate.ts';
import { loadRules } from '../custodians/gate.ts';
import type { InitPart } from './file.ts';

interface InitStart extends Pick<StartContext, 'settings' | 'log' | 'clock'> {
  readonly ensureAccount: EnsureAccount;
  readonly rows: ApiProcessRows;
  readonly pipeline: Pipeline;
  readonly host: ServiceHost;
  readonly region: Region;
  readonly custodians: GateParts;
  readonly suspension: Pick<Suspension, 'accountsIn'>;
  /** Runs `work` while no other node runs work under the same lock. */
  exclusively(lock: string, work: () => Promise<void>): Promise<void>;
}

/**
 * Creates the resources in the init file, if there is one, through the request pipeline. Resolves with a
 * description of each value in the file that an earlier start has misread. Rejects with InitError.
 */
export async function applyInitFile(apiProcess: InitStart): Promise<readonly string[]> {
  const { settings, rows, log } = apiProcess;
  const { init: file } = settings;
  if (file === null) return [];
  // These modules are slow to load, and most servers have no init file.
  const [{ describeMisreadings }, { readInit }] = await Promise.all([
    import('./apply.ts'),
    import('./file.ts'),
  ]);
  const documents = readInit(file, { defersEncoding: true });
  if (documents.length === 0) {
    log.warn('nothing was applied: the setting init leads to no document in a .yaml, .yml or .json file', {
      file,
    });
    return [];
  }
  const history = settings.dev ? noHistory : storedHistory(rows);
  let isComplete = false;
  // Multi-party approval may be turned on while a node waits, so the node checks for it after it has the
  // lock.
  await apiProcess.exclusively('init-lock', async () => {
    isComplete = await applyIfAllowed(documents, history, apiProcess);
  });
  const misread = await describeMisreadings(documents, history, isComplete);
  for (const problem of misread) log.warn('an earlier start misread the init file', { problem });
  return misread;
}

/** Resolves with whether every item was applied. */
async function applyIfAllowed(
  documents: readonly InitPart[],
  history: InitHistory,
  apiProcess: InitStart,
): Promise<boolean> {
  const {
    settings: { dev, init: file },
    log,
    clock,
    ensureAccount,
    pipeline,
    host,
    region,
  } = apiProcess;
  // Skip the file on a server with multi-party approval. An init file acts as the root of any account, so it
  // could open a tenant's data to another tenant.
  if ((await loadRules(apiProcess.custodians)) !== undefined) return false;
  if (apiProcess.suspension.accountsIn('restored').length > 0) {
    log.warn('the init file is not applied while accounts are suspended');
    return false;
  }
  const { applyInit } = await import('./apply.ts');
  const began = clock.now();
  let isComplete = true;
  const warn = (problem: string): void => {
    isComplete = false;
    log.warn('skipped an item of the init file', { problem });
  };
  await applyInit(documents, { ensureAccount, pipeline, host, region, dev, history, warn });
  log.info('applied the init file', { file, milliseconds: clock.now() - began });
  return isComplete;
}
