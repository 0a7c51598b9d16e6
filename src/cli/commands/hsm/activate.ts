/**
 * `lockholm hsm cluster activate`: creates the first administrator of a new HSM cluster, and the code that
 * unlocks its HSMs.
 */

import { resolve } from 'node:path';
import type { HsmConnection } from '@lockholm/keys/hsm/client';
import { type Mode, modes } from '@lockholm/keys/hsm/protocol/values';
import { HSM_PASSWORD } from '@lockholm/settings/hsm-variables';
import type { Command } from 'commander';
import { type Answer, setAnswerAction } from '../../hsm-client/answer.ts';
import { savePin } from '../../hsm-client/cluster-key-pins.ts';
import { updateClusterProfile } from '../../hsm-client/cluster-profile.ts';
import { withAnyHsm } from '../../hsm-client/connect.ts';
import { openReaderFor } from '../../hsm-client/login.ts';
import { checkNewPassword } from '../../hsm-client/new-password.ts';
import { addHsmOptions } from '../../hsm-client/selection.ts';
import { Failure } from '../../terminal/failure.ts';
import { writeNewFile } from '../../terminal/file-arguments.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { passwordOption } from '../../terminal/secret-input.ts';
import { modeDescription } from './mode.ts';
import { KEEP_CODE } from './unlock-code/keep.ts';
import { recordSavedCode } from './unlock-code/record-saved.ts';

const defineCommand = (cluster: Command) =>
  addHsmOptions(
    cluster
      .command('activate')
      .summary('Activate an initialized cluster')
      .description(
        'Activate an initialized cluster. This creates the first administrator and the unlock code.',
      )
      .option('--user <name>', 'the name of the first administrator', 'admin')
      .option(
        '--password-file <file>',
        `a file with the administrator’s password, or - to read a line from standard input (${HSM_PASSWORD}; default: prompt)`,
      )
      .option(
        '--unlock-code-file <file>',
        'write the unlock code to this new file, instead of printing it',
        parsePath,
      )
      // Scripts for AWS's cloudhsm-cli pass `--password` and parse JSON, so this flag implies `--json`.
      .addOption(passwordOption('passwordFile').implies({ json: true }))
      .option(
        '--automatic-unlock',
        'accept an HSM in automatic unlock mode, whose files its machine’s seal decrypts',
      ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerActivate(cluster: Command): void {
  setAnswerAction(defineCommand(cluster), activate);
}

async function activate(options: Options): Promise<Answer> {
  const { user, automaticUnlock = false, passwordFile: file, unlockCodeFile } = options;
  const password = await (await openReaderFor(options)).read({
    name: 'password',
    option: '--password-file',
    file,
    argument: options.password,
    variable: HSM_PASSWORD,
    question: `Password for ${user} (7 to 32 characters)`,
    twice: true,
    check: checkNewPassword,
  });
  const run = () =>
    withAnyHsm(options, async ({ connection, where }): Promise<Activation> => {
      const mode = await modeOf(connection);
      if (mode !== 'manual' && !automaticUnlock) throw notManualUnlock(where);
      const { unlockCode, clusterKey } = await connection.call('activate', { user, password });
      recordChange(
        `The cluster ${connection.peer.clusterId}`,
        'is active. If you did not get its unlock code, run before any restart: lockholm hsm unlock-code replace',
      );
      await savePin(connection.peer, clusterKey);
      return { unlockCode, mode, clusterKey, clusterId: connection.peer.clusterId };
    });
  if (unlockCodeFile === undefined) {
    const { unlockCode, mode, clusterKey } = await run();
    // Warn callers of `--password`: their scripts were written for cloudhsm-cli, which has no unlock code, so
    // they may discard the output.
    if (options.password !== undefined)
      printNotice('The output has the unlock code, which no HSM shows again. Keep it.');
    return answer(user, mode, { 'unlock-code': unlockCode, 'cluster-key': clusterKey });
  }
  const { mode, clusterId, clusterKey } = await writeNewFile(unlockCodeFile, async (write) => {
    const made = await run();
    await write(`${made.unlockCode}\n`);
    await updateClusterProfile(made.clusterId, { unlockCodeFile: resolve(unlockCodeFile) });
    return made;
  });
  const { data, text } = answer(user, mode, {
    'unlock-code-file': unlockCodeFile,
    'cluster-key': clusterKey,
  });
  return { data, text: `${text}\n\n${await recordSavedCode(options.data, clusterId)}` };
}

interface Activation {
  readonly unlockCode: string;
  readonly mode: Mode;
  readonly clusterId: string;
  /** The fingerprint of the key that certifies the cluster's HSMs. Clients pin it. */
  readonly clusterKey: string;
}

/**
 * Returns the HSM's unlock mode. An unknown mode counts as automatic unlock, which protects
 * less.
 */
async function modeOf(connection: HsmConnection): Promise<Mode> {
  return modes[(await connection.call('info', {})).mode] ?? 'automatic';
}

const notManualUnlock = (where: string): Failure =>
  new Failure(
    `${where}: This HSM is in automatic unlock mode. ${modeDescription.automatic} Nothing was activated. If you did not ask for that, make the ` +
      'cluster again without the tag lockholm:mode; if you did, pass --automatic-unlock.',
  );

function answer(user: string, mode: Mode, made: Readonly<Record<string, string>>): Answer {
  const { 'unlock-code': code, 'unlock-code-file': file } = made;
  const kept = code === undefined ? `The unlock code is in ${file}.` : `Unlock code: ${code}`;
  const done = `The cluster is active. Its administrator is ${user}, who makes crypto users: lockholm hsm user create --help`;
  return {
    data: { message: 'Cluster activation successful', mode, ...made },
    text: `${done}\nIt uses ${mode} unlock. ${modeDescription[mode]}\nIts key is pinned here. Give other clients: --cluster-key ${made['cluster-key']}\n\n${kept}\n\n${KEEP_CODE}`,
  };
}
