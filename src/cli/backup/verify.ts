import type { Command } from 'commander';
import { printable } from '../../core/printable.ts';
import { checkBackup, isLegacyBackup } from '../../operator/backup/legacy/check.ts';
import { folderRepository } from '../../operator/backup/repository/folder.ts';
import type { Verified } from '../../operator/backup/verify.ts';
import { verifyRepository, withProgress } from '../../operator/backup/verify.ts';
import { isoTime } from '../../platform/service/operator/shapes.ts';
import { EXIT_INCOMPLETE, Failure } from '../failure.ts';
import { printFacts, printJson, printNotice } from '../output.ts';
import { parsePath } from '../path-argument.ts';
import { progressLine, readableSize } from '../progress.ts';

export function registerVerify(backup: Command): void {
  backup
    .command('verify')
    .argument('<folder>', 'a repository or a lone snapshot', parsePath)
    .description('check every file of a backup; this needs neither its server nor its seal')
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nExit codes: 1 a file is damaged or missing; 3 the server could not back up something.',
    )
    .action(async (folder: string, { json }: { readonly json?: boolean }) => {
      const line = progressLine();
      const progress = (bytes: number) => line.show(`${readableSize(bytes)} read`);
      const checking = isLegacyBackup(folder)
        ? verifyLegacy(folder, progress)
        : verifyRepository(withProgress(folderRepository(folder), progress));
      const { points, from, to, damage, losses, notices } = await checking.finally(() => line.end());
      if (json)
        printJson({
          Points: points,
          From: isoTime(from),
          To: isoTime(to),
          Damage: damage,
          Losses: losses,
          Notices: notices,
        });
      for (const notice of [...losses, ...notices]) printNotice(printable(notice));
      if (damage.length > 0) throw new Failure([`backup ${folder} is damaged:`, ...damage].join('\n  '));
      if (losses.length > 0) process.exitCode = EXIT_INCOMPLETE;
      if (!json)
        printFacts([
          ['points', `${points}, from ${isoTime(from)} to ${isoTime(to)}`],
          [
            'whole',
            'yes: every file matches its hash',
            'Only the seal can detect a forgery: the first start after a restore checks that.',
          ],
        ]);
    });
}

async function verifyLegacy(folder: string, progress: (bytes: number) => void): Promise<Verified> {
  const {
    manifest: { created, objects },
    damagedHsmBackups,
  } = await checkBackup(folder, progress);
  return {
    points: 1,
    from: created,
    to: created,
    losses: [],
    damage: damagedHsmBackups.map((path) => `${path} is missing or damaged`),
    notices: objects ? ['This backup has no content of objects: keep your copy of objects/ with it.'] : [],
  };
}
