/** Lets the owner of a new key store decide whether its HSMs come back unattended after a reboot. */

import { modes } from '@lockholm/keys/hsm/protocol/values';
import type { ApiClient } from '../../client/api-client.ts';
import type { TaskOptions } from '../../client/task.ts';
import type { AsAdmin } from '../../hsm-client/cluster.ts';
import { describeCluster } from '../../hsm-client/cluster-description.ts';
import { printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { askYesOrNo } from '../../terminal/prompt.ts';
import { isInteractive } from './secrets-disk.ts';

/** Asks on a terminal, and switches the cluster to automatic unlock only if the user types `yes`. */
export async function offerAutomaticUnlock(
  api: ApiClient,
  clusterId: string,
  asAdmin: AsAdmin,
  options: TaskOptions,
): Promise<void> {
  if (!isInteractive(options)) return;
  const { TenantHosts } = await describeCluster(api, clusterId);
  const who =
    TenantHosts === undefined
      ? 'the server’s operator, its hosting provider and anyone who steals the HSMs’ machine'
      : `anyone who steals the machine ${TenantHosts.join(' or ')}, or can copy its disk, such as a company that hosts it,`;
  printNotice(
    'After a reboot, the keys cannot be used until you unlock the HSMs.\n' +
      `With automatic unlock, they come back unattended, but ${who} can obtain the keys.`,
  );
  if (!(await askYesOrNo('To unlock automatically, type yes. Otherwise press Enter: ', ''))) return;
  await asAdmin(({ connection }) => connection.call('setMode', { mode: modes.indexOf('automatic') }));
  recordChange(`The cluster ${clusterId}`, 'uses automatic unlock.');
  printNotice('The HSMs now unlock automatically. To undo that: lockholm hsm mode manual');
}
