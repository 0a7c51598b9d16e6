/**
 * Reads an HSM user's credentials, and logs a `lockholm hsm` command in. Every command logs in separately.
 * Sessions end with the command, and are never stored.
 */

import { isDeepStrictEqual } from 'node:util';
import type { HsmConnection } from '@lockholm/keys/hsm/client';
import { checkUnlockCode, proveUnlockCode } from '@lockholm/keys/hsm/client/unlock';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { type UserRole, userRoles } from '@lockholm/keys/hsm/protocol/values';
import { HSM_PASSWORD, HSM_UNLOCK_CODE, HSM_USER } from '@lockholm/settings/hsm-variables';
import { Option } from 'commander';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { type OptionsOf, type OrUndefined, optionGroup, setElsewhere } from '../terminal/options.ts';
import { type ConnectedHsm, connectToHsm, withAnyHsm } from './connect.ts';
import { rememberGeneration } from './generations.ts';
import { openSecretsReader, type SecretsReader } from './secrets-reader.ts';
import { addHsmOptions, type Selection, targetsOf } from './selection.ts';

export type LoginOptions = Selection & OptionsOf<typeof addLoginOptions>;

/** Adds the type of `pin`, which `applyCloudHsmVariables` sets from CLOUDHSM_PIN. */
const withPin = setElsewhere<{ pin?: Pick<Credentials, 'password' | 'role'> }>();

export interface HsmSession extends ConnectedHsm {
  readonly connection: HsmConnection;
  readonly user: string;
  readonly role: UserRole;
}

/** Adds the options that select HSMs and supply credentials. */
export const addLoginOptions = optionGroup((command) =>
  withPin(addHsmOptions(command))
    .addOption(new Option('--user <name>', 'the HSM user to log in as').env(HSM_USER))
    .option(
      '--password-file <file>',
      `a file with the user’s password, or - to read a line from standard input (${HSM_PASSWORD}; default: prompt)`,
    )
    .option(
      '--with-unlock-code <file>',
      'a file with the unlock code, to skip the delay after failed logins',
    ),
);

/**
 * Logs in to the first selected HSM that is unlocked, runs `work`, and disconnects. It also logs in to the
 * other selected HSMs, only to record their generations, which an HSM shows to no one else.
 */
export const withSession = <T>(
  selection: Selection,
  who: Credentials,
  work: (hsm: HsmSession) => Promise<T>,
): Promise<T> =>
  withAnyHsm(selection, async (hsm) => {
    const session = await login(hsm, who);
    const others = await logInToOthers(hsm, selection, who);
    try {
      return await work(session);
    } finally {
      // The work may have changed every HSM. It may also have ended a login, or erased an HSM.
      await Promise.allSettled([hsm.connection, ...others].map(rememberGeneration));
      for (const connection of others) connection.close();
    }
  });

/** How long an HSM that a command does not need can delay each step. */
const OTHER_HSM_MS = 3000;

/** Returns connections to those of the other selected HSMs that accept the login. The caller closes them. */
async function logInToOthers(
  { target: { address } }: ConnectedHsm,
  selection: Selection,
  who: Credentials,
): Promise<readonly HsmConnection[]> {
  const targets = (await targetsOf(selection)).filter((each) => !isDeepStrictEqual(each.address, address));
  const logins = await Promise.allSettled(
    targets.map(async (target) => {
      const hsm = await connectToHsm(target, selection, false, { deadlineMs: OTHER_HSM_MS });
      try {
        return (await login(hsm, who)).connection;
      } catch (error) {
        hsm.connection.close();
        throw error;
      }
    }),
  );
  return logins.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
}

/** Like `withSession`, with the credentials that the options specify. */
export async function withUserSession<T>(
  options: LoginOptions,
  work: (hsm: HsmSession) => Promise<T>,
): Promise<T> {
  return withSession(options, await credentials(options), work);
}

export interface Credentials {
  readonly user: string;
  readonly password: string;
  /** The name of the environment variable that supplied the password, if one did. */
  readonly passwordVariable?: string | undefined;
  /** The HSM's unlock code. Proving it skips the delay that follows failed logins. */
  readonly unlockCode?: string;
  /** The role that the user is expected to have. */
  readonly role?: string;
}

/**
 * Reads the user name, the password and the optional unlock code. Prompts for the password if it was not
 * supplied.
 */
export const credentials = async (options: LoginOptions): Promise<Credentials> =>
  readCredentials(await openReaderFor(options), options);

/** Returns the reader of the selected cluster's secrets. Rejects with a Failure if they must not be read here. */
export const openReaderFor = (selection: Selection): Promise<SecretsReader> =>
  openSecretsReader(selection, selection);

/** Like `credentials`, with a reader that is already open. */
export async function readCredentials(
  reader: SecretsReader,
  options: OrUndefined<Pick<LoginOptions, 'user' | 'passwordFile' | 'withUnlockCode' | 'pin'>>,
): Promise<Credentials> {
  const { user, passwordFile, withUnlockCode: codeFile } = options;
  if (user === undefined) throw new Failure(`Specify a user: --user NAME (or ${HSM_USER}).`, EXIT_USAGE);
  const given =
    passwordFile === undefined && options.pin
      ? { ...options.pin, passwordVariable: 'CLOUDHSM_PIN' }
      : await readPassword(reader, user, passwordFile);
  if (codeFile === undefined) return { user, ...given };
  const unlockCode = await reader.read({
    name: 'unlock code',
    option: '--with-unlock-code',
    file: codeFile,
    variable: HSM_UNLOCK_CODE,
    check: checkUnlockCode,
    question: 'Unlock code',
    twice: false,
  });
  return { user, ...given, unlockCode };
}

async function readPassword(reader: SecretsReader, user: string, file: string | undefined) {
  const { value, variable } = await reader.readWithSource({
    name: 'password',
    option: '--password-file',
    file,
    variable: HSM_PASSWORD,
    question: `Password of ${user}`,
    twice: false,
  });
  return { password: value, passwordVariable: variable };
}

/**
 * Logs in, and records the HSM's generation (a counter that only increases), to detect a later rollback of
 * its files. Rejects with a Failure for a wrong password.
 */
export async function login(
  hsm: ConnectedHsm,
  { user, password, passwordVariable, unlockCode, role: expected }: Credentials,
): Promise<HsmSession> {
  if (unlockCode !== undefined) await proveUnlockCode(hsm.connection, unlockCode);
  try {
    const { role } = await hsm.connection.call('login', { user, password, alone: false });
    if (expected !== undefined && expected !== userRoles[role])
      throw new Failure(`CLOUDHSM_ROLE is ${expected}, but ${user} has the role ${userRoles[role]}.`);
    await rememberGeneration(hsm.connection);
    return { ...hsm, user, role: userRoles[role] ?? 'appliance' };
  } catch (error) {
    if (!(error instanceof HsmError) || error.code !== 'wrong-credential') throw error;
    const source =
      passwordVariable === undefined
        ? ''
        : ` The password came from the environment variable ${passwordVariable}. Correct or unset that variable.`;
    throw new Failure(
      `${hsm.where}: The password is wrong, or there is no user ${user}.${source}`,
      undefined,
      error,
    );
  }
}
