/** Finds the devices (PKCS#11 tokens behind HSM clusters) that have the evaluated keys. */

import { factsOfKind } from '@lockholm/custody-rules/facts';
import { API_PROCESS } from '@lockholm/custody-rules/names';
import type { Collected } from '../../collect/index.ts';
import { isInHardware } from '../../collect/state.ts';
import { declareCommand } from '../model/declare-commands.ts';

export interface HoldingDevice {
  readonly name: string;
  readonly host: string | undefined;
  /** Whether the device is declared to be hardware. Otherwise it counts as software. */
  readonly isHardware: boolean;
  /** The command that declares it to be hardware. */
  readonly declareHardware: string;
}

export const devicesOf = (collected: Collected): readonly HoldingDevice[] =>
  collected.holdings.flatMap(({ cluster }) => {
    if (cluster.device?.isErased !== false) return [];
    const { name, host } = cluster.device;
    const isHardware = isInHardware(collected.facts.facts, cluster);
    return { name, host, isHardware, declareHardware: declareHardware(collected, name, host) };
  });

/**
 * Returns the command that declares a device to be hardware. `--machine` is omitted for the server's own
 * machine.
 */
function declareHardware({ facts }: Collected, name: string, host: string | undefined): string {
  const isServer = factsOfKind(facts.facts, 'proc').some(
    (fact) => fact.process === API_PROCESS && fact.host === host,
  );
  return declareCommand(
    ...(isServer || host === undefined ? [] : ['--machine', host]),
    '--hardware',
    `${name}=NAMES`,
  );
}
