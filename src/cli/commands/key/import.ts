/** `lockholm key import`: imports the user's own key material into a KMS key with an alias (BYOK). */

import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { parseAlias } from '../../client/key-alias.ts';
import {
  otherMaterial,
  prepareImport,
  readSymmetricMaterial,
  requireAuthenticServer,
} from '../../client/key-material.ts';
import { createNamedKey } from '../../client/named-key.ts';
import { addTaskOptions, type TaskOptions } from '../../client/task.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { finishTask } from '../custody/task-result.ts';
import { type AccessOptions, addAccessOptions, applyAccess, createWithAccess } from './access.ts';

export function registerImport(key: Command): void {
  const command = key
    .command('import')
    .argument('<alias>', 'the alias of the key', parseAlias)
    .argument('<file>', 'a file with 32 random bytes, or - for standard input', parsePath)
    .summary('Import your own key material (BYOK)')
    .description(
      'Import your own key material (BYOK). This creates an AES-256 KMS key, or reimports the material of an existing key.',
    );
  addTaskOptions(addAccessOptions(command)).action(importKey);
}

async function importKey(alias: string, file: string, options: TaskOptions & AccessOptions): Promise<void> {
  const material = await readSymmetricMaterial(file);
  const api = await ApiClient.open(options);
  requireAuthenticServer(api);
  const result = await createNamedKey(api, {
    alias,
    request: { Origin: 'EXTERNAL' },
    create: (request) => createWithAccess(api, request, options),
    async complete(key, isNew) {
      await applyAccess(api, alias, key, isNew, options);
      const tryImport = await prepareImport(api, key, material);
      if (!(await tryImport({ ValidTo: key.ValidTo }))) throw otherMaterial(api, alias, file);
    },
  });
  const keep = 'Keep your copy of the material secret, and away from the server. KMS never returns it.';
  await finishTask(options, { ...result, text: `${result.text}\n${keep}` });
}
