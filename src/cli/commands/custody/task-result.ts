/** Prints the result of a task, followed by the custody answer for the resource that the task has changed. */
import { existsSync } from 'node:fs';
import { hasProfileVariable, profileNameOf } from '../../../base/aws/profiles/resolve.ts';
import { messageOf } from '../../../base/errors.ts';
import { loadProfile } from '../../client/api-profile.ts';
import type { TaskOptions, TaskResult } from '../../client/task.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';

/**
 * Prints a task's result, and one line about who can read the resource. The task is done, so a failure to get
 * that line is only a notice.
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
 * Prints the custody summary. Setting the endpoint requests it as the tenant, from the server that the task
 * used.
 */
async function printCustody(options: TaskOptions, subject: string): Promise<void> {
  const endpointUrl = (await loadProfile(options)).endpoint.origin;
  const asTenant = { ...options, endpointUrl };
  // Without a profile, the suggested command would use the data folder, which a tenant does not have.
  const isComplete = options.profile !== undefined || existsSync(options.data);
  // AWS_PROFILE may have been set for this command alone. An access key in the environment overrides it.
  const { env } = process;
  const profile =
    !env.AWS_ACCESS_KEY_ID && hasProfileVariable(env) ? profileNameOf(options.profile, env) : undefined;
  const target = isComplete ? options : { ...asTenant, profile };
  await (await import('./report.ts')).printSummary(asTenant, subject, target);
}
