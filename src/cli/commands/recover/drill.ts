/** The step of `lockholm recover` that tests the backup of a restored server. */

import { messageOf } from '@lockholm/base/errors';
import { readLastDrill } from '@lockholm/server/drill-record';
import type { CommandUnknownOpts } from 'commander';
import { configuredCommandLine } from '../../client/command-line.ts';
import { callOperator } from '../../client/operator-client.ts';
import type { Step } from '../../restore/step.ts';
import { printNotice } from '../../terminal/output.ts';
import { settingFlags } from '../backup/bucket.ts';
import { drillFailure, type RunDrill, runWithProgress } from '../backup/drill.ts';
import type { Restore } from '../backup/promotion-steps.ts';

/** Returns the step, unless the server has no repository, or its last drill has passed since the restore. */
export async function findDrillStep(
  data: string,
  { Started }: Restore,
  command: CommandUnknownOpts,
  runDrill: RunDrill,
): Promise<Step | undefined> {
  const { Backup, Seal, SealState } = await callOperator(data, 'GetStatus', {});
  const { Repository: backup } = Backup;
  const last = await readLastDrill(data);
  if (backup === undefined || (last?.passed && last.time >= new Date(Started).getTime())) return undefined;
  // The server may have got these two settings as flags.
  const flags = {
    ...(SealState.KeyHost === undefined && { seal: Seal.Path }),
    ...settingFlags(command),
    data,
    backup,
  };
  return {
    isInteractive: true,
    finding: 'The backup has passed no restore drill since the restore.',
    remedy: 'The drill restores it into a temporary copy in the data folder. The server keeps serving.',
    async run() {
      try {
        const result = await runWithProgress(runDrill, flags, command);
        if (!result.passed) throw drillFailure(result);
        printNotice('The backup has passed a restore drill.');
        return true;
      } catch (error) {
        printNotice(
          `${messageOf(error)}\nTo repeat only the drill: ${configuredCommandLine(data, 'backup', 'drill')}\n`,
        );
        return false;
      }
    },
  };
}
