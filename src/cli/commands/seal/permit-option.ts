/**
 * The option `--permit`. Changing a seal on a key host takes two steps: the operator permits the change on
 * the key host with this option, and then requests it on the server. See keys/seal/permit.ts.
 */

import { PERMIT_MS } from '@lockholm/keys/seal/permit';
import type { SealChange } from '@lockholm/keys/seal/state';
import { commandLine } from '../../client/command-line.ts';
import { permitChange } from '../../client/seal-permit.ts';
import { describeSeal } from '../../client/seal-state.ts';
import { findSealHolder } from '../../setup/seal-holder.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { optionGroup } from '../../terminal/options.ts';
import { print } from '../../terminal/output.ts';

export const withPermitOption = optionGroup((command) =>
  command.option(
    '--permit',
    'on a key host: make no change, but allow its server to make exactly this change',
  ),
);

/**
 * Writes a file on the key host that allows its server to make this change once, within a few minutes.
 * Rejects with Failure.
 */
export async function permitForServer(data: string, change: SealChange): Promise<void> {
  const { Path, KeyHost } = await describeSeal(data);
  if (KeyHost !== undefined)
    throw new Failure(`Use --permit on the key host ${KeyHost.Address}, not on its server.`, EXIT_USAGE);
  permitChange(Path, change);
  print(
    `This change is permitted once, for ${PERMIT_MS / 60_000} minutes. Now run the same command on the server, without --permit.`,
  );
  if (findSealHolder(data) !== undefined)
    print(
      `Then connect this key host’s recovery folder, and run here: ${commandLine({ data }, 'seal', 'save')}`,
    );
}
