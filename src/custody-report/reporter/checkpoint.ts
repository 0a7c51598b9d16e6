/**
 * Reads the audit log's newest checkpoint (a signed hash of the log) for the custody report, and checks that
 * each witness (an external server) has cosigned it.
 */

import { TlogError } from '@lockholm/base/tlog/error';
import { toIsoTime } from '@lockholm/custody-rules/basis';
import { hasCosigned, type WitnessState, witnessName } from '@lockholm/platform/audit/log-tree';
import type { ReportTree } from '../evaluate/index.ts';
import type { LogFacts } from '../present/index.ts';

/**
 * Returns the log's newest checkpoint, with warnings about its witnesses. A failure yields a warning instead
 * of an error, because the report is needed most after an attack.
 */
export async function describeLog(tree: ReportTree): Promise<LogFacts> {
  try {
    const { note, key, size, time, witnesses } = await tree.confirmed();
    const names = witnesses.filter(hasCosigned).map((witness) => witnessName(witness.key));
    return {
      checkpoint: { note, key, time: toIsoTime(time), witnesses: names },
      warnings: witnesses
        .filter((witness) => !hasCosigned(witness))
        .map((witness) => warningOf(witness, size)),
    };
  } catch (error) {
    // Show only the message of a TlogError (a failed verification of the log), because tenants read this
    // warning, and other errors may name the operator's machines.
    const cause =
      error instanceof TlogError
        ? `The log does not match its own tree: ${error.message}`
        : 'The server cannot sign a checkpoint of its log';
    return { warnings: [`${cause}. This report is not signed, and no witness confirms the log.`] };
  }
}

function warningOf({ key, size, time, disagrees }: WitnessState, newest: number): string {
  const problem = disagrees
    ? 'claims to have seen a log that this one does not extend, so entries may have been removed'
    : 'has not cosigned the newest checkpoint, so it does not confirm this log';
  const last =
    time === 0 ? '' : ` Its last cosignature, of ${toIsoTime(time)}, is ${newest - size} entries behind.`;
  return `The witness ${witnessName(key)} ${problem}.${last}`;
}
