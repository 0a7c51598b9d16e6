/** `lockholm account access-key activate` and `deactivate`: change the status of an access key. */

import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../../client/approval-request.ts';
import { callOperator } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { onlyIf } from '../../../terminal/options.ts';
import { print, printJson } from '../../../terminal/output.ts';

export interface StatusChange {
  readonly name: 'activate' | 'deactivate';
  readonly status: 'Active' | 'Inactive';
  readonly description: string;
}

export function registerStatusChange(accessKey: Command, { name, status, description }: StatusChange): void {
  const command = accessKey
    .command(name)
    .description(description)
    .argument('<access-key>', 'the access key ID (AKIA...)');
  addServerOptions(onlyIf(status === 'Active', withRequestOptions)(command)).action(
    async (AccessKeyId, { data, json, ...options }) => {
      // With `--request`, only write a request for multi-party approval.
      if (await writeRequest(data, 'UpdateAccessKey', { AccessKeyId, Status: status }, options)) return;
      const updated = await callOperator(data, 'UpdateAccessKey', {
        AccessKeyId,
        Status: status,
      });
      if (json) printJson(updated);
      else print(`${updated.AccessKeyId} of account ${updated.AccountId} is ${updated.Status}.`);
    },
  );
}
