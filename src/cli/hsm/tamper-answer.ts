import { type Command, InvalidArgumentError } from 'commander';
import { type TamperAnswer, tamperAnswers } from '../../keys/hsm/protocol/values.ts';
import { setAnswerAction } from './answer.ts';
import { addLoginOptions, withUserSession } from './login.ts';

export function registerTamperAnswer(hsm: Command): void {
  const command = hsm
    .command('tamper-answer')
    .argument('<answer>', tamperAnswers.join(', '), parseAnswer)
    .description(
      'set what an HSM does after it finds its store altered and clears its memory: auto erases the store where a live ' +
        'HSM or a backup holds the keys, and halts otherwise',
    );
  setAnswerAction(addLoginOptions(command), async (options, answer) => {
    const index = tamperAnswers.indexOf(answer as TamperAnswer);
    await withUserSession(options, ({ connection }) => connection.call('setTamperAnswer', { answer: index }));
    return {
      data: { 'tamper-answer': answer },
      text: `The response to an altered store is now ${answer}.`,
    };
  });
}

function parseAnswer(given: string): TamperAnswer {
  const found = tamperAnswers.find((answer) => answer === given);
  if (found === undefined) throw new InvalidArgumentError(`It must be one of ${tamperAnswers.join(', ')}.`);
  return found;
}
