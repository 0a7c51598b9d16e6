/**
 * `lockholm machine add`: enrolls a key host, HSM host or volume host on a server. It exchanges the host's
 * one-time code for the host's pre-shared key, and adds the host to the configuration file. It does not write
 * to the database. So if the host needs multi-party approval, that is still required afterwards.
 *
 * The arguments `off-site-backup` and `server` enroll an off-site backup machine instead: see
 * ../../off-site-backup/.
 */

import { accessSync, constants, mkdirSync } from 'node:fs';
import { lchown, readFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Command } from 'commander';
import { stringify } from 'yaml';
import { messageOf } from '../../../base/errors.ts';
import { refuseDevelopmentFolder } from '../../../base/files/data-folder.ts';
import { replaceFileDurably, syncFolder } from '../../../base/files/durable-file.ts';
import { actAsOwner, findOtherOwner } from '../../../base/files/folder-owner.ts';
import { ignoreMissing } from '../../../base/files/missing-files.ts';
import { addressText } from '../../../base/text/hsm-commands.ts';
import { OWN_HARDWARE } from '../../../custody/jurisdictions.ts';
import { isCodeSecret, isCurrentKey, redeemCode } from '../../../keys/hosts/enrollment.ts';
import {
  type KeyFile,
  keyFileText,
  parseKeyFile,
  readPresharedKey,
} from '../../../keys/hosts/preshared-key.ts';
import { VOLUME_HOST } from '../../../keys/volume-host/layout.ts';
import { machineKinds } from '../../../server/platform/machines/kinds.ts';
import { type KindName, kindNames } from '../../../server/platform/machines/names.ts';
import { type HostEntry, hostsIn } from '../../../server/settings/machine-entries.ts';
import { expandMachines } from '../../../server/settings/machines.ts';
import { listenAddress } from '../../../server/settings/parsers.ts';
import { NotAllowed } from '../../../server/settings/problems.ts';
import type { ListenAddress, Settings } from '../../../server/settings/settings.ts';
import { readText } from '../../client/approval-files.ts';
import { DeclarationsFile } from '../../installation/declarations-file.ts';
import { defaultInstallPaths, filesBeside, type Layout } from '../../installation/layout.ts';
import { loadSettingsFile, setMachines } from '../../installation/machine-settings.ts';
import { findSettingsFile } from '../../installation/settings-file.ts';
import { OFF_SITE_BACKUP } from '../../off-site-backup/code.ts';
import { EXIT_FAILURE, EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { askHidden, askOnControllingTerminal, terminal } from '../../terminal/prompt.ts';

/** The parts of `KIND@HOST:PORT/SECRET`. */
export interface MachineCode {
  readonly kind: KindName;
  readonly address: ListenAddress;
  readonly secret: string;
}

const refusal = (text: string): Failure => new Failure(`${text} Nothing was changed.`, EXIT_USAGE);

/**
 * Parses an enrollment code. Throws Failure if it is malformed. The error omits the text, which is secret.
 */
export function parseCode(text: string): MachineCode {
  const [, name, address, secret = ''] = /^([a-z-]+)@([^/]+)\/([^/]+)$/.exec(text) ?? [];
  const kind = kindNames.find((each) => each === name && machineKinds[each].enrollment === 'code');
  try {
    if (kind && isCodeSecret(secret)) return { kind, address: listenAddress(address), secret };
  } catch {
    // A wrong address gets the same advice as any other wrong part.
  }
  throw refusal(
    'A code has the form KIND@HOST:PORT/SECRET. To get one, run on the machine: lockholm machine code.',
  );
}

/**
 * Returns the entry of the setting `machines` for a code. By default, a key host's pre-shared key is stored
 * in the folder where the seal would otherwise be.
 */
export function entryFor({ kind, address }: MachineCode, layout: Layout, keyFile?: string): HostEntry {
  const byDefault =
    kind === 'key-host'
      ? join(dirname(defaultInstallPaths(layout).seal), 'key-host-key')
      : join(layout.folder, 'machines', `${kind}-${address.host.replaceAll(':', '_')}-${address.port}.key`);
  return { kind, address: addressText(address), key: resolve(keyFile ?? byDefault) };
}

/**
 * Redeems the code, and stores the host's pre-shared key with mode 0600. Repeating the call succeeds, because
 * the file then already has the key. If root runs the command, the file is written as the owner of its
 * folder.
 *
 * @param replaced The host's previous entry in the configuration file, if any.
 * @throws Failure if the key cannot be stored, or the host is unreachable or refuses the code.
 */
export async function fetchKey(code: MachineCode, keyFile: string, replaced?: HostEntry): Promise<void> {
  const { link, title } = machineKinds[code.kind];
  const machine = `The ${title} ${addressText(code.address)}`;
  const unreachable = (cause: unknown): never => {
    const advice = `Check that it runs, that it is a ${code.kind}, and that it allows this machine's address.`;
    throw new Failure(`${machine} cannot be reached (${messageOf(cause)}). ${advice}`, EXIT_FAILURE, cause);
  };
  await prepareKeyFile(keyFile, code.kind);
  const earlier = await keysToKeep(code, replaced);
  const key = await redeemCode(code.address, link, code.secret).catch(unreachable);
  if (key !== undefined) {
    const subject = `The code of ${addressText(code.address)}`;
    recordChange(subject, 'is used up. For another, run on the machine: lockholm machine code');
    using _owner = actAsOwner(dirname(keyFile));
    await replaceFileDurably(keyFile, keyFileText({ key, earlier }, link), 0o600);
    return recordChange(
      subject,
      `was exchanged for the key in ${keyFile}. You can repeat the command with the same code.`,
    );
  }
  const stored = await readPresharedKey(keyFile, link).catch(() => undefined);
  if (stored === undefined || !(await isCurrentKey(code.address, link, stored).catch(unreachable)))
    throw new Failure(
      `${machine} refuses the code: it is wrong, used or expired. For another, run there: lockholm machine code\n` +
        'If it was new and correct, someone else may have used it: docs/deployment/hosts.md#2-enroll-the-host',
    );
  printNotice(`The code is used or expired, but ${keyFile} already has the key of that machine.`);
}

/**
 * Returns the pre-shared keys of earlier addresses that the server may still use. Under multi-party approval,
 * the server keeps using the old address of its volume host, even after a restart, until the new address is
 * approved. No other kind of host needs that approval, so their earlier keys are discarded.
 */
async function keysToKeep(code: MachineCode, replaced: HostEntry | undefined): Promise<KeyFile['earlier']> {
  if (replaced?.kind !== 'volume-host') return new Map();
  const stored = parseKeyFile((await readKeyText(replaced.key).catch(ignoreMissing)) ?? '', VOLUME_HOST);
  // Keys that are stored with an address override the file's main key. After an interrupted run, the main key
  // already belongs to the new host.
  const keys = new Map(stored ? [[replaced.address, stored.key], ...stored.earlier] : []);
  keys.delete(addressText(code.address));
  return keys;
}

const readKeyText = (keyFile: string): Promise<string> =>
  readFile(keyFile, {
    encoding: 'latin1',
    flag: constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK,
  });

/**
 * Checks that the key can be stored at this path. This runs before the code is redeemed, so that a wrong path
 * neither wastes the code nor overwrites a seal.
 */
async function prepareKeyFile(keyFile: string, kind: KindName): Promise<void> {
  const { link, title } = machineKinds[kind];
  const present = await createKeyFolder(dirname(keyFile))
    .then(() => readKeyText(keyFile).catch(ignoreMissing))
    .catch((error: unknown) => {
      throw refusal(`The key cannot be stored (${messageOf(error)}). Name another place with --key-file.`);
    });
  if (present && parseKeyFile(present, link) === undefined)
    throw refusal(
      `${keyFile} is not the key of any ${title}, so it is not overwritten. Name another file with --key-file, or remove it if it is a damaged key.`,
    );
}

async function createKeyFolder(folder: string): Promise<void> {
  // The service's user must be able to enter each new folder.
  const umask = process.umask(0o022);
  let first: string | undefined;
  try {
    first = mkdirSync(folder, { recursive: true, mode: 0o755 });
  } finally {
    process.umask(umask);
  }
  if (first !== undefined) await syncFolder(dirname(first));
  accessSync(folder, constants.W_OK);
}

export function registerAdd(machine: Command): void {
  machine
    .command('add')
    .summary('Enroll a host, using the code that it printed')
    .description(
      'Enroll a host, using the code that it printed. Run this command on the server. To enroll an off-site backup machine, run machine add off-site-backup on the server, and then machine add server on the backup machine. Both prompt for the other machine’s code.',
    )
    .argument(
      '<code>',
      `the enrollment code (KIND@HOST:PORT/SECRET), or - to read it from standard input, which is safer; or the word ${OFF_SITE_BACKUP} or server`,
    )
    .option(
      '--key-file <file>',
      'where to store the host’s pre-shared key (default: beside the configuration file)',
    )
    .option(
      '--zones <zones>',
      'for an HSM host: the availability zones whose new HSMs it runs, separated by commas',
    )
    .option('--account <id>', 'for an HSM host: the only account that may use it')
    .option('--holder <names>', 'for an off-site backup: who administers the machine; us for your own staff')
    .option(
      '--holder-jurisdiction <jurisdictions>',
      'the jurisdiction of that holder, unless it is your own staff',
    )
    .option('--provider <name>', `for an off-site backup: its hosting provider, or ${OWN_HARDWARE}`)
    .option('--provider-jurisdiction <jurisdictions>', 'the jurisdiction of that provider')
    .option('--config <file>', 'the configuration file (LOCKHOLM_CONFIG; default: ./lockholm.yaml)')
    .action(async (text, options) => {
      const {
        keyFile,
        zones,
        account,
        holder,
        holderJurisdiction,
        provider,
        providerJurisdiction,
        config: flag,
      } = options;
      const holders = {
        holder,
        'holder-jurisdiction': holderJurisdiction,
        provider,
        'provider-jurisdiction': providerJurisdiction,
      };
      if (text !== OFF_SITE_BACKUP && Object.values(holders).some((value) => value !== undefined))
        throw refusal(
          `--holder, --provider and their jurisdictions are only for machine add ${OFF_SITE_BACKUP}.`,
        );
      // The operator selects the off-site roles with these words, and never with a code. Otherwise a hostile
      // machine could choose its own role.
      if (text === OFF_SITE_BACKUP || text === 'server') {
        if ((keyFile ?? zones ?? account) !== undefined)
          throw refusal('--key-file, --zones and --account are not for an off-site backup.');
        if (text === 'server') return (await import('../../off-site-backup/add-server.ts')).addServer();
        const { addBackupMachine } = await import('../../off-site-backup/add-backup-machine.ts');
        return addBackupMachine(findSettingsFile(flag), holders);
      }
      const code = parseCode(await readCodes(text));
      const given = {
        ...(keyFile !== undefined && { key: resolve(keyFile) }),
        ...(zones !== undefined && { zones: zones.split(',') }),
        ...(account !== undefined && { account }),
      };
      const config = findSettingsFile(flag);
      await (config === undefined ? printEntry(code, given) : addToFile(code, given, resolve(config)));
    });
}

/**
 * Returns the argument, or the text on standard input if the argument is `-`. Standard input is safer: any
 * process can read another process's arguments, so a compromised API process could redeem the code first.
 */
export async function readCodes(argument: string): Promise<string> {
  if (argument !== '-') return argument;
  if (terminal.input.isTTY) return (await askHidden('Code: ', '')).trim();
  const text = await readText('-', 'a code');
  askOnControllingTerminal();
  if (text.trim() === '') throw refusal('Standard input has no code.');
  return text.trim();
}

/** The fields of a host's entry in `machines` that the user has given as flags. */
type Given = Partial<Pick<HostEntry, 'key' | 'zones' | 'account'>>;

async function printEntry(code: MachineCode, { key, ...given }: Given): Promise<void> {
  if (key === undefined)
    throw refusal(
      'Name the server’s configuration file with --config, or a file for the key with --key-file.',
    );
  const entry = { kind: code.kind, address: addressText(code.address), key, ...given };
  try {
    expandMachines('server')([entry], process.cwd());
  } catch (error) {
    throw error instanceof NotAllowed
      ? refusal(`--zones or --account is not valid: ${error.message}.`)
      : error;
  }
  await fetchKey(code, key);
  print(`The key is in ${key}. Give the server that file, and this setting:`);
  print(stringify({ machines: [entry] }).trimEnd());
}

async function addToFile(code: MachineCode, given: Given, config: string): Promise<void> {
  const before = loadSettingsFile(config);
  refuseDevelopmentFolder(before.data);
  requireServerFor(code, before, config);
  const { entry, entries, earlier } = withMachine(
    hostsIn(before),
    entryFor(code, filesBeside(config)),
    given,
  );
  const after = loadSettingsFile(config, entries);
  const file = await DeclarationsFile.open(config);
  await fetchKey(code, entry.key, earlier);
  const user = findOtherOwner(before.data);
  if (user !== undefined && findOtherOwner(dirname(entry.key)) === undefined)
    await lchown(entry.key, user.uid, user.gid);

  const machine = `the ${machineKinds[code.kind].title} ${entry.address}`;
  if (isDeepStrictEqual(hostsIn(before), hostsIn(after)))
    return print(`${entry.key} has the key of ${machine}. A running server connects without a restart.`);
  setMachines(file, after);
  await file.write();
  print(`${config} names ${machine}. To apply that, restart the server.`);
  if (!isDeepStrictEqual(before.volumeHost, after.volumeHost))
    print(
      'If it has custodians, it keeps its present volume host until they approve: lockholm admin reload --request FILE --by NAME --reason TEXT',
    );
}

function requireServerFor({ kind }: MachineCode, { as, keyHost }: Settings, config: string): void {
  if (as !== 'server')
    throw refusal(`${config} is for a machine that runs as ${as}. Run this on the server.`);
  if (kind === 'key-host' && keyHost === null)
    throw refusal(
      'This server has its own seal. To move it to a key host, run: echo CODE | lockholm seal move --machine -',
    );
}

/**
 * Returns the list of hosts with `added` in it. A host that replaces another inherits that host's entry,
 * including the path of the key file.
 */
export function withMachine(known: readonly HostEntry[], added: HostEntry, given: Given) {
  const { kind, address } = added;
  const isOnly = machineKinds[kind].perServer === 'one';
  const earlier = known.find((each) => each.kind === kind && (isOnly || each.address === address));
  const entry: HostEntry = { ...(earlier ?? added), address, ...given };
  const other = known.find((each) => each !== earlier && each.key === entry.key);
  if (other !== undefined) throw refusal(`${entry.key} has the key of ${other.address}. Name another file.`);
  return { entry, earlier, entries: earlier ? known.with(known.indexOf(earlier), entry) : [...known, entry] };
}
