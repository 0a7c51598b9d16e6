/** `lockholm key import`: imports the user's own key material into a KMS key with an alias (BYOK). */

import type { Command } from 'commander';
import { wrapMaterial } from '../../../base/crypto/import-wrapping.ts';
import { ApiClient } from '../../client/api-client.ts';
import { parseAlias } from '../../client/key-alias.ts';
import { importMaterial, importParameters, requireAuthenticServer } from '../../client/key-material.ts';
import { createNamedKey } from '../../client/named-key.ts';
import { addTaskOptions, type TaskOptions } from '../../client/task.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { readInput } from '../../terminal/file-arguments.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { readableSize } from '../../terminal/progress.ts';
import { finishTask } from '../custody/task-result.ts';
import { type AccessOptions, addAccessOptions, applyAccess, createWithAccess } from './access.ts';

const KEY_SIZE = 32;

export function registerImport(key: Command): void {
  const command = key
    .command('import')
    .argument('<alias>', 'the alias of the key', parseAlias)
    .argument('<file>', `a file with ${KEY_SIZE} random bytes, or - for standard input`, parsePath)
    .summary('Import your own key material (BYOK)')
    .description(
      'Import your own key material (BYOK). This creates an AES-256 KMS key, or reimports the material of an existing key.',
    );
  addTaskOptions(addAccessOptions(command)).action(importKey);
}

async function importKey(alias: string, file: string, options: TaskOptions & AccessOptions): Promise<void> {
  const material = await readInput(file);
  if (material.length !== KEY_SIZE)
    throw new Failure(
      `${file} has ${readableSize(material.length)}, but key material is ${KEY_SIZE} raw bytes. Decode it if it is hexadecimal or base64. For a private key, see docs/kms/importing-key-material.md#import-a-private-key.`,
      EXIT_USAGE,
    );
  const api = await ApiClient.open(options);
  requireAuthenticServer(api);
  const result = await createNamedKey(api, {
    alias,
    request: { Origin: 'EXTERNAL' },
    create: (request) => createWithAccess(api, request, options),
    async complete(key, isNew) {
      await applyAccess(api, alias, key, isNew, options);
      const { publicKey, token } = await importParameters(api, key);
      await importMaterial(api, key, token, wrapMaterial(publicKey, material));
    },
  });
  const keep = 'Keep your copy of the material secret, and away from the server. KMS never returns it.';
  await finishTask(options, { ...result, text: `${result.text}\n${keep}` });
}
