/**
 * Reads HSM passwords and unlock codes (the secrets that unlock HSMs after a restart) from a file, standard
 * input, the environment or the terminal. A command-line argument, which every user of the machine can read,
 * is accepted only for cloudhsm-cli's scripts.
 */
import { readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { readCredentialFile, TextFileError } from '@lockholm/base/files/text-file';
import { HSM_DEVICE_PIN, HSM_PASSWORD, HSM_UNLOCK_CODE } from '@lockholm/settings/hsm-variables';
import { Option } from 'commander';
import { EXIT_USAGE, Failure } from './failure.ts';
import { printNotice } from './output.ts';
import { askHidden } from './prompt.ts';
import { parseSecrets } from './secrets-file.ts';

export interface Secret {
  /** The secret's name in messages, such as `password`. */
  readonly name: string;
  /** The option that names its file, such as `--password-file`. */
  readonly option: string;
  readonly file: string | undefined;
  /** The secret itself, if it was given with `--password`. */
  readonly argument?: string | undefined;
  /** The name of the environment variable that may hold the secret. */
  readonly variable: string;
  readonly question: string;
  /** Asks twice, because the input is not shown. */
  readonly twice: boolean;
  /** Throws if a typed secret is malformed, so that the prompt is repeated. */
  readonly check?: (typed: string) => void;
}

export const STDIN = '-';

/** Returns cloudhsm-cli's `--password`. `instead` is the name of the option for a file. */
export const passwordOption = (instead: string) =>
  new Option(
    '--password <password>',
    'the password, as in cloudhsm-cli; other users of this machine can see it',
  ).conflicts(instead);

/**
 * Reads a secret from its file if one is named, else from the environment, else from a prompt. Rejects with a
 * Failure.
 */
export async function readSecret(secret: Secret): Promise<string> {
  return (await readSecretWithSource(secret)).value;
}

/** Like `readSecret`, but also returns the name of the environment variable, if the secret came from it. */
export async function readSecretWithSource(secret: Secret): Promise<{ value: string; variable?: string }> {
  const { file, variable, name, option } = secret;
  if (secret.argument !== undefined) {
    printNotice(`Other users of this machine can see --password. Prefer ${option} FILE.`);
    return { value: secret.argument };
  }
  const found = file === undefined ? undefined : await fromFile(file, secret);
  if (found === '') throw new Failure(`The ${name} from ${option} ${file} is empty.`, EXIT_USAGE);
  // Such characters are kept, because the secret may have been set with them.
  if (found !== undefined && found !== found.trim())
    printNotice(
      `The ${name} from ${option} ${file} begins or ends with a space or a byte order mark, which counts as a part of it.`,
    );
  if (found !== undefined) return { value: found };
  const value = process.env[variable];
  return value ? { value, variable } : { value: await promptForSecret(secret) };
}

/**
 * Reads the first line of a file, or the next line of standard input, which can have several secrets. If the
 * file is the secrets file of a custom key store, it reads the matching field, and returns undefined if that
 * is missing.
 */
async function fromFile(file: string, { name, option, variable }: Secret): Promise<string | undefined> {
  // A token may have been given its PIN from the same file, so even a byte order mark is a part of the PIN.
  const read = variable === HSM_DEVICE_PIN ? (path: string) => readFile(path, 'utf8') : readCredentialFile;
  const text =
    file === STDIN
      ? ((await nextLine()) ?? '')
      : await read(file).catch((error: NodeJS.ErrnoException) => {
          if (error instanceof TextFileError) throw error;
          throw new Failure(
            `The ${name} cannot be read from ${option} ${file} (${error.code}).`,
            EXIT_USAGE,
            error,
          );
        });
  const store = parseSecrets(text);
  if (store === undefined) return text.split(/\r?\n/, 1)[0] ?? '';
  if (file === STDIN)
    throw new Failure(
      `A key store’s file cannot come from standard input: name it with ${option}.`,
      EXIT_USAGE,
    );
  if (variable === HSM_PASSWORD) return store.password;
  if (variable === HSM_UNLOCK_CODE) return store.unlockCode;
  throw new Failure(`${file} has the secrets of a key store, and no ${name}.`, EXIT_USAGE);
}

let stdinLines: AsyncIterator<string> | undefined;

/** Returns the next line of standard input, or undefined at its end. */
export async function nextLine(): Promise<string | undefined> {
  stdinLines ??= createInterface({ input: process.stdin, terminal: false })[Symbol.asyncIterator]();
  const { value, done } = await stdinLines.next();
  return done ? undefined : value;
}

async function promptForSecret({ question, name, option, variable, twice, check }: Secret): Promise<string> {
  const instead =
    `Give the ${name} with ${option} FILE (- for standard input) or in ${variable}: ` +
    'there is no terminal to prompt on.';
  const parse = (typed: string): string => {
    if (typed === '') throw new Error(`The ${name} cannot be empty.`);
    check?.(typed);
    return typed;
  };
  for (;;) {
    const first = await askHidden(`${question}: `, instead, parse);
    if (!twice || (await askHidden(`${question}, again: `, instead, String)) === first) return first;
    printNotice('The entries do not match.');
  }
}
