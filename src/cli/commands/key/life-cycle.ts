/**
 * `lockholm key disable`, `enable` and `delete`. KMS refuses aliases in these calls, so the key is
 * looked up first.
 */

import { dependencyOf, notesOf } from '@lockholm/base/aws/key-dependents';
import * as kms from '@lockholm/base/aws/shapes/kms';
import * as lockholm from '@lockholm/base/aws/shapes/lockholm';
import { type Command, InvalidArgumentError } from 'commander';
import { ApiClient, ApiFailure } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { KEY_HELP, parseKeyArgument } from '../../client/key-alias.ts';
import { adviceOn, describeKey, type Key, stateText, usabilityOf } from '../../client/named-key.ts';
import { addTaskOptions, type TaskOptions } from '../../client/task.ts';
import { Failure } from '../../terminal/failure.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { askYesOrNo } from '../../terminal/prompt.ts';

const addDeletionOptions = optionGroup((command) =>
  command
    .option('--days <days>', 'the waiting period in days, from 7 to 30', parseDays, 30)
    .option('--yes', 'do not ask for confirmation'),
);

type Options = TaskOptions & Partial<OptionsOf<typeof addDeletionOptions>>;

/** Changes the key, and returns what to print. `name` is the alias or ID that the user gave. */
type Change = (api: ApiClient, key: Key, name: string, options: Options) => Promise<string>;

export function registerLifeCycle(group: Command): void {
  const add = (name: string, description: string, change: Change) =>
    addTaskOptions(group.command(name).description(description))
      .argument('<key>', KEY_HELP, parseKeyArgument)
      .action(async (given, options) => {
        const api = await ApiClient.open(options);
        const key = await describeKey(api, given);
        // Use the ARN, because a bare id cannot name another account's key.
        const KeyId = key.Arn ?? key.KeyId;
        const text = await change(api, { ...key, KeyId }, given, options);
        if (options.json)
          printJson({ KeyMetadata: await describeKey(api, KeyId), Usability: await usabilityOf(api, key) });
        else print(text);
      });
  add('disable', 'Disable a key, so that it cannot be used until you enable it', disable);
  add('enable', 'Enable a key, and cancel its scheduled deletion', enable);
  addDeletionOptions(
    add('delete', 'Disable a key now, and delete it after a waiting period', scheduleDeletion),
  );
}

const disable: Change = async (api, { KeyId }, name, options) => {
  await api.call(kms, 'DisableKey', { KeyId });
  return `${name} is disabled. To undo that: ${commandLine(options, 'key', 'enable', name)}`;
};

const enable: Change = async (api, key, name, options) => {
  const { KeyId, KeyState } = key;
  const isDeleting = KeyState === 'PendingDeletion' || KeyState === 'PendingReplicaDeletion';
  if (isDeleting) {
    await api.call(kms, 'CancelKeyDeletion', { KeyId });
    recordChange(`The deletion of ${name}`, 'was cancelled.');
  }
  await api.call(kms, 'EnableKey', { KeyId });
  const done = `${name} is enabled${isDeleting ? ', and will not be deleted' : ''}.`;
  const usability = await usabilityOf(api, key);
  if (usability.IsUsable) return done;
  return [`${done} It is still ${stateText(key, usability)}.`, ...adviceOn(usability, options)].join('\n');
};

/**
 * Lists the data that depends on a key. If the listing is denied, it returns a warning instead, because the
 * caller may still be allowed to delete the key.
 */
async function dependentLines(
  api: ApiClient,
  KeyArn: string,
  name: string,
  options: TaskOptions,
): Promise<readonly string[]> {
  try {
    const found = await api.call(lockholm, 'ListKeyDependents', { KeyArn });
    const lines = found.Dependents.map((each) => `  ${each.Kind} ${each.Name}: ${dependencyOf(each)}`);
    const rekey = commandLine(options, 'key', 'rekey', 'BUCKET', '--key', 'OTHER_KEY');
    const hasBuckets = found.Dependents.some(({ Kind }) => Kind === 'bucket');
    return [
      ...(lines.length === 0 ? [] : [`This data needs ${name}:`, ...lines]),
      ...(hasBuckets ? [`To keep a bucket’s data, move it first: ${rekey}`] : []),
      ...notesOf(found),
    ];
  } catch (error) {
    if (!(error instanceof ApiFailure)) throw error;
    return [`The data under ${name} could not be listed, so assume that there is some. ${error.message}`];
  }
}

const scheduleDeletion: Change = async (api, { KeyId }, name, options) => {
  printNotice((await dependentLines(api, KeyId, name, options)).join('\n'));
  const warning = `${name} stops working now. After ${options.days} days, all data under it is lost.`;
  if (!options.yes && !(await askYesOrNo(`${warning} Type yes: `, `${warning} To confirm, add --yes.`)))
    throw new Failure('The key was not changed.');
  const { DeletionDate } = await api.call(kms, 'ScheduleKeyDeletion', {
    KeyId,
    PendingWindowInDays: options.days,
  });
  const when =
    DeletionDate === undefined ? 'after its replicas' : `at ${new Date(DeletionDate).toISOString()}`;
  return `${name} will be deleted ${when}. To keep it: ${commandLine(options, 'key', 'enable', name)}`;
};

function parseDays(given: string): number {
  const days = Number(given);
  if (Number.isInteger(days) && days >= 7 && days <= 30) return days;
  throw new InvalidArgumentError('It takes a number from 7 to 30.');
}
