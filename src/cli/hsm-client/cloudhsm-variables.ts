/**
 * Supports the login variables of cloudhsm-cli scripts. CLOUDHSM_PIN is `user:password`, and CLOUDHSM_ROLE is
 * that user's role.
 */
import type { CommandUnknownOpts } from 'commander';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';

/**
 * Sets the command's login options from the variables, unless a user is already named. Output then defaults
 * to JSON, which such scripts expect.
 */
export function applyCloudHsmVariables(command: CommandUnknownOpts): void {
  const { CLOUDHSM_PIN: pin, CLOUDHSM_ROLE: role } = process.env;
  const has = (flag: string): boolean => command.options.some(({ long }) => long === flag);
  // Only commands that log in to an HSM have the option `--with-unlock-code`.
  if (!pin || !has('--with-unlock-code') || command.getOptionValue('user') !== undefined) return;
  const colon = pin.indexOf(':');
  if (colon < 1) throw new Failure('CLOUDHSM_PIN must be USER:PASSWORD.', EXIT_USAGE);
  command.setOptionValue('user', pin.slice(0, colon));
  command.setOptionValue('pin', { password: pin.slice(colon + 1), ...(role && { role }) });
  // Do not default to JSON for commands with --out, which may write their result to standard output.
  if (!has('--out')) command.setOptionValue('json', true);
}
