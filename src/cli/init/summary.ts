/** Formats the summary that `lockholm init` prints at its end. */
import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { authorityKeyPath } from '../../operator/tls/authority-files.ts';
import { isBucketUrl } from '../../platform/bucket/settings.ts';
import { shareDisk } from '../../platform/files/disks.ts';
import { REQUEST_DAYS } from '../../platform/service/custodians/actions.ts';
import { findDataBeside } from '../doctor/data.ts';
import { print, printTable, quoteForShell } from '../output.ts';
import { findSettingsFile } from '../settings-file.ts';
import { findInstalledFile, type Layout } from './layout.ts';
import type { Plan } from './plan.ts';
import { recoveryFiles } from './recovery-folder.ts';

/** Warns of places that are on one disk, but should be apart. */
export function showSharedDisks({
  settings,
  backup,
  recovery,
}: Pick<Plan, 'settings' | 'backup' | 'recovery'>): void {
  const { seal, data, store } = settings;
  const shared = [
    findDataBeside(seal, settings) !== undefined && '--seal',
    store === null && !isBucketUrl(backup) && shareDisk(backup, data) && '--backup',
    (findDataBeside(recovery, settings) !== undefined || shareDisk(recovery, seal)) && '--recovery-folder',
  ].filter(Boolean);
  if (shared.length > 0)
    print(`\nNOT FIT FOR REAL DATA until each of these has a disk of its own: ${shared.join(', ')}.`);
}

/** Returns the command that starts the server. */
export function startCommand({ isSystem, unit, settings }: Layout): string {
  // This is the test of sd_booted(3).
  if (!existsSync('/run/systemd/system'))
    return `${isSystem ? 'runuser -u lockholm -- ' : ''}lockholm serve --config ${quoteForShell(settings)}  # systemd does not run here`;
  return isSystem
    ? 'systemctl enable --now lockholm'
    : `loginctl enable-linger && systemctl --user enable --now ${quoteForShell(unit)}`;
}

/** Returns the line that makes commands find this server, unless they do already. */
export function selectCommands(layout: Layout): readonly string[] {
  const found = findSettingsFile(undefined) ?? findInstalledFile();
  const isFound =
    found !== undefined && existsSync(found) && realpathSync(found) === realpathSync(layout.settings);
  return isFound
    ? []
    : [`export LOCKHOLM_CONFIG=${quoteForShell(layout.settings)}  # commands would find another server`];
}

/** Lists the commands that complete the server. */
export function showNextSteps({ layout, rules, recovery, settings }: Plan): void {
  const request = quoteForShell(layout.request);
  const signers = rules?.people.map(({ name }) => name).join(', ');
  const lines = [
    ...selectCommands(layout),
    startCommand(layout),
    signers &&
      `lockholm custodians approve ${request} --key SSH-KEY  # ${signers}, within ${REQUEST_DAYS} days`,
    signers && `lockholm custodians run ${request}`,
    `lockholm backup drill --seal ${quoteForShell(join(recovery, 'seal'))}`,
    'lockholm doctor',
  ];
  print(`\nNext:\n  ${lines.filter(Boolean).join('\n  ')}`);
  if (settings.store !== null)
    print(
      'On each further machine, put the settings, the seal and the other files that they name at the same paths, then:\n' +
        `  lockholm init --another-node${layout.isSystem ? '' : ` --folder ${quoteForShell(layout.folder)}`}`,
    );
  print(
    `To use the first account:\n  export AWS_SHARED_CREDENTIALS_FILE=${quoteForShell(join(recovery, 'credentials'))}`,
  );
}

/** Lists each secret, where it is, and who should keep it. */
export function showSecrets({ settings, recovery, rules }: Plan): void {
  const server = settings.store === null ? 'this server' : 'each node';
  const secrets = [
    ['seal', settings.seal, server],
    ['copy of the seal', join(recovery, 'seal'), 'a security officer, in a safe: no backup has it'],
    ['root access key', join(recovery, 'credentials'), 'the owner of the first account, off this machine'],
    [
      'copies of the files below',
      recoveryFiles(settings).length > 0 && recovery,
      'with the copy of the seal',
    ],
    ['key for TLS', settings.tlsKey ?? authorityKeyPath(settings.data), server],
    ['database password', settings.storePasswordFile, server],
    ['key of the objects’ bucket', settings.objectsCredentials, server],
    ['key of the backup’s bucket', settings.backupCredentials, server],
    ['private SSH keys', rules && 'not known to the server', 'each custodian alone'],
  ] as const;
  print('');
  printTable(
    ['SECRET', 'WHERE', 'WHO KEEPS IT'],
    secrets.flatMap(([what, where, who]) => (where ? [[what, where, who]] : [])),
  );
}
