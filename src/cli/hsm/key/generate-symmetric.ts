import { type Command, InvalidArgumentError } from 'commander';
import { setAnswerAction } from '../answer.ts';
import { addLoginOptions, type LoginOptions, withUserSession } from '../login.ts';
import { keyAnswer } from './describe.ts';
import { addNewKeyOptions, type NewKeyOptions, newKeyFields } from './new-key.ts';

interface Options extends LoginOptions, NewKeyOptions {}

export function registerGenerateSymmetric(key: Command): void {
  const group = key.command('generate-symmetric').description('generate a secret key inside the HSMs');
  const command = group
    .command('aes')
    .description('generate an AES-256 key inside the HSMs; succeeds once every HSM of the cluster has it')
    .option('--key-length-bytes <bytes>', 'the key length; only 32 is supported', onlyLength, 32);
  setAnswerAction(addLoginOptions(addNewKeyOptions(command)), async (options: Options) => {
    const made = await withUserSession(options, ({ connection }) =>
      connection.call('generateKey', newKeyFields(options)),
    );
    return keyAnswer(made.key);
  });
}

function onlyLength(given: string): number {
  if (given !== '32') throw new InvalidArgumentError('Only 32-byte AES keys are supported.');
  return 32;
}
