/**
 * The README of the recovery folder, which is kept in a safe and has the secrets that a restore needs. The
 * README is for an operator who opens that folder after a disaster. It contains no secret and no value of a
 * setting. No command reads it, so a recovery folder without it is complete.
 */
import type { MachineKind } from '@lockholm/platform/machines/kinds';
import type { Settings } from '@lockholm/settings/settings';
import { kindOf } from './service.ts';

export const RECOVERY_README = 'README.txt';

const SEAL_FILES = `  seal            Protects the root key. No backup can be restored without it.
                  If it uses shares, a program or a device, you need those too.
  seal.*          Earlier seals, if any. Older backups need them.
`;

const WITHOUT_LOCKHOLM = `
If you cannot run Lockholm, the Python program in examples/read-backup decrypts
objects and KMS ciphertexts from a backup directory and a file seal. It cannot
read SSE-C, DSSE-KMS, or data under keys in custom key stores.
`;

const FOOTER = `
Connect this disk to its machine before you change the seal or a secret of a
key store. After you change any other original, connect it and run:
lockholm doctor

The guides and examples are in the Lockholm package and in its source code.
`;

const SERVER_README = `Recovery folder of a Lockholm server

This folder contains secrets. Keep it in a safe, apart from the backup.
It does not contain your data: a restore also needs the backup.

Files

  lockholm.yaml   The configuration, including the location of the backup.
${SEAL_FILES}  credentials     Root access keys, as profiles for the AWS CLI.
  ca.pem          The certificate of the server's own CA, if it has one.
  cluster-*.txt   The secrets of your custom key stores. With the backup, they
                  reveal every key in those HSMs.
  former-backup   The repository that the server had before its last restore.
  repositories    After a restore, every repository that this folder has named.
  other files     Certificates, keys and passwords that the configuration names.

The files of the settings "devices" and "xks-allow-list" are not copied here.
Nor is the PIN file of "seal-pkcs11", or any file that "seal-command" uses.
Put them back before a restore. Tenants keep the secrets of their key stores.

If the server uses a key host, the seal belongs in the key host's recovery
folder instead, and the restore has further steps. Read the guide first.

To replace a lost server

  1. Make sure that the old server stays off.
  2. Install Lockholm on a machine with the same name or address.
  3. Mount the backup, this folder and a disk for the seal where they were.
  4. Run as root: lockholm init --restore THIS-FOLDER
     If you set the server up with --folder, add it, and run as the same user.
  5. Follow the printed steps to start the server and resume its accounts.

Guide: docs/operations/recovery.md
If the server was compromised, do not use these steps. Run
lockholm init --restore THIS-FOLDER --from BACKUP --stolen instead, as
described in docs/operations/incident-response.md.
${WITHOUT_LOCKHOLM}${FOOTER}`;

function hostReadme({ title, seal, markLost, unit }: MachineKind): string {
  const hasSeal = seal === 'with-copy';
  const warning = hasSeal
    ? 'This folder contains the seal. Keep it in a safe, and never connect its disk\nto the server.'
    : 'This folder contains no keys and no data. The guide explains how to restore them.';
  const markAsLost = markLost === 'yes' ? '\n     On the server, run: lockholm machine mark-lost NAME' : '';
  return `Recovery folder of a Lockholm ${title}

${warning}

Files

  lockholm.yaml   The configuration of the ${title}.
${hasSeal ? SEAL_FILES : ''}
To replace a lost ${title}

  1. Make sure that the old machine stays off.${markAsLost}
  2. Install Lockholm on a machine with the same name or address.
  3. Run there: lockholm init --restore THIS-FOLDER
  4. Follow the printed steps to enroll the new machine on each server.

Guide: ${unit.guide}
${hasSeal ? WITHOUT_LOCKHOLM : ''}${FOOTER}`;
}

/** Returns the README for a server, or for one of the operator's hosts. */
export function recoveryReadme(settings: Settings): string {
  const kind = kindOf(settings);
  return kind === undefined ? SERVER_README : hostReadme(kind);
}
