/** Applies the init file of the settings, before clients can connect. */
import type { Service } from '../../core/call.ts';
import type { Region } from '../../core/ids.ts';
import { applyInit } from '../../operator/init/apply.ts';
import { readInit } from '../../operator/init/file.ts';
import { noHistory, storedHistory } from '../../platform/service/init/history.ts';
import type { Pipeline } from '../../platform/api/pipeline.ts';
import { bindOperations } from '../../platform/api/services.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import type { EnsureAccount } from '../ensure-account.ts';
import type { StartContext } from './store-and-journal.ts';

export interface InitTargets {
  readonly ensureAccount: EnsureAccount;
  readonly rows: Rows;
  readonly pipeline: Pipeline;
  readonly services: readonly Service[];
  readonly region: Region;
}

/** Creates the resources in the init file through the request pipeline. Rejects with InitError. */
export async function applyInitFile(
  file: string,
  { settings: { dev }, log, clock }: StartContext,
  { services, rows, ...targets }: InitTargets,
): Promise<void> {
  const began = clock.now();
  const bound = services.flatMap(bindOperations);
  const operations = new Map(
    bound.map((each) => [`${each.service.name}.${each.operation.name}`, each] as const),
  );
  const history = dev ? noHistory : storedHistory(rows);
  const warn = (problem: string) => log.warn('skipped an item of the init file', { problem });
  await applyInit(readInit(file), { ...targets, operations, dev, history, warn });
  log.info('applied the init file', { file, milliseconds: clock.now() - began });
}
