import type { Command } from 'commander';
import { checkBackup } from '../../operator/backup/check.ts';
import { damagedBackup } from '../../operator/backup/errors.ts';
import type { Manifest } from '../../operator/backup/manifest.ts';
import { shownSavedCluster } from '../../services/cloudhsm/operator/saved-clusters.ts';
import { printFacts, printJson } from '../output.ts';
import { parsePath } from '../path-argument.ts';
import { percent, progressLine, readableSize } from '../progress.ts';
import { missingInBackup } from './clusters.ts';
import { excludedObjectsAdvice } from './objects.ts';

export function registerVerify(backup: Command): void {
  backup
    .command('verify')
    .argument('<folder>', 'the backup', parsePath)
    .description('check a backup; this needs neither its server nor its seal')
    .option('--json', 'print JSON')
    .action(async (folder: string, { json }: { readonly json?: boolean }) => {
      const line = progressLine();
      const check = checkBackup(folder, (done, total) => line.show(`reading: ${percent(done, total)}`));
      const { manifest, damagedHsmBackups: damaged } = await check.finally(() => line.end());
      if (damaged.length > 0)
        throw damagedBackup(
          folder,
          `${damaged.join(', ')} is missing or was changed. A restore leaves out these keys of HSM clusters, and ` +
            'restores everything else',
        );
      if (json) printJson({ ...facts(manifest), ManifestAuthenticated: false });
      else show(manifest);
    });
}

/** Summarises a manifest for the output of `backup verify` and `backup restore`. */
export function facts({
  id,
  created,
  lockholm,
  journal,
  domain,
  files,
  objects = 0,
  clusters = [],
}: Manifest) {
  return {
    BackupId: id,
    Created: new Date(created).toISOString(),
    Lockholm: lockholm,
    Node: journal.node,
    JournalEntries: journal.end,
    DomainEpoch: domain.epoch,
    DomainKeys: domain.keys,
    Files: files.length,
    Bytes: files.reduce((sum, { size }) => sum + size, 0),
    Objects: objects,
    HsmClusters: clusters.map(shownSavedCluster),
  };
}

function show(manifest: Manifest): void {
  const { BackupId, Created, Lockholm, Node, JournalEntries, DomainEpoch, Bytes, Files, HsmClusters } =
    facts(manifest);
  printFacts([
    ['backup', `${BackupId}, of ${Created}, by Lockholm ${Lockholm} (${Node})`],
    [
      'holds',
      `${readableSize(Bytes)} in ${Files} files; ${JournalEntries} journal entries; domain epoch ${DomainEpoch}`,
      ...excludedObjectsAdvice(manifest.objects),
      ...missingInBackup(HsmClusters),
    ],
    [
      'whole',
      'yes: every file is as the manifest says, the store is sound, the journal gapless',
      'Only a server with the seal can detect a replaced manifest: the first start after a',
      'restore checks that before it serves anything.',
    ],
  ]);
}
