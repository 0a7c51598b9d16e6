/** Parses the command line of an npm script. */
import { type ParseArgsOptionsConfig, parseArgs } from 'node:util';

const EXIT_USAGE = 2;

/** If the command line has `--help`, prints `usage` and exits with code 0. */
export function exitIfHelpRequested(usage: string): void {
  if (!process.argv.includes('--help')) return;
  console.log(`Usage: ${usage}`);
  process.exit(0);
}

/**
 * Returns the values of the options. For `--help` it prints `usage` and exits with code 0. For an invalid
 * argument it prints the error and `usage`, and exits with code 2.
 */
export function readArguments<const Options extends ParseArgsOptionsConfig>(usage: string, options: Options) {
  exitIfHelpRequested(usage);
  try {
    return parseArgs({ options }).values;
  } catch (error) {
    console.error(`${(error as Error).message}\nUsage: ${usage}`);
    process.exit(EXIT_USAGE);
  }
}
