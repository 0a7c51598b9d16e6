/**
 * Prints the result of a command that has created or changed a resource (a task), followed by the custody
 * report's summary of who can read that resource.
 */
import { existsSync } from 'node:fs';
import { hasProfileVariable, profileNameOf } from '@lockholm/aws-profiles/resolve';
import { messageOf } from '@lockholm/base/errors';
import { loadProfile } from '../../client/api-profile.ts';
import type { TaskOptions, TaskResult } from '../../client/task.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';

/**
 * Prints a task's result, and one line about who can read the resource. The task has already succeeded, so a
 * failure to fetch that line only prints a notice.
 */
export async function finishTask(options: TaskOptions, result: TaskResult): Promise<void> {
  if (options.json) printJson(result.data);
  else {
    print(result.text);
    await printCustody(options, result.subject).catch((error: unknown) =>
      printNotice(`The custody answer is not available: ${messageOf(error)}`),
    );
  }
}

/**
 * Prints the custody summary. It acts as a tenant, so that the summary comes from the server that the task
 * used, with the same credentials.
 */
async function printCustody(options: TaskOptions, subject: string): Promise<void> {
  const endpointUrl = (await loadProfile(options)).endpoint.origin;
  // The suggested command needs a profile or a data folder. If it has neither, add the endpoint to it.
  const isComplete = options.profile !== undefined || existsSync(options.data);
  // Also add the profile, because AWS_PROFILE may have been set for this command alone. An access key in the
  // environment overrides that variable.
  const { env } = process;
  const profile =
    !env.AWS_ACCESS_KEY_ID && hasProfileVariable(env) ? profileNameOf(options.profile, env) : undefined;
  const target = isComplete ? options : { ...options, endpointUrl, profile };
  await (await import('./report.ts')).printSummary({ ...options, asTenant: true }, subject, target);
}
