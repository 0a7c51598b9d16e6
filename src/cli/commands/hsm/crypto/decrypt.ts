/**
 * `lockholm hsm crypto decrypt aes-gcm`: decrypts a file inside an HSM. The input is the IV, the ciphertext
 * and the tag, as `crypto encrypt` writes them.
 */

import type { Command } from 'commander';
import { type Answer, setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { writeOutput } from '../../../terminal/file-arguments.ts';
import { keyReference } from '../key/describe.ts';
import { findOne } from '../key/key-filter.ts';
import { addTextOptions, readText, type TextOptions } from './text-files.ts';

const IV_SIZE = 12;
const TAG_SIZE = 16;

export function registerDecrypt(crypto: Command): void {
  const group = crypto.command('decrypt').description('Decrypt data inside an HSM');
  const command = group.command('aes-gcm').description('Decrypt the output of `crypto encrypt aes-gcm`');
  setAnswerAction(addLoginOptions(addTextOptions(command)), decrypt);
}

async function decrypt(options: TextOptions): Promise<Answer> {
  const { text, aad } = await readText(options, IV_SIZE + TAG_SIZE);
  if (text.length < IV_SIZE + TAG_SIZE)
    throw new Failure(`${options.in} is too short to be a ciphertext.`, EXIT_USAGE);
  const [handle, plaintext] = await withUserSession(options, async ({ connection }) => {
    const key = await findOne(connection, options.filter);
    const iv = text.subarray(0, IV_SIZE);
    // The ciphertext, followed by the tag.
    const sealed = text.subarray(IV_SIZE);
    const made = await connection.call('decrypt', { handle: key.handle, iv, sealed, aad });
    return [key.handle, Buffer.from(made.plaintext)] as const;
  });
  await writeOutput(options.out, plaintext);
  return {
    data: { 'key-reference': keyReference(handle), out: options.out, bytes: plaintext.length },
    text: () => undefined,
  };
}
