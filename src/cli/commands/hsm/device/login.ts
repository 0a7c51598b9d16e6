/**
 * `lockholm hsm device login`: gives a cluster's HSMs the PIN of the PKCS#11 token (the hardware HSM) that
 * stores their keys.
 */

import type { HsmConnection } from '@lockholm/keys/hsm/client';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { HSM_DEVICE_PIN } from '@lockholm/settings/hsm-variables';
import type { Command } from 'commander';
import { setChangeAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, credentials, withSession } from '../../../hsm-client/login.ts';
import { offlineMembers } from '../../../hsm-client/unreached.ts';
import { Failure } from '../../../terminal/failure.ts';
import { readSecret } from '../../../terminal/secret-input.ts';

export const PIN_HELP = `a file with the token’s PIN, or - to read a line from standard input (${HSM_DEVICE_PIN}; default: prompt)`;

export const readPin = (file: string | undefined): Promise<string> =>
  readSecret({
    name: 'PIN',
    option: '--pin-file',
    file,
    variable: HSM_DEVICE_PIN,
    question: 'PIN of the token',
    twice: false,
  });

/**
 * Sends the PIN to an HSM, and returns the token's name. A wrong PIN rejects with a Failure, so that the
 * caller does not try it on another HSM.
 */
export async function sendPin(connection: HsmConnection, pin: string): Promise<string> {
  try {
    return (await connection.call('setDevicePin', { pin })).device;
  } catch (error) {
    if (!(error instanceof HsmError) || error.code !== 'wrong-credential') throw error;
    throw new Failure(
      `The PIN was tried once: ${error.message}. Check it before you try again, because tokens lock or erase themselves.`,
    );
  }
}

export function registerDeviceLogin(device: Command): void {
  const command = device
    .command('login')
    .description('Store the PIN of the cluster’s PKCS#11 token in its HSMs')
    .option('--pin-file <file>', PIN_HELP);
  setChangeAction(addLoginOptions(command), async (options) => {
    const who = await credentials(options);
    const pin = await readPin(options.pinFile);
    const { name, members } = await withSession(options, who, async ({ connection }) => ({
      name: await sendPin(connection, pin),
      members: await offlineMembers(connection),
    }));
    return {
      data: { device: name },
      text: `The PKCS#11 token ${name} accepted the PIN, and the HSMs have stored it.`,
      unreached: { members, effect: 'The PIN may not be stored there.' },
    };
  });
}
