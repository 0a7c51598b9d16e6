/** Applies the init file of the settings, before clients can connect. */

import type { Region } from '../../core/ids.ts';
import type { Pipeline } from '../../platform/api/pipeline.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import type { ServiceHost } from '../../platform/service/host.ts';
import { noHistory, storedHistory } from '../../platform/service/init/history.ts';
import type { StartContext } from '../../server/front/store-and-journal.ts';
import type { EnsureAccount } from '../accounts/ensure-account.ts';
import { applyInit } from './apply.ts';
import { readInit } from './file.ts';

export interface InitTargets {
  readonly ensureAccount: EnsureAccount;
  readonly rows: Rows;
  readonly pipeline: Pipeline;
  readonly host: ServiceHost;
  readonly region: Region;
}

/** Creates the resources in the init file through the request pipeline. Rejects with InitError. */
export async function applyInitFile(
  file: string,
  { settings: { dev }, log, clock }: StartContext,
  { rows, ...targets }: InitTargets,
): Promise<void> {
  const began = clock.now();
  const history = dev ? noHistory : storedHistory(rows);
  const warn = (problem: string) => log.warn('skipped an item of the init file', { problem });
  await applyInit(readInit(file), { ...targets, dev, history, warn });
  log.info('applied the init file', { file, milliseconds: clock.now() - began });
}
