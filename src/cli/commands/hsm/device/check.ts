/**
 * `lockholm hsm device check`: tests whether a PKCS#11 token (a hardware HSM) can protect a seal and a custom
 * key store, and measures its speed. The vendor's module runs in a child process, the broker.
 */

import { parseKeyUri, SEAL_KEY_LABEL } from '@lockholm/base/crypto/pkcs11-uri';
import { messageOf } from '@lockholm/base/errors';
import { printable } from '@lockholm/base/text/printable';
import { CALL_MS, HsmLink, toBroker } from '@lockholm/keys/hsm/broker';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { BrokerProcess } from '@lockholm/keys/hsm-host/broker/process';
import { readDevices } from '@lockholm/keys/hsm-host/devices';
import type { Derivation } from '@lockholm/keys/pkcs11/session';
import type { TokenSettings } from '@lockholm/keys/pkcs11/token';
import { type Command, Option } from 'commander';
import { type Answer, setAnswerAction } from '../../../hsm-client/answer.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { readPin } from './login.ts';

const MEASURE_MS = 500;
/**
 * The timeout of the check, which is a single call to the broker. That call takes far longer than a normal
 * call.
 */
const DEADLINE_MS = 120_000;
/** Allows the broker to be unresponsive for as long as the check may take. */
const LIVENESS_LIMITS = { everyMs: DEADLINE_MS, silentTurns: 1, busyTurns: 1 };
const TOO_SLOW = `it takes more than ${CALL_MS / 1000} seconds to generate a key and find it again`;
const BEFORE_DECLARING =
  'Before you declare the token with --hardware, ask its vendor whether the PIN can extract a key that way.';
const DERIVATION_TEXTS: Readonly<Record<Derivation, string>> = {
  possible: `the PIN can enable CKA_DERIVE on a key or its copy. ${BEFORE_DECLARING}`,
  refused: 'the token refused to enable CKA_DERIVE on the test key and on its copies',
  unknown: `the check could not tell whether the PIN can enable CKA_DERIVE. ${BEFORE_DECLARING}`,
};

interface Target {
  /** The token's name. It is printed, so for safety it never contains a path or a URI parameter. */
  readonly name: string;
  readonly settings: TokenSettings;
  /** The label of the seal's key in the token. */
  readonly sealLabel: string;
  readonly pinFile?: string;
  /** Advice that is appended to errors, in case the vendor's module cannot find its token. */
  readonly hint: string;
}

export function registerDeviceCheck(device: Command): void {
  const command = device
    .command('check')
    .argument('<device>', 'the token’s name in the --devices file, or the PKCS#11 URI of a seal')
    .summary('Test a PKCS#11 token on this machine')
    .description(
      'Test a PKCS#11 token on this machine. This checks whether the token can protect a seal and a custom key store, and measures its speed.',
    )
    .addOption(
      new Option('--devices <file>', 'the file that the devices setting names')
        .env('LOCKHOLM_DEVICES')
        .argParser(parsePath),
    )
    .option(
      '--pin-file <file>',
      'a file with the PIN, or - for standard input (default: the PIN in the URI, or a prompt)',
    )
    .option('--json', 'print JSON');
  setAnswerAction(command, async (options, given) => {
    const target = given.startsWith('pkcs11:') ? targetOfUri(given) : findDevice(options.devices, given);
    const broker = new BrokerProcess(target.name, () => undefined, LIVENESS_LIMITS);
    const link = new HsmLink(await broker.connect(target.settings), toBroker, {
      pauseWhenBlocked: false,
      deadlineMs: DEADLINE_MS,
    });
    try {
      return await check(link, target, () => readPin(options.pinFile ?? target.pinFile));
    } catch (error) {
      if (!(error instanceof HsmError)) throw error;
      if (error.code === 'unavailable') broker.kill();
      throw new Failure(
        `The PKCS#11 token ${target.name} cannot be used: ${explain(error, target)}`,
        undefined,
        error,
      );
    } finally {
      link.close();
    }
  });
}

function explain({ code, message }: HsmError, { hint }: Target): string {
  if (code === 'unavailable') return 'its module crashed or hangs.';
  if (code === 'wrong-credential')
    return `${message}. Check the PIN before you try again, because tokens lock or erase themselves.`;
  return `${message}.${hint}`;
}

/** Parses a seal's PKCS#11 URI. The vendor's module gets the whole environment, as it does in the server. */
function targetOfUri(uri: string): Target {
  const parsed = parseKeyUri(uri);
  if (parsed === undefined)
    throw new Failure(
      'A URI needs token, module-path and pin-source: docs/deployment/seal-and-auto-unseal.md.',
      EXIT_USAGE,
    );
  const { object, pinFile, ...settings } = parsed;
  const environment = Object.fromEntries(
    Object.entries(process.env).map(([name, text = '']) => [name, text]),
  );
  return {
    name: settings.token,
    settings: { ...settings, environment },
    sealLabel: object,
    pinFile,
    hint: '',
  };
}

/** Looks up a token by its name in the devices file. Throws a Failure. */
function findDevice(file: string | undefined, name: string): Target {
  if (file === undefined)
    throw new Failure(`Name the file that describes ${name} with --devices.`, EXIT_USAGE);
  try {
    const all = readDevices(file);
    const settings = all.find((each) => each.name === name);
    if (settings === undefined)
      throw new Error(`it has no device ${name}, only ${all.map((each) => each.name).join(', ')}`);
    const hint = ` Its module gets only the variables under environment in ${file}, none of this shell's.`;
    return { name, settings, sealLabel: SEAL_KEY_LABEL, hint };
  } catch (error) {
    throw new Failure(`${file}: ${messageOf(error)}.`, EXIT_USAGE, error);
  }
}

async function check(
  link: HsmLink<typeof toBroker>,
  { sealLabel }: Target,
  askForPin: () => Promise<string>,
): Promise<Answer> {
  const token = await link.call('describe', {});
  await link.call('login', { pin: await askForPin(), isEntered: true });
  const found = await link.call('check', { sealLabel, measureMs: MEASURE_MS });
  const { sealProblem, generationMs, callMicroseconds } = found;
  const keyStoreProblem = found.keyStoreProblem || (generationMs > CALL_MS ? TOO_SLOW : '');
  if (sealProblem !== '' && keyStoreProblem !== '') throw new HsmError('device', sealProblem);
  const callsPerSecond = callMicroseconds === 0 ? null : Number((1e6 / callMicroseconds).toPrecision(2));
  const derivation =
    (['possible', 'refused'] as const).find((each) => each === found.derivation) ?? 'unknown';
  const verdict = (problem: string): string => (problem === '' ? 'yes' : `no, because ${problem}`);
  return {
    data: {
      ...token,
      'serves-seal': sealProblem === '',
      'serves-key-store': keyStoreProblem === '',
      problems: [sealProblem, keyStoreProblem].filter((problem) => problem !== ''),
      derivation,
      'calls-per-second': callsPerSecond,
    },
    text: [
      `Token:      ${printable(`${token.label} (${token.manufacturer}, ${token.model}, serial ${token.serial})`)}`,
      `Seal:       ${verdict(sealProblem)}`,
      `Key store:  ${verdict(keyStoreProblem)}`,
      ...(callsPerSecond === null
        ? []
        : [`Speed:      ${callsPerSecond} calls of Encrypt or Decrypt a second`]),
      `Derivation: ${DERIVATION_TEXTS[derivation]}`,
      'No key of this test remains in the token.',
    ].join('\n'),
  };
}
