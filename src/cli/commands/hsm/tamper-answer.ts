/**
 * `lockholm hsm tamper-answer`: sets whether an HSM erases its files or halts when it detects that they were
 * altered.
 */

import { type TamperAnswer, tamperAnswers } from '@lockholm/keys/hsm/protocol/values';
import { type Command, InvalidArgumentError } from 'commander';
import { setChangeAction } from '../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../hsm-client/login.ts';
import { offlineMembers } from '../../hsm-client/unreached.ts';

export function registerTamperAnswer(hsm: Command): void {
  const command = hsm
    .command('tamper-answer')
    .argument('<answer>', tamperAnswers.join(', '), parseAnswer)
    .summary('Set how an HSM responds to tampering')
    .description(
      'Set how an HSM responds to tampering with its files. The HSM always clears its memory. With auto, it also erases its files if a running ' +
        'HSM or a backup has the keys, and otherwise halts.',
    );
  setChangeAction(addLoginOptions(command), async (options, answer) => {
    const index = tamperAnswers.indexOf(answer as TamperAnswer);
    const members = await withUserSession(options, async ({ connection }) => {
      await connection.call('setTamperAnswer', { answer: index });
      return offlineMembers(connection);
    });
    return {
      data: { 'tamper-answer': answer },
      text: `The response to an altered store is now ${answer}.`,
      unreached: { members, effect: 'The former response may still apply there.' },
    };
  });
}

function parseAnswer(given: string): TamperAnswer {
  const found = tamperAnswers.find((answer) => answer === given);
  if (found === undefined) throw new InvalidArgumentError(`It must be one of ${tamperAnswers.join(', ')}.`);
  return found;
}
