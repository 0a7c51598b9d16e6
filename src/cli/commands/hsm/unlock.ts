/** `lockholm hsm unlock`: unlocks a cluster's HSMs with the unlock code after a restart or a restore. */

import { checkUnlockCode, unlock } from '@lockholm/keys/hsm/client/unlock';
import { HsmError, type HsmErrorCode } from '@lockholm/keys/hsm/protocol/errors';
import { hsmStates } from '@lockholm/keys/hsm/protocol/values';
import { HSM_UNLOCK_CODE } from '@lockholm/settings/hsm-variables';
import type { Command } from 'commander';
import { type Answer, setAnswerAction } from '../../hsm-client/answer.ts';
import { askForIdentity } from '../../hsm-client/ask-identity.ts';
import { type ConnectedHsm, withEachHsm } from '../../hsm-client/connect.ts';
import { fingerprint } from '../../hsm-client/fingerprint.ts';
import { lastSeenGeneration } from '../../hsm-client/generations.ts';
import { openReaderFor } from '../../hsm-client/login.ts';
import { addHsmOptions, type Selection, targetsOf } from '../../hsm-client/selection.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';

const defineCommand = (hsm: Command) =>
  addHsmOptions(
    hsm
      .command('unlock')
      .summary('Unlock HSMs with the unlock code after a restart')
      .description(
        'Unlock HSMs with the unlock code after a restart. This applies to clusters in manual unlock mode. Each HSM is unlocked separately.',
      )
      .option(
        '--unlock-code-file <file>',
        `a file with the unlock code, or - to read a line from standard input (${HSM_UNLOCK_CODE}; default: prompt)`,
      )
      .option(
        '--identity [fingerprint]',
        'trust this identity for an HSM that was restored from a backup, and so has no certificate yet (default: prompt)',
        fingerprint,
      ),
  );

type Options = Selection & Omit<OptionsOf<typeof defineCommand>, 'identity'>;

export function registerUnlock(hsm: Command): void {
  setAnswerAction(defineCommand(hsm), async ({ identity, ...options }) =>
    unlockAll(
      identity === undefined
        ? options
        : { ...options, identity: identity === true ? await askForIdentity() : identity },
    ),
  );
}

async function unlockAll(options: Options): Promise<Answer> {
  if (options.identity !== undefined && (await targetsOf(options)).length > 1)
    throw new Failure('--identity applies to one HSM: select it alone, with --hsm.', EXIT_USAGE);
  const code = await (await openReaderFor(options)).read({
    name: 'unlock code',
    option: '--unlock-code-file',
    file: options.unlockCodeFile,
    variable: HSM_UNLOCK_CODE,
    check: checkUnlockCode,
    question: 'Unlock code',
    twice: false,
  });
  const { done, failures } = await withEachHsm({ ...options, allowExpired: true }, (hsm) =>
    unlockOne(hsm, code),
  );
  const lines = done.map(lineOf);
  if (failures.length > 0)
    throw new Failure(
      [...lines, ...failures.map(({ message }) => message)].join('\n'),
      undefined,
      failures[0],
    );
  return { data: { hsms: done }, text: lines.join('\n') };
}

interface Opened {
  readonly 'hsm-id': string;
  readonly 'was-locked': boolean;
}

const advices: Partial<Record<HsmErrorCode, string>> = {
  'wrong-credential':
    'A restored HSM needs the code that was valid when its backup was made. Other HSMs need the newest code.',
  untrusted:
    'It got neither the code nor a key. Its files were altered, or it is being impersonated: put them back as ' +
    'they were, or delete this HSM and create another one.',
};

async function unlockOne({ connection, where }: ConnectedHsm, code: string): Promise<Opened> {
  const { hsmId, state } = await connection.call('info', {});
  if (hsmStates[state] === 'active') return { 'hsm-id': hsmId, 'was-locked': false };
  try {
    // `seen` is the newest version of the HSM's state that this client has seen, which reveals a rollback.
    await unlock(connection, code, {
      seen: await lastSeenGeneration(connection.peer.hsmId),
    });
  } catch (error) {
    const advice = error instanceof HsmError && error.detail === undefined ? advices[error.code] : undefined;
    if (advice === undefined) throw error;
    throw new Failure(`${where}: ${(error as HsmError).message}. ${advice}`, undefined, error);
  }
  return { 'hsm-id': hsmId, 'was-locked': true };
}

const lineOf = (opened: Opened): string =>
  `${opened['hsm-id']} ${opened['was-locked'] ? 'is unlocked' : 'was unlocked already'}.`;
