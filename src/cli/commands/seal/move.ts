/**
 * `lockholm seal move`: switches a stopped server to a key host that has a copy of its seal, and erases the
 * local seal. See docs/deployment/key-host.md#move-an-existing-server.
 *
 * The configuration file changes last. Otherwise an interruption would leave a seal that no setting names,
 * and that no check would find. If the command is repeated after the seal was erased, it only updates the
 * file.
 */

import { accessSync, constants, existsSync, realpathSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { lockDataFolder } from '@lockholm/base/files/data-lock';
import { syncFolder } from '@lockholm/base/files/durable-file';
import { actAsOwner } from '@lockholm/base/files/folder-owner';
import { assertDefined } from '@lockholm/base/ids';
import { addressText } from '@lockholm/base/net/address';
import { usersNotePath } from '@lockholm/keys/seal/owner';
import { savedNotePath } from '@lockholm/keys/seal/saved';
import { nextSealPath } from '@lockholm/keys/seal/server-seal';
import { otherSeals, type SealReply } from '@lockholm/keys/seal/state';
import { openCommandKeys, readSealState, useKeyHost } from '@lockholm/server/key-host/commands';
import { requireReadable } from '@lockholm/server/supervisor/check';
import { hostsIn } from '@lockholm/settings/machine-entries';
import type { Settings } from '@lockholm/settings/settings';
import type { Command } from 'commander';
import type { FindShares } from '../../client/seal-shares.ts';
import { fetchKey, parseCode, readCodes } from '../../enrollment/redeem-code.ts';
import { DeclarationsFile } from '../../installation/declarations-file.ts';
import { filesBeside } from '../../installation/layout.ts';
import { setMachines } from '../../installation/machine-settings.ts';
import { findSettingsFile } from '../../installation/settings-file.ts';
import { isThisMachine, LIMIT_OF_KEY_HOST } from '../../installation/this-machine.ts';
import { requireNamedFile } from '../../installation/unnamed-file.ts';
import type { Flags } from '../../program/program.ts';
import type { Site } from '../../setup/plan.ts';
import { checkSite } from '../../setup/preflight.ts';
import { findServiceUser } from '../../setup/service.ts';
import { makePrivate, PRIVATE } from '../../setup/steps.ts';
import { declareMachine } from '../../setup/summary.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, quoteForShell } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { addShareOption, givenShares } from '../backup/bucket.ts';

const refusal = (text: string): Failure => new Failure(`${text} The seal was not changed.`, EXIT_USAGE);

const nextSteps = (host: string, config: string): string => `
The key host protects only the key material that is created after a rotation there.
${LIMIT_OF_KEY_HOST}

Next, move the seal’s copy from the recovery folder to the key host’s, and unmount that disk. Start the server, and then:
  lockholm seal rotate --permit  # on the key host
  lockholm seal rotate --yes --config ${quoteForShell(config)}
  lockholm seal save  # on the key host
  ${declareMachine(host)} --config ${quoteForShell(config)}
  lockholm backup drill --config ${quoteForShell(config)}
  lockholm doctor --config ${quoteForShell(config)}
  lockholm doctor  # on the key host`;

export function registerMove(seal: Command, settingsFor: (flags: Flags) => Settings): void {
  const command = seal
    .command('move')
    .summary('Move a server’s seal to a key host')
    .description(
      'Move a server’s seal to a key host. The server must be stopped, and the key host must already have a copy of the seal. This configures the server to use the key host, and erases the local seal.',
    )
    .option(
      '--machine <code>',
      'the key host’s enrollment code, or - to read it from standard input, which is safer',
    )
    .option('--key-file <file>', 'where to store the key host’s pre-shared key (default: beside the seal)')
    .option('--config <file>', 'the configuration file (LOCKHOLM_CONFIG; default: ./lockholm.yaml)')
    .option(
      '--yes',
      'confirm that the local seal is to be erased; without this option, the key host is only checked',
    );
  addShareOption(command).action(async ({ machine, keyFile, config: flag, yes }, self) => {
    const code = machine === undefined ? undefined : await readCodes(machine, parseCode);
    if (code?.kind !== 'key-host') throw refusal('Give the code of a key host with --machine.');
    const keyHost = addressText(code.address);
    const config = findSettingsFile(flag);
    if (config === undefined) throw refusal('Name the server’s configuration file with --config.');
    requireNamedFile(flag);
    const before = settingsFor({ config });
    if (before.keyHost !== null) throw refusal(`${config} names a key host already.`);
    const keyHostKey = keyFile ?? join(dirname(before.seal), 'key-host-key');
    const withoutSeal = { seal: join(before.data, 'seal'), sealCommand: '', sealPkcs11: '' };
    const machines = JSON.stringify([
      ...hostsIn(before),
      { kind: 'key-host', address: keyHost, key: keyHostKey },
    ]);
    const settings = settingsFor({ config, machines, ...withoutSeal });
    const site = { layout: filesBeside(resolve(config)), settings };
    const { host } = assertDefined(settings.keyHost ?? undefined, 'key host');
    using _stopped = await requireStopped(before.data);
    await fetchKey(code, settings.keyHostKey);
    await requireSameSeal(before, settings, givenShares(self));
    if (!yes) throw refusal(`The key host has this seal. To erase ${before.seal}, add --yes.`);
    const file = await draftSettings(site);
    await adoptKey(site);
    const outcome = existsSync(before.seal)
      ? 'is erased'
      : 'was not there (if its disk is not mounted, erase it later)';
    await eraseSeal(before.seal);
    recordChange(
      `The seal ${before.seal}`,
      `${outcome}, but ${config} does not name the key host yet. Run the command again to continue.`,
    );
    await file.write();
    print(
      `${before.seal} ${outcome}, and ${config} names the key host.\n${nextSteps(host, site.layout.settings)}`,
    );
  });
}

/** Rejects if a server runs on the folder. No server can start until the result is disposed. */
async function requireStopped(data: string): Promise<Disposable> {
  using _owner = actAsOwner(data);
  return { [Symbol.dispose]: await lockDataFolder(data, 'lock') };
}

/**
 * Rejects unless the key host has unsealed a copy of this server's seal, and no other seal would remain on
 * this machine.
 */
async function requireSameSeal(before: Settings, after: Settings, findShares: FindShares): Promise<void> {
  using remote = await useKeyHost(after);
  if (!existsSync(before.seal)) return;
  using local = await openCommandKeys(before, findShares, 'The key host must prove that it has this seal');
  const theirs = await remote.backend.call({ call: 'backup-key' });
  const ours = await local.backend.call({ call: 'backup-key' });
  if (ours.Rotating) throw refusal('The seal is being rotated. Start the server, so that it completes that.');
  if (!isDeepStrictEqual(identityOf(theirs), identityOf(ours)))
    throw refusal(`${theirs.Path} is not a current copy of ${ours.Path}. Set up the key host with one.`);
  const { host } = assertDefined(after.keyHost ?? undefined, 'key host');
  if (isSameFile(theirs.Path.slice(host.length + 1), ours.Path) && (await isThisMachine(host)))
    throw refusal(`The key host runs on this machine, and uses ${ours.Path} itself.`);
  // Check both results. The unsealed seal reports only the copies beside it, and not those in the data
  // folder.
  const files = [ours, await readSealState(before)].flatMap(otherSeals);
  const others = [...new Set(files.map(({ Path }) => Path))];
  if (others.length > 0) throw refusal(`First move these seals off this machine: ${others.join(', ')}.`);
}

/** Whether two paths name the same file, after resolving symbolic links. */
const isSameFile = (path: string, existing: string): boolean =>
  existsSync(path) && realpathSync(path) === realpathSync(existing);

/**
 * Returns values that identify a seal. The backup key is derived from the root key, so only an unsealed copy
 * of the same seal has it.
 */
const identityOf = ({ BackupKey, Slots }: SealReply) => [BackupKey?.key, Slots.map(({ Id }) => Id)];

/**
 * Makes the service's user the owner of the pre-shared key, and rejects unless the remaining steps can
 * succeed.
 */
async function adoptKey(site: Site): Promise<void> {
  const { keyHostKey, data } = site.settings;
  accessSync(dirname(site.layout.settings), constants.W_OK);
  checkSite(site);
  await makePrivate(keyHostKey, PRIVATE, findServiceUser(site));
  requireReadable(keyHostKey, data);
}

async function eraseSeal(seal: string): Promise<void> {
  for (const path of [nextSealPath(seal), usersNotePath(seal), savedNotePath(seal), seal])
    await rm(path, { force: true });
  await syncFolder(dirname(seal));
}

/**
 * Returns the configuration file with the key host in place of the seal, without writing it. Rejects with
 * Failure if the server would refuse that file, so that the seal is not erased in that case.
 */
async function draftSettings({ layout, settings }: Site): Promise<DeclarationsFile> {
  const file = await DeclarationsFile.open(layout.settings);
  for (const key of ['seal', 'seal-command', 'seal-pkcs11']) file.delete(key);
  setMachines(file, settings);
  file.validText();
  return file;
}
