/** `lockholm key reimport`: imports a key's existing material again, with a new expiry. */

import { isKeyPair } from '@lockholm/base/aws/key-specs';
import { DAY_MS } from '@lockholm/base/clock';
import { type Command, InvalidArgumentError } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { KEY_HELP, parseKeyArgument } from '../../client/key-alias.ts';
import { otherMaterial, parseMaterial, prepareImport } from '../../client/key-material.ts';
import { describeKey, stateText, usabilityOf } from '../../client/named-key.ts';
import { addTaskOptions } from '../../client/task.ts';
import { Failure } from '../../terminal/failure.ts';
import { readInput } from '../../terminal/file-arguments.ts';
import { print, printJson } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';

/** KMS accepts at most 365 days by its own clock, which may be behind this machine's. */
const MAX_VALIDITY_MS = 365 * DAY_MS - 15 * 60_000;

export function registerReimport(group: Command): void {
  const command = group
    .command('reimport')
    .argument('<key>', KEY_HELP, parseKeyArgument)
    .argument('<file>', 'a file with material that the key has or had, or - for standard input', parsePath)
    .summary('Extend or restore imported key material')
    .description(
      'Import a key’s material again, to change when it expires, or to restore it. If the key has been rotated, repeat this for each material.',
    )
    .requiredOption(
      '--expires-in <days>',
      'the days until the material expires, from 1 to 365, or never',
      parseExpiry,
    );
  addTaskOptions(command).action(async (name, file, options) => {
    const content = await readInput(file);
    const api = await ApiClient.open(options);
    const key = await describeKey(api, name);
    if (key.Origin !== 'EXTERNAL') throw new Failure(`${name} does not use imported material.`);
    const { expiresIn } = options;
    const fromStdin = commandLine(options, 'key', 'reimport', name, '-', '--expires-in', `${expiresIn}`);
    const isPrivateKey = isKeyPair(key.KeySpec ?? 'SYMMETRIC_DEFAULT');
    const material = isPrivateKey ? parseMaterial(content, file, fromStdin).material : content;
    const ValidTo =
      expiresIn === 'never' ? undefined : Date.now() + Math.min(expiresIn * DAY_MS, MAX_VALIDITY_MS);
    const tryImport = await prepareImport(api, key, material);
    if (!(await tryImport({ ImportType: 'EXISTING_KEY_MATERIAL', ValidTo })))
      throw otherMaterial(api, key, name, file);
    const after = await describeKey(api, key.KeyId);
    const Usability = await usabilityOf(api, after);
    if (options.json) return printJson({ KeyMetadata: after, Usability });
    const expiry =
      after.ValidTo === undefined ? 'does not expire' : `expires at ${new Date(after.ValidTo).toISOString()}`;
    print(`The material was imported again. ${name} is ${stateText(after, Usability)}, and ${expiry}.`);
    if (after.KeyState === 'PendingImport' || (after.ValidTo ?? Infinity) < (ValidTo ?? Infinity) - DAY_MS)
      print('Other material of the key is missing or expires earlier. Reimport that material too.');
  });
}

function parseExpiry(given: string): number | 'never' {
  const days = Number(given);
  if (given === 'never') return given;
  if (Number.isInteger(days) && days >= 1 && days <= 365) return days;
  throw new InvalidArgumentError('It takes a number from 1 to 365, or never.');
}
