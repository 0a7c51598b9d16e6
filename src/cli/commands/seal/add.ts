/** `lockholm seal add`: adds an unseal method (a slot) to the seal. */

import type { NewSlot } from '@lockholm/keys/seal/state';
import { Argument, type Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { withSaveOption } from './destination.ts';
import { permitForServer, withPermitOption } from './permit-option.ts';
import { prepareSaving } from './save.ts';
import { finishChange } from './show.ts';

export function registerAdd(seal: Command): void {
  const command = seal
    .command('add')
    .summary('Add an unseal method (a slot) to the seal')
    .description(
      'Add an unseal method (a slot) to the seal. The kinds command and pkcs11 use the settings seal-command and seal-pkcs11. The kind pkcs11 is a preview.',
    )
    .addArgument(new Argument('<kind>', 'the unseal method').choices(['file', 'command', 'pkcs11', 'quorum']))
    .argument(
      '[holders...]',
      'for a quorum: the share holders, each as NAME=RECIPIENT with a public key from age-keygen',
    )
    .option('--threshold <number>', 'for a quorum: how many shares are needed to unseal')
    .option(
      '--off-disk',
      'declare to doctor that a copy of the machine’s disks is not enough to use this slot, as with a TPM',
    );
  addServerOptions(withSaveOption(withPermitOption(withRequestOptions(command)))).action(
    async (Kind, holders, options) => {
      const { data, json, threshold, offDisk } = options;
      if (threshold !== undefined && !/^[0-9]{1,3}$/.test(threshold))
        throw new Failure('--threshold takes a number.', EXIT_USAGE);
      if (Kind === 'quorum' && threshold === undefined)
        throw new Failure('A quorum needs --threshold: how many of its share holders open it.', EXIT_USAGE);
      const slot: NewSlot = {
        Kind,
        ...(offDisk && { OffDisk: true }),
        ...(threshold !== undefined && { Threshold: Number(threshold) }),
        ...(holders.length > 0 && { Holders: holders.map(parseHolder) }),
      };
      if (options.permit) return permitForServer(data, { change: 'add', slot });
      // With `--request`, only write a request for multi-party approval.
      if (await writeRequest(data, 'AddSealSlot', slot, options)) return;
      const save = await prepareSaving(options);
      await finishChange(await callOperator(data, 'AddSealSlot', slot), data, save, json);
    },
  );
}

/** Parses NAME=RECIPIENT. The error omits the argument, because it may be a private key. */
function parseHolder(argument: string) {
  const [, Name, Recipient] = /^([^=]+)=(age1[a-z0-9]+)$/.exec(argument.trimEnd()) ?? [];
  if (Name === undefined || Recipient === undefined)
    throw new Failure(
      'Give each share holder as NAME=RECIPIENT, with a public key that begins with age1, not an SSH key or a file. To print it: age-keygen -y KEY-FILE',
      EXIT_USAGE,
    );
  return { Name, Recipient };
}
