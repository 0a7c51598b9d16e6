/** `lockholm account access-key activate` and `deactivate`: change the status of an access key. */

import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../custodians/request.ts';
import { callOperator } from '../operator-client.ts';
import { onlyIf } from '../options.ts';
import { print, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';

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
