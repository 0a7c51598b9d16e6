/**
 * The server's side of enrolling a key, HSM or volume host. It reads the host's one-time code, exchanges the
 * code for the host's pre-shared key, and computes the host's entry in the setting `machines`.
 */

import { accessSync, constants, mkdirSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { actAsOwner } from '@lockholm/base/files/folder-owner';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { addressText } from '@lockholm/base/net/address';
import { isCodeSecret, isCurrentKey, redeemCode } from '@lockholm/keys/hosts/enrollment';
import {
  type KeyFile,
  keyFileText,
  parseKeyFile,
  readPresharedKey,
} from '@lockholm/keys/hosts/preshared-key';
import { VOLUME_HOST } from '@lockholm/keys/volume-host/layout';
import { machineKinds } from '@lockholm/platform/machines/kinds';
import { type KindName, kindNames } from '@lockholm/platform/machines/names';
import type { HostEntry } from '@lockholm/settings/machine-entries';
import { listenAddress } from '@lockholm/settings/parsers';
import type { ListenAddress } from '@lockholm/settings/settings';
import { readText } from '../client/approval-files.ts';
import { defaultInstallPaths, type Layout } from '../installation/layout.ts';
import { EXIT_FAILURE, Failure } from '../terminal/failure.ts';
import { printNotice } from '../terminal/output.ts';
import { recordChange } from '../terminal/partial-changes.ts';
import { askHidden, askOnControllingTerminal, terminal } from '../terminal/prompt.ts';
import { refusal } from '../terminal/refusal.ts';

/** The parts of `KIND@HOST:PORT/SECRET`. */
export interface MachineCode {
  readonly kind: KindName;
  readonly address: ListenAddress;
  readonly secret: string;
}

/**
 * Parses the argument, or the text on standard input if the argument is `-`. Standard input is safer: any
 * process can read another process's arguments, so a compromised API process could redeem the code first.
 */
export async function readCodes<T>(argument: string, parse: (text: string) => T): Promise<T> {
  if (argument !== '-') return parse(argument);
  if (terminal.input.isTTY) return askHidden('Code: ', '', (text) => parse(text.trim()));
  const text = await readText('-');
  askOnControllingTerminal();
  if (text.trim() === '') throw refusal('Standard input has no code.');
  return parse(text.trim());
}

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

/** The fields of a host's entry in `machines` that the user has given as flags. */
export type Given = Partial<Pick<HostEntry, 'key' | 'zones' | 'account'>>;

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
