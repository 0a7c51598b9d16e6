/** `lockholm hsm receipt verify`: checks an HSM's signed receipt offline, and shows its contents. */

import type { Command } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { fingerprint } from '../../../hsm-client/fingerprint.ts';
import { readAnchor, trustAnchorOption } from '../../../hsm-client/selection.ts';
import { readInput, readPemInput } from '../../../terminal/file-arguments.ts';
import { printFacts } from '../../../terminal/output.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { readVerifiedReceipt } from './read.ts';

export function registerVerify(receipt: Command): void {
  const command = receipt
    .command('verify')
    .argument('<file>', 'the receipt file', parsePath)
    .description('Verify an HSM receipt offline, and show its contents')
    .addOption(trustAnchorOption().makeOptionMandatory())
    .option(
      '--cluster-certificate <file>',
      'accept only this cluster certificate (customerHsmCertificate.crt) and its renewals',
      parsePath,
    )
    .option(
      '--cluster-key <fingerprint>',
      'the current cluster key; a receipt signed under an earlier cluster key is refused',
      fingerprint,
    )
    .option('--json', 'print JSON');
  setAnswerAction(command, async ({ trustAnchor, clusterCertificate, clusterKey }, file = '') => {
    const cluster = clusterCertificate && (await readPemInput(clusterCertificate));
    const statement = readVerifiedReceipt(
      await readInput(file),
      await readAnchor(trustAnchor),
      cluster,
      clusterKey,
    );
    return {
      data: { statement },
      text: () =>
        printFacts(
          Object.entries({ ...statement, time: new Date(statement.time).toISOString() })
            .filter(([name]) => name !== 'version')
            .map(([name, value]) => [name, Array.isArray(value) ? value.join(', ') || '-' : String(value)]),
        ),
    };
  });
}
