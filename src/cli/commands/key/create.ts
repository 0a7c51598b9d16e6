/** `lockholm key create`: creates a symmetric KMS key with an alias, optionally in a custom key store. */

import * as kms from '@lockholm/base/aws/shapes/kms';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { parseAlias } from '../../client/key-alias.ts';
import { aliasTaken, createNamedKey, type KeyPlan } from '../../client/named-key.ts';
import { addTaskOptions } from '../../client/task.ts';
import { describeCluster, deviceOf } from '../../hsm-client/cluster-description.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { printNotice } from '../../terminal/output.ts';
import { finishTask } from '../custody/task-result.ts';
import { findExternalStore } from '../key-store/external.ts';
import { requireStore } from '../key-store/store.ts';
import { addAccessOptions, applyAccess, createWithAccess } from './access.ts';

const defineCommand = (key: Command) =>
  addTaskOptions(
    addAccessOptions(
      key
        .command('create')
        .argument('<alias>', 'the alias of the key', parseAlias)
        .summary('Create an AES-256 KMS key with an alias')
        .description('Create an AES-256 KMS key with an alias. If the command is interrupted, run it again.')
        .option('--key-store <name>', 'create the key in this custom key store')
        .option('--external-key <id>', 'for an external key store: the ID of the key at the XKS proxy')
        .addOption(
          new Option(
            '--rotate-days <days>',
            'rotate the key automatically at this interval, from 90 to 2560 days; keys in HSMs cannot be rotated',
          )
            .argParser(parseDays)
            .conflicts('keyStore'),
        ),
    ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerCreate(key: Command): void {
  defineCommand(key).action(async (alias, options) => {
    const api = await ApiClient.open(options);
    const result = await createNamedKey(api, await planKey(api, alias, options));
    await warnIfNotBackedUp(api, options);
    await finishTask(options, result);
  });
}

/**
 * Warns if the new key is in no backup. The key already exists, so the command does not fail if this query is
 * denied.
 */
async function warnIfNotBackedUp(api: ApiClient, { keyStore, externalKey }: Options): Promise<void> {
  const store =
    keyStore === undefined || externalKey !== undefined ? undefined : await requireStore(api, keyStore);
  const problemOf = async (request: model.DescribeKeyBackupRequest) =>
    (await api.call(model, 'DescribeKeyBackup', request).catch(() => undefined))?.Problem;
  const problem = await problemOf(store ? { ClusterId: store.CloudHsmClusterId } : {});
  if (problem === undefined) return;
  const device =
    store && (await describeCluster(api, store.CloudHsmClusterId).then(deviceOf, () => undefined));
  if (device === undefined) return printNotice(`This key is on one disk only. ${problem}`);
  printNotice(
    `This key is only in the hardware HSM ${device}, and in no backup of Lockholm: back up the hardware HSM with its vendor’s tools.`,
  );
  const ofServer = await problemOf({});
  if (ofServer !== undefined)
    printNotice(`The records that KMS needs to use it are on one disk only. ${ofServer}`);
}

function parseDays(given: string): number {
  const days = Number(given);
  if (Number.isInteger(days) && days >= 90 && days <= 2560) return days;
  throw new InvalidArgumentError('It takes a number from 90 to 2560.');
}

async function originOf(api: ApiClient, { keyStore, externalKey }: Options): Promise<KeyPlan['request']> {
  const external = keyStore === undefined ? undefined : await findExternalStore(api, keyStore);
  if ((external === undefined) !== (externalKey === undefined))
    throw new Failure(
      keyStore !== undefined && external === undefined
        ? `--external-key needs an external key store, and none is called ${keyStore}.`
        : '--external-key and the --key-store of an external key store need each other.',
      EXIT_USAGE,
    );
  if (external !== undefined)
    return {
      Origin: 'EXTERNAL_KEY_STORE',
      CustomKeyStoreId: external.CustomKeyStoreId,
      XksKeyId: externalKey,
    };
  if (keyStore === undefined) return { Origin: 'AWS_KMS' };
  return { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: (await requireStore(api, keyStore)).CustomKeyStoreId };
}

async function planKey(api: ApiClient, alias: string, options: Options): Promise<KeyPlan> {
  const { rotateDays } = options;
  return {
    alias,
    request: await originOf(api, options),
    create: (request) => createWithAccess(api, request, options),
    async complete(key, isNew) {
      await applyAccess(api, alias, key, isNew, options);
      if (rotateDays === undefined) return;
      const { KeyId } = key;
      if (isNew) await api.call(kms, 'EnableKeyRotation', { KeyId, RotationPeriodInDays: rotateDays });
      else if ((await api.call(kms, 'GetKeyRotationStatus', { KeyId })).RotationPeriodInDays !== rotateDays)
        throw aliasTaken(alias, `it is not rotated every ${rotateDays} days`);
    },
  };
}
