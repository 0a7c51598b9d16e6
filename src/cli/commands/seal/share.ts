/**
 * `lockholm seal share`: prints one person's Shamir share of the secret that unseals the server. The share is
 * encrypted to that person's age key.
 */
import type { Command } from 'commander';
import { describeSeal } from '../../client/seal-state.ts';
import { addServerOptions } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { print, printJson } from '../../terminal/output.ts';

export function registerShare(seal: Command): void {
  const command = seal
    .command('share')
    .summary('Print a share holder’s encrypted share')
    .description(
      'Print a share holder’s encrypted share. The share holder decrypts it with age, and passes it to lockholm seal unseal.',
    )
    .argument('<name>', 'the name of the share holder')
    .option(
      '--slot <slot>',
      'the quorum slot, if there are several (default: the newest one with this share holder)',
    );
  addServerOptions(command).action(async (name, { data, json, slot }) => {
    const found = (await describeSeal(data)).Slots.filter(({ Id }) => Id === (slot ?? Id))
      .flatMap(({ Holders = [] }) => Holders)
      .findLast(({ Name }) => Name === name);
    if (found === undefined)
      throw new Failure(`${name} has no share. To see the share holders: lockholm seal show`);
    if (json) printJson(found);
    else print(found.Share.trimEnd());
  });
}
