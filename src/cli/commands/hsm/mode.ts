/**
 * `lockholm hsm mode`: chooses whether a cluster's HSMs need manual unlock or unlock
 * automatically after a restart.
 */

import { type Mode, modes } from '@lockholm/keys/hsm/protocol/values';
import { type Command, InvalidArgumentError } from 'commander';
import { setChangeAction } from '../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../hsm-client/login.ts';
import { offlineMembers } from '../../hsm-client/unreached.ts';

export const modeDescription: Readonly<Record<Mode, string>> = {
  manual: 'A stopped HSM stays encrypted until it receives the unlock code.',
  automatic:
    'HSMs start and join automatically, so anyone who has the seal of their machine can decrypt their files.',
};

export function registerMode(hsm: Command): void {
  const command = hsm
    .command('mode')
    .argument('<mode>', modes.join(' or '), parseMode)
    .summary('Choose manual or automatic unlock for the HSMs')
    .description(
      'Choose manual or automatic unlock for the HSMs. With manual unlock, a restarted HSM needs the tenant’s unlock code. With automatic unlock, the seal of its machine unlocks it.',
    );
  setChangeAction(addLoginOptions(command), async (options, mode) => {
    const members = await withUserSession(options, async ({ connection }) => {
      await connection.call('setMode', { mode: modes.indexOf(mode as Mode) });
      return offlineMembers(connection);
    });
    return {
      data: { mode },
      text: `The cluster now uses ${mode} unlock. ${modeDescription[mode as Mode]}`,
      unreached: { members, effect: 'The former mode may still apply there.' },
    };
  });
}

function parseMode(given: string): Mode {
  const found = modes.find((mode) => mode === given);
  if (found === undefined) throw new InvalidArgumentError(`It must be ${modes.join(' or ')}.`);
  return found;
}
