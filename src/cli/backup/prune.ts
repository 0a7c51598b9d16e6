import type { Command } from 'commander';
import { repeat } from '../../base/scheduling/repeat.ts';
import { withRequestOptions, writeRequest } from '../custodians/request.ts';
import { callOperator } from '../operator-client.ts';
import { print, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';
import { progressLine } from '../progress.ts';

export function registerPrune(backup: Command): void {
  const command = backup
    .command('prune')
    .description(
      'take a snapshot and erase all earlier points, with the keys and objects that only they hold',
    )
    .requiredOption('--now', 'do not wait for --backup-days to pass')
    .option('--allow-incomplete', 'erase the last complete point even if the new snapshot lacks content');
  addServerOptions(withRequestOptions(command)).action(async ({ data, json, ...options }) => {
    const input = options.allowIncomplete ? { AllowIncomplete: true } : {};
    if (await writeRequest(data, 'PruneBackup', input, options)) return;
    const line = progressLine();
    const began = Date.now();
    const show = () =>
      line.show(`taking a snapshot and pruning: ${Math.round((Date.now() - began) / 1000)} s`);
    const stopShowing = repeat(1000, show, { keepsAlive: true });
    const pruned = await callOperator(data, 'PruneBackup', input).finally(() => {
      stopShowing();
      line.end();
    });
    if (json) printJson(pruned);
    else print(`The repository now begins at ${pruned.OldestPoint}.`);
  });
}
