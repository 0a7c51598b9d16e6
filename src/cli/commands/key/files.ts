/** `lockholm key encrypt` and `decrypt`: envelope encryption of files, with the AWS Encryption SDK. */
import { extname } from 'node:path';
import * as kms from '@lockholm/base/aws/shapes/kms';
import { parseKmsArn } from '@lockholm/base/ids';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { addContextPair } from '../../client/encryption-context.ts';
import { KEY_HELP, parseKeyArgument } from '../../client/key-alias.ts';
import { addTaskOptions } from '../../client/task.ts';
import {
  type DataInput,
  openInput,
  requireWritable,
  STANDARD_STREAM,
  writeOutputFile,
  writeStandardOutput,
} from '../../terminal/data-streams.ts';
import { EXIT_USAGE, Failure, report } from '../../terminal/failure.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { printJson, printLines } from '../../terminal/output.ts';
import { removeAbandonedOutputs } from '../../terminal/partial-output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { type ProgressLine, percent, progressLine, readableSize } from '../../terminal/progress.ts';

const SUFFIX = '.enc';
/** The second is the suffix that aws-encryption-cli adds. */
const KNOWN_SUFFIXES = [SUFFIX, '.encrypted'];

/** What differs between the two commands. */
interface Direction {
  readonly name: 'encrypt' | 'decrypt';
  readonly summary: string;
  readonly details: string;
  readonly contextHelp: string;
  readonly defaultOutputHelp: string;
  defaultOutput(file: string): string;
  describeResult(output: string): string;
}

const ENCRYPT: Direction = {
  name: 'encrypt',
  summary: 'Encrypt a file of any size under a key',
  details:
    'The file is encrypted on this machine, in the format of the AWS Encryption SDK, and the original is not deleted. You need only the permission kms:GenerateDataKey.',
  contextHelp: 'a pair to add to the encryption context, which is not secret',
  defaultOutputHelp: `the input’s name with ${SUFFIX}`,
  defaultOutput: (file) => file + SUFFIX,
  describeResult: (output) => `Encrypted to ${output}.`,
};

const DECRYPT: Direction = {
  name: 'decrypt',
  summary: 'Decrypt a file from key encrypt or the AWS Encryption SDK',
  details:
    'The output file appears only after the whole message is verified, and has mode 0600. Standard output gets the plaintext before that, so its reader must check the exit code, and discard the data unless the code is 0. You need only the permission kms:Decrypt.',
  contextHelp: 'a pair that the file’s encryption context must have',
  defaultOutputHelp: `the input’s name without ${KNOWN_SUFFIXES.join(' or ')}`,
  defaultOutput(file) {
    const suffix = extname(file);
    if (KNOWN_SUFFIXES.includes(suffix)) return file.slice(0, -suffix.length);
    throw new Failure(`${file} does not end in ${SUFFIX}, so name the output with --output.`, EXIT_USAGE);
  },
  describeResult: (output) => `Decrypted to ${output}.`,
};

const addFileOptions = optionGroup((command, { contextHelp, defaultOutputHelp }: Direction) =>
  addTaskOptions(
    command
      .option(
        '--output <file>',
        `the file to write, or - for standard output (default: ${defaultOutputHelp}, or - if the input is -)`,
        parsePath,
      )
      .option('--overwrite', 'replace the output file if it exists')
      .option('--context <name=value>', `${contextHelp}; may be repeated`, addContextPair),
  ),
);

type Options = OptionsOf<typeof addFileOptions>;

export function registerFileCommands(group: Command): void {
  for (const direction of [ENCRYPT, DECRYPT]) {
    const { name, summary, details } = direction;
    addFileOptions(group.command(name).summary(summary).description(`${summary}. ${details}`), direction)
      .argument('<key>', KEY_HELP, parseKeyArgument)
      .argument('<file>', `the file to ${name}, or - for standard input`, parsePath)
      .action((key, file, options) => convert(direction, key, file, options));
  }
}

/** Returns the path to write, or undefined for standard output. Rejects if that output is unsuitable. */
async function chooseOutput(
  direction: Direction,
  file: string,
  input: DataInput,
  options: Options,
): Promise<string | undefined> {
  const given = options.output ?? (file === STANDARD_STREAM ? file : undefined);
  if (given !== STANDARD_STREAM) {
    const path = given ?? direction.defaultOutput(file);
    await removeAbandonedOutputs(path);
    await requireWritable(path, options.overwrite === true, input);
    return path;
  }
  if (options.json)
    throw new Failure('--json needs standard output, so name a file with --output.', EXIT_USAGE);
  if (direction === ENCRYPT && process.stdout.isTTY)
    throw new Failure(
      'Encrypted data is not written to a terminal. Redirect it, or name a file with --output.',
      EXIT_USAGE,
    );
  return undefined;
}

async function convert(direction: Direction, key: string, file: string, options: Options): Promise<void> {
  using input = await openInput(file);
  const output = await chooseOutput(direction, file, input, options);
  const api = await ApiClient.open({ ...options, region: options.region ?? parseKmsArn(key)?.region });
  const { encryptMessage, decryptMessage } = await import('@lockholm/aws-clients/encryption-sdk');
  // A progress line would erase data that is typed or shown on the same terminal.
  const sharesTerminal =
    (file === STANDARD_STREAM && process.stdin.isTTY) || (output === undefined && process.stdout.isTTY);
  const progress = sharesTerminal ? undefined : progressLine();
  const afterStop = output === undefined ? 'The output is incomplete.' : `${output} was not written.`;

  await untilStopped(afterStop, async (signal) => {
    const chunks = (direction === ENCRYPT ? encryptMessage : decryptMessage)({
      kms: {
        generateDataKey: (request) => api.call(kms, 'GenerateDataKey', request),
        decrypt: (request) => api.call(kms, 'Decrypt', request),
      },
      key,
      context: options.context ?? {},
      input: progress === undefined ? input.chunks : withProgress(input, progress),
      name: input.name,
      signal,
    });
    try {
      if (output === undefined) await writeStandardOutput(chunks, signal);
      else await writeOutputFile(output, chunks, options.overwrite === true);
    } finally {
      progress?.end();
    }
  });
  if (output === undefined) return;
  if (options.json) printJson({ Output: output });
  else printLines([direction.describeResult(output)]);
}

async function* withProgress({ chunks, size }: DataInput, progress: ProgressLine): AsyncGenerator<Buffer> {
  let done = 0;
  for await (const chunk of chunks) {
    done += chunk.length;
    progress.show(
      size ? `${readableSize(done)} of ${readableSize(size)} (${percent(done, size)})` : readableSize(done),
    );
    yield chunk;
  }
}

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Lets `work` remove its partial output before a signal ends the process. The signal is then raised again,
 * because a normal exit would wait for a pending call to KMS, or for a read from a named pipe.
 */
async function untilStopped(outcome: string, work: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const stopping = new AbortController();
  const stop = (name: NodeJS.Signals): void => stopping.abort(name);
  for (const name of STOP_SIGNALS) process.on(name, stop);
  try {
    await work(stopping.signal).finally(() => {
      for (const name of STOP_SIGNALS) process.off(name, stop);
    });
  } catch (error) {
    if (stopping.signal.aborted) {
      report(new Failure(`Interrupted. ${outcome}`), false);
      process.kill(process.pid, stopping.signal.reason);
    }
    throw error;
  }
}
