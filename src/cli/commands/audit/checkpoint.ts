/**
 * `lockholm audit checkpoint`: has the server sign a checkpoint (the audit log's size and Merkle root), and
 * shows which witnesses (independent services that monitor the log) have cosigned it.
 */

import type { CheckpointFacts } from '@lockholm/audit-tree/operations/tree';
import { countedEntries } from '@lockholm/base/text/counted';
import { witnessName } from '@lockholm/platform/audit/log-tree';
import type { Command } from 'commander';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { printFacts, printJson } from '../../terminal/output.ts';

export function registerCheckpoint(audit: Command): void {
  const command = audit
    .command('checkpoint')
    .summary('Sign a checkpoint of the audit log now')
    .description(
      'Sign a checkpoint of the audit log now. This also shows the verifier key that witnesses and tenants need.',
    );
  addServerOptions(command).action(async ({ data, json }) => {
    const checkpoint = await callOperator(data, 'CreateCheckpoint', {});
    if (json) return printJson(checkpoint);
    printFacts([
      ['origin', checkpoint.Origin],
      ['key', checkpoint.Key],
      ['checkpoint', ...checkpointLines(checkpoint)],
    ]);
  });
}

/** Formats a checkpoint and its witnesses. `entries` is the current size of the audit log. */
export const checkpointLines = (
  { Size, Root, Signed, Witnesses, Doubt }: CheckpointFacts,
  entries = Size,
): readonly string[] => [
  `${countedEntries(Size)}, signed ${Signed}, root ${Root}`,
  ...Witnesses.map((witness) => {
    const name = witnessName(witness.Key);
    const behind = `${countedEntries(Math.max(0, entries - witness.Size))} behind the audit log`;
    if ((witness.Problem ?? Doubt) === undefined) return `cosigned by ${name}, ${behind}`;
    const last = witness.Cosigned
      ? `Its last cosignature, of ${witness.Cosigned}, is ${behind}`
      : 'It has cosigned nothing of this log';
    return witness.Problem === undefined
      ? `NOT confirmed by ${name}: ${Doubt}. ${last}`
      : `NOT cosigned by ${name}: ${witness.Problem}. ${last}`;
  }),
];
