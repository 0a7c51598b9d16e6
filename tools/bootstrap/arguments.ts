/** Parses the command line of an npm script. */
import { type ParseArgsOptionsConfig, parseArgs } from 'node:util';

const EXIT_USAGE = 2;

/**
 * Returns the values of the options. For `--help` it prints `usage` and exits with code 0. For an invalid
 * argument it prints the error and `usage`, and exits with code 2.
 */
export function readArguments<const Options extends ParseArgsOptionsConfig>(usage: string, options: Options) {
  if (process.argv.includes('--help')) {
    console.log(`Usage: ${usage}`);
    process.exit(0);
  }
  try {
    return parseArgs({ options }).values;
  } catch (error) {
    console.error(`${(error as Error).message}\nUsage: ${usage}`);
    process.exit(EXIT_USAGE);
  }
}
