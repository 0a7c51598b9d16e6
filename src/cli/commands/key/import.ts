/** `lockholm key import`: imports the user's own key material into a KMS key with an alias (BYOK). */

import { isKeyPair, keySpecs } from '@lockholm/base/aws/key-specs';
import type { KeySpec, KeyUsageType } from '@lockholm/base/aws/shapes/kms';
import { type Command, Option } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { commandLine, withTarget } from '../../client/command-line.ts';
import { parseAlias } from '../../client/key-alias.ts';
import {
  otherMaterial,
  parseMaterial,
  prepareImport,
  requireAuthenticServer,
} from '../../client/key-material.ts';
import { createNamedKey } from '../../client/named-key.ts';
import { addTaskOptions } from '../../client/task.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { readInput } from '../../terminal/file-arguments.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { finishTask } from '../custody/task-result.ts';
import { addAccessOptions, applyAccess, createWithAccess } from './access.ts';

const defineCommand = (key: Command) =>
  addTaskOptions(
    addAccessOptions(
      key
        .command('import')
        .argument('<alias>', 'the alias of the key', parseAlias)
        .argument(
          '<file>',
          'a file with 32 random bytes or a private key in PEM, or - for standard input',
          parsePath,
        )
        .summary('Import your own key material (BYOK)')
        .description(
          'Import your own key material (BYOK). This creates an AES-256, RSA or elliptic curve KMS key, or reimports the material of an existing key.',
        )
        .addOption(
          new Option('--key-usage <usage>', 'the usage of a private key (default: SIGN_VERIFY)').choices([
            'SIGN_VERIFY',
            'ENCRYPT_DECRYPT',
            'KEY_AGREEMENT',
          ]),
        ),
    ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerImport(key: Command): void {
  defineCommand(key).action(importKey);
}

async function importKey(alias: string, file: string, options: Options): Promise<void> {
  const { material, spec } = parseMaterial(await readInput(file), file, commandForStdin(alias, options));
  const KeyUsage = usageOf(spec, options.keyUsage);
  const api = await ApiClient.open(options);
  requireAuthenticServer(api);
  const result = await createNamedKey(api, {
    alias,
    request: { Origin: 'EXTERNAL', KeySpec: spec, KeyUsage },
    onlyReimports: true,
    create: (request) => createWithAccess(api, request, options),
    async complete(key, isNew) {
      await applyAccess(api, alias, key, isNew, options);
      const tryImport = await prepareImport(api, key, material);
      if (await tryImport({ ValidTo: key.ValidTo, ...(!isNew && { ImportType: 'EXISTING_KEY_MATERIAL' }) }))
        return;
      // A key that an interrupted run has created may already have material.
      if (!isNew || key.KeyState !== 'PendingImport' || !isKeyPair(spec))
        throw otherMaterial(api, key, alias, file);
      throw new Failure(
        `KMS refused the private key in ${file}, because its parameters are invalid or weak.`,
      );
    },
  });
  const lines = [
    result.text,
    'Keep your copy of the material secret, and away from the server. KMS never returns it.',
  ];
  if (isKeyPair(spec))
    lines.push(
      `Its spec is ${spec}, and its usage is ${KeyUsage}. To save its public key, run:`,
      `  ${withTarget(`aws kms get-public-key --key-id ${alias}`, api.target)} --query PublicKey --output text | base64 -d | openssl pkey -pubin -inform DER -out public-key.pem`,
    );
  await finishTask(options, { ...result, text: lines.join('\n') });
}

function commandForStdin(alias: string, options: Options): string {
  const { admin = [], user = [], keyUsage } = options;
  const flags = [
    ...admin.flatMap((who) => ['--admin', who]),
    ...user.flatMap((who) => ['--user', who]),
    ...(keyUsage === undefined ? [] : ['--key-usage', keyUsage]),
  ];
  return commandLine(options, 'key', 'import', alias, '-', ...flags);
}

function usageOf(spec: KeySpec, chosen: KeyUsageType | undefined): KeyUsageType {
  const usage = chosen ?? (isKeyPair(spec) ? 'SIGN_VERIFY' : 'ENCRYPT_DECRYPT');
  const usages = Object.keys(keySpecs[spec].algorithms);
  if (usages.includes(usage)) return usage;
  throw new Failure(
    `For a key of the spec ${spec}, --key-usage takes only ${usages.join(' or ')}.`,
    EXIT_USAGE,
  );
}
