/**
 * Runs the program that prints the key of one of the seal's slots (its unseal methods): either the operator's
 * command, or the helper for a PKCS #11 token. Only the server's configuration names the program. Neither the
 * seal file nor a request can choose what is run.
 */

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { isWithin } from '@lockholm/base/files/disks';
import { hardened } from '@lockholm/base/processes/hardening';
import { programFile } from '@lockholm/base/program-file';
import { printable } from '@lockholm/base/text/printable';
import type { ProgramSlot } from './file/document.ts';
import { SealError } from './file/error.ts';

/** The settings that determine how the server unseals. */
export interface SealSettings {
  /** The absolute path of the data folder. */
  readonly data: string;
  readonly sealCommand: string | null;
  /** A PKCS#11 URI. */
  readonly sealPkcs11: string | null;
  /** If set, each change of the seal must be saved (saved.ts). */
  readonly recoveryFolder?: string | null;
}

export interface SealFileSettings extends SealSettings {
  /** The absolute path of the seal's file. */
  readonly seal: string;
}

const TIMEOUT_MS = 30_000;
export const SLOT_KEY_SIZE = 32;
const MAX_KEY_SIZE = 4096;
/** EX_NOPERM of sysexits.h. It means that a credential was refused, and that another attempt may lock it. */
export const EXIT_DENIED = 77;

/** The key of a pkcs11 slot, wrapped by its token. */
export type WrappedByDevice = Pick<ProgramSlot, 'salt' | 'deviceWrapped'>;

export interface SlotInput extends WrappedByDevice {
  readonly kind: ProgramSlot['kind'];
  /** For a new pkcs11 slot, the slot that it replaces. */
  readonly replaces?: WrappedByDevice | undefined;
}

/** The errors of programs that exited with `EXIT_DENIED`, keyed by the value of their setting. */
const denials = new Map<string | null, SealError>();

function commandOf(
  { kind, replaces, ...own }: SlotInput,
  { data, sealCommand, sealPkcs11 }: SealSettings,
): readonly [string, ...string[]] {
  if (kind === 'command' && sealCommand !== null) return ['/bin/sh', '-c', sealCommand];
  if (kind === 'pkcs11' && sealPkcs11 !== null) {
    const isNew = own.deviceWrapped === undefined;
    const { salt, deviceWrapped } = (isNew && replaces) || own;
    const slot = JSON.stringify({ salt, deviceWrapped });
    const args = [sealPkcs11, join(data, 'seal-pin-refused'), isNew ? 'create' : 'unwrap', slot];
    return [process.execPath, ...hardened(['--no-warnings', programFile('keys/seal/device-main'), ...args])];
  }
  throw new SealError('unavailable', `the setting seal-${kind} is missing`);
}

/**
 * Runs a slot's program, and resolves with the key that it prints for the slot's salt. The caller erases the
 * key.
 * @throws SealError if the program fails or times out. After it has exited with `EXIT_DENIED`, this process
 *   does not run it again.
 */
export async function runSlotProgram(
  slot: SlotInput,
  settings: SealSettings,
  signal?: AbortSignal,
): Promise<Buffer> {
  const setting = slot.kind === 'command' ? settings.sealCommand : settings.sealPkcs11;
  const denial = denials.get(setting);
  if (denial !== undefined) throw denial;
  const [file, ...args] = commandOf(slot, settings);
  // Keep the program's home and working folders out of the data folder. Programs read configuration such as
  // ~/.aws/config from there, and the API process can write anything in the data folder, which is the home
  // folder in the container image. Also remove the proxy settings: they can contain a password, and the
  // program may load a vendor's module.
  const { LOCKHOLM_HTTPS_PROXY: _https, LOCKHOLM_HTTP_PROXY: _http, ...env } = process.env;
  const { HOME = '/' } = env;
  const child = spawn(file, args, {
    ...(isWithin(process.cwd(), settings.data) && { cwd: '/' }),
    env: { ...env, ...(isWithin(HOME, settings.data) && { HOME: '/' }), SEAL_SALT: slot.salt },
    stdio: slot.kind === 'command' ? ['ignore', 'pipe', 'pipe'] : ['ignore', 'ignore', 'pipe', 'pipe'],
    detached: true,
  });
  const output = (child.stdout ?? child.stdio[3]) as Readable;
  const key = Buffer.alloc(MAX_KEY_SIZE);
  let size = 0;
  let errors = '';
  const { promise, resolve } = Promise.withResolvers<number | string>();
  output.on('data', (chunk: Buffer) => {
    if (size + chunk.length > MAX_KEY_SIZE) resolve(`printed more than ${MAX_KEY_SIZE} bytes`);
    else size += chunk.copy(key, size);
    chunk.fill(0);
  });
  child.stderr?.on('data', (chunk: Buffer) => {
    errors = (errors + chunk.toString()).slice(-300);
  });
  child.on('error', ({ message }) => resolve(`cannot be started: ${message}`));
  child.on('close', (code, killedBy) => resolve(code ?? `ended with ${killedBy}`));
  const timer = setTimeout(resolve, TIMEOUT_MS, `did not finish in ${TIMEOUT_MS / 1000} seconds`);
  const abort = (): void => resolve('was stopped');
  signal?.addEventListener('abort', abort);
  const end = await promise;
  clearTimeout(timer);
  signal?.removeEventListener('abort', abort);
  if (end === 0 && size >= SLOT_KEY_SIZE) return key.subarray(0, size);

  key.fill(0);
  if (typeof end === 'string') killGroup(child.pid);
  for (const stream of [output, child.stderr]) stream?.destroy();
  const what =
    end === 0
      ? `printed fewer than ${SLOT_KEY_SIZE} bytes`
      : typeof end === 'number'
        ? `exited with ${end}`
        : end;
  const reason = printable(errors.trim().split('\n').at(-1) ?? '');
  // The PKCS #11 helper is Lockholm's own program, so its error message needs no introduction.
  const isExplained = slot.kind === 'pkcs11' && typeof end === 'number' && end !== 0 && reason !== '';
  const problem = isExplained ? reason : `its program ${what}${reason && `: ${reason}`}`;
  const retry = end === EXIT_DENIED ? '; it is not tried again until the server is restarted' : '';
  const error = new SealError('unavailable', problem + retry);
  if (end === EXIT_DENIED) denials.set(setting, error);
  throw error;
}

function killGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // The group has ended already.
  }
}
