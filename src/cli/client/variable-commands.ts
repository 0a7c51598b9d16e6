/** Commands that change environment variables, for printing in the syntax of the user's shell. */
import { asPowerShellString, IS_POWERSHELL, quoteForShell } from '../terminal/output.ts';

/** Returns the command that sets an environment variable in the user's shell. */
export const exportCommand = (name: string, value: string): string =>
  IS_POWERSHELL ? `$env:${name} = ${asPowerShellString(value)}` : `export ${name}=${quoteForShell(value)}`;

/** Returns the command that removes environment variables from the user's shell. */
export const unsetCommand = (...names: readonly string[]): string =>
  IS_POWERSHELL ? `${names.map((name) => `$env:${name}`).join(' = ')} = $null` : `unset ${names.join(' ')}`;

/** Returns a command line that runs `command` with a variable, which then does not stay in the shell. */
export const commandWithVariable = (name: string, value: string, command: string): string =>
  IS_POWERSHELL
    ? `${exportCommand(name, value)}; ${command}; ${unsetCommand(name)}`
    : `${name}=${quoteForShell(value)} ${command}`;
