/** The operator operation behind `lockholm admin reload`. */

import { listOf, structure, text, type ValueOf } from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';

/**
 * The changed settings, named as in the configuration file, or the reason why the reload was refused without
 * effect.
 */
export type ReloadOutcome =
  | { readonly changed: readonly string[]; readonly needRestart: readonly string[]; readonly file?: string }
  | { readonly problem: string };

export type ReloadedSettings = ValueOf<typeof output>;

/** `SettingsFile` is empty if the server has none. */
const output = structure({
  Changed: listOf(text),
  NeedRestart: listOf(text),
  SettingsFile: text,
});

/**
 * Reads the settings again, as a SIGHUP does. `heldBack` names the settings that still need multi-party
 * approval.
 */
export const reloadSettings = (reload: () => Promise<ReloadOutcome>, heldBack: () => readonly string[]) =>
  operatorOperation({
    name: 'ReloadSettings',
    input: structure({}),
    output,
    readOnly: false,
    audit: [],
    async run(_, call) {
      const outcome = await reload();
      if ('problem' in outcome) throw new ServiceError('InvalidSettingsException', outcome.problem);
      const { changed, needRestart } = outcome;
      call.record.additionalEventData = { changed, needRestart };
      const held = heldBack().filter((key) => key !== 'init');
      if (held.length > 0)
        throw new ServiceError(
          'ApprovalRequiredException',
          `The settings were reloaded, except those that need the custodians' approval: ${held.join(', ')}. To ask for it: lockholm admin reload --request FILE --by NAME --reason TEXT`,
        );
      return {
        Changed: changed,
        NeedRestart: needRestart,
        SettingsFile: outcome.file ?? '',
      };
    },
  });
