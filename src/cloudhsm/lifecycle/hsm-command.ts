/** Returns the command that `lockholm status` suggests to unlock, approve or renew an HSM, if any. */
import { addressText } from '@lockholm/base/net/address';
import { RENEW_COMMAND, unlockCommand } from '@lockholm/base/text/hsm-commands';
import type { CloudHsm } from '../dependencies.ts';
import { addressOf } from '../machines/addresses.ts';
import type { ClusterRecord, HsmRecord } from '../model/cluster.ts';
import { hasExpired } from './certificates.ts';
import { isUsable } from './describe.ts';

export function hsmCommand(cluster: ClusterRecord, hsm: HsmRecord, parts: CloudHsm): string | undefined {
  const address = addressOf(cluster, hsm, parts);
  const status = parts.host.status(hsm.id);
  switch (parts.host.state(hsm.id)) {
    case 'locked':
      // An HSM that is restored from a backup has no certificate yet. The user must supply its identity (the
      // fingerprint of its public key), which must not come from the server, because the check protects
      // against a compromised server.
      return unlockCommand([address]) + (status?.certificate === '' ? ' --identity' : '');
    case 'joining': {
      const member = cluster.hsms.find((each) => isUsable(each, parts.host));
      if (member === undefined) return undefined;
      const at = addressText(addressOf(cluster, member, parts));
      return `lockholm hsm member approve ${hsm.id} --joining ${addressText(address)} --hsm ${at}`;
    }
    case 'active':
      return hasExpired(cluster) ? `${RENEW_COMMAND} --hsm ${addressText(address)}` : undefined;
    default:
      return undefined;
  }
}
