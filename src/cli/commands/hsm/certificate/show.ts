import type { Command } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { withAnyHsm } from '../../../hsm-client/connect.ts';
import { addHsmOptions } from '../../../hsm-client/selection.ts';

/**
 * Registers `hsm certificate show`. The certificate is read from an authenticated HSM, so that the server
 * cannot trick the CA into signing a key that the server controls.
 */
export function registerShow(certificate: Command): void {
  const command = certificate
    .command('show')
    .description('Print the cluster’s certificate in PEM, even if it has expired');
  setAnswerAction(addHsmOptions(command), (options) =>
    withAnyHsm({ ...options, allowExpired: true }, async ({ connection: { peer } }) => ({
      data: { certificate: peer.clusterCertificate },
      text: peer.clusterCertificate.trimEnd(),
    })),
  );
}
