/** `lockholm hsm key generate-file`: writes the public key of an HSM key pair to a PEM file. */

import { pemOfSpki } from '@lockholm/base/crypto/public-key';
import { type Command, InvalidArgumentError } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { Failure } from '../../../terminal/failure.ts';
import { writeOutput } from '../../../terminal/file-arguments.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { filterOption, findOne, hasAttribute } from './key-filter.ts';

export function registerGenerateFile(key: Command): void {
  const command = key
    .command('generate-file')
    .description('Write the public key of a key pair to a file')
    .addOption(filterOption('--filter').makeOptionMandatory())
    .requiredOption('--path <file>', 'the file to write', parsePath)
    .option('--encoding <encoding>', 'the file format; only pem is supported', requirePem);
  setAnswerAction(addLoginOptions(command), async (options) => {
    // If both keys of a pair match, prefer the public key, which has the attribute `verify-recover`.
    const { attributes } = await withUserSession(options, ({ connection }) =>
      findOne(connection, options.filter, 'key', hasAttribute('verify-recover')),
    );
    const spki = 'key-type' in attributes && attributes['public-key-info'];
    if (typeof spki !== 'string') throw new Failure('This is not a public or private key.');
    await writeOutput(options.path, Buffer.from(pemOfSpki(Buffer.from(spki.slice(2), 'hex'))));
    return { data: { message: 'Successfully generated key file' }, text: () => undefined };
  });
}

function requirePem(given: string): string {
  if (given === 'pem') return given;
  throw new InvalidArgumentError(
    'Only pem is supported. Instead of a reference-pem file, give OpenSSL a pkcs11: URI: lockholm hsm pkcs11 --help',
  );
}
